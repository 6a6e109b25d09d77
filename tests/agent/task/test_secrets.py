"""A task's secrets are requested until a leader responds, get their real paths, and are masked in its status."""

import re
from pathlib import Path

import pytest

from swarmtui.agent.launcher.output import LAST_LINE_CHARACTERS_MAX, LINE_BYTES_MAX
from swarmtui.agent.task.secret_files import with_real_paths
from swarmtui.agent.task_secrets import TaskSecrets
from swarmtui.objects.dispatch import ValueGiven
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, FileReference, TaskSpec
from tests.agent.recorded_output import record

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
def test_only_paths_of_the_tasks_own_secrets_are_rewritten(value: str, real: str | None) -> None:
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


URL = "postgres://app:password@db/shop"
CUT = LAST_LINE_CHARACTERS_MAX


@pytest.mark.parametrize(
    ("secret", "printed", "shown"),
    [
        (URL, f"postgres: {URL}".rjust(CUT + 5, "x"), "xpostgres: ***"),
        ("password", "password".rjust(CUT + 1, "x"), "x***"),
        (URL, URL.rjust(LINE_BYTES_MAX + 20, "x"), "x"),
        ("admin\tpassword", "bad login admin\tpassword!", "bad login ***!"),
        ("admin\x1b[1mpassword", "bad login admin\x1b[1mpassword!", "bad login ***!"),
        ("pass-word\nword-of-the-day", "is pass-word", "is ***"),
        ("one-two\ntwo-three", "is one-two-three!", "is ***!"),
        (URL, "postgres is down", "postgres is down"),
    ],
    ids=["cut", "cut short", "split", "tab", "escape", "ends like another", "overlapping", "absent"],
)
async def test_a_secret_is_masked_in_a_line_that_was_cut_or_cleaned(
    tmp_path: Path, secret: str, printed: str, shown: str
) -> None:
    async def request(task_id: str, id: str) -> None:
        secrets.on_response(ValueGiven("session", id, secret.encode()))

    secrets = TaskSecrets(tmp_path, request)
    await secrets.install(TASK)
    data = f"{printed}\n".encode()
    line = record(tmp_path, *filter(None, (data[:LINE_BYTES_MAX], data[LINE_BYTES_MAX:]))).last_error_line
    assert re.sub("x+", "x", secrets.mask(TASK, line)) == shown
