"""A task's secrets are requested until a leader responds, get their real paths, and are masked in its status."""

from __future__ import annotations

from pathlib import Path

import pytest

from swarmtui.agent.task.secret_files import with_real_paths
from swarmtui.agent.task_secrets import TaskSecrets
from swarmtui.objects.dispatch import ValueGiven
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, FileReference, TaskSpec

SPEC = ContainerSpec(secrets=(FileReference("key", id="x1"),), configs=(FileReference("site", "/etc/site", "c1"),))
TASK = Task(id="t1", service_id="s1", service_name="api", spec=TaskSpec(SPEC))


@pytest.mark.parametrize(
    ("value", "real"),
    [
        ("/run/secrets/key", "/own/key"),
        ("db?a=/run/secrets/key&b=file:///run/secrets/key", "db?a=/own/key&b=file:///own/key"),
        ("/run/secrets", "/own"),
        ("/etc/site", "/own/site"),
        ("/run/secrets/key2", None),
        ("/var/run/secrets/key", None),
        ("http://host/etc/site", None),
    ],
)
def test_only_paths_of_its_own_files_are_replaced(value: str, real: str | None) -> None:
    assert with_real_paths(value, SPEC, Path("/own")) == (real or value)


async def test_secrets_are_installed_despite_lost_and_repeated_responses(tmp_path: Path, autojump_clock) -> None:
    values, asked = {"x1": b"a-long-password\n", "c1": b"listen"}, []

    async def request(task_id: str, id: str) -> None:
        asked.append(id)
        for answered in asked[2:] * 2:
            secrets.on_response(ValueGiven("session", answered, values[answered]))

    secrets = TaskSecrets(tmp_path, request)
    await secrets.install(TASK)
    files = tmp_path / "t1" / "secrets"
    assert [(files / name).read_bytes() for name in ("key", "site")] == list(values.values())
    assert secrets.mask(TASK, "listen: a-long-password, a-long-pass…") == "listen: ***, ***"
    await secrets.remove(TASK)
    assert not files.exists()
