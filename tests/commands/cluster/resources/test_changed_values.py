"""Which services get a changed secret or config, and which file a restart reads it from."""

import attrs
import pytest

from swarmtui.client.secrets import Values
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.restart import spec_for_restart
from swarmtui.objects.operations import Advance
from swarmtui.objects.records import Config, Service, Task
from swarmtui.objects.states import TaskState
from tests.commands.fakes import FakeCluster

FILE = """
configs: {key: {file: './key.${STAGE:-dev}'}}
services:
  web: {command: web, configs: [key]}
  worker: {command: worker, configs: [key]}
"""
SEED = "  seed: {command: seed, configs: [key], profiles: [tools]}"


def context_of(machine, directory) -> Context:
    return Context(
        out=CollectedOutput(), place=Place(None, directory, {}), machine=machine, connected_cluster=machine.cluster
    )


@pytest.fixture
def values(empty, tmp_path, monkeypatch, autojump_clock):
    """Return a function that returns the config that each service has."""
    monkeypatch.setattr(FakeCluster, "configs", property(lambda self: Values(self, Config)), raising=False)
    monkeypatch.setattr(FakeCluster, "propose", FakeCluster.transact, raising=False)
    for name, text in {"key.dev": "dev", "key.staging": "staging", "staging.env": "STAGE=staging"}.items():
        (tmp_path / name).write_text(text)

    def read() -> dict[str, str]:
        data = {one.id: one.data.decode() for one in empty.cluster.store.all(Config)}
        services = empty.cluster.store.all(Service)
        return {one.name: data[one.spec.task_template.container_spec.configs[0].id] for one in services}

    return read


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "text", "updated"),
    [
        ("up -d", FILE + SEED, "web worker"),
        ("up -d", FILE, "web worker"),
        ("up -d --no-deps web", FILE + SEED, "web"),
        ("stack deploy -c other.yaml", FILE + SEED, "other web worker"),
    ],
    ids=["inactive profile", "deleted service", "named service", "another file"],
)
async def test_a_new_value_waits_for_an_up_that_selects_the_service(
    run_command, empty, values, tmp_path, line, text, updated
):
    (tmp_path / "compose.yaml").write_text(FILE + SEED)
    await run_command("up -d --profile tools")
    task = next(one for one in empty.cluster.store.all(Task) if one.service_name == "seed")
    empty.cluster.write(Advance(task.id, attrs.evolve(task.status, state=TaskState.COMPLETE), TaskState.SHUTDOWN))
    (tmp_path / "compose.yaml").write_text(text)
    (tmp_path / "other.yaml").write_text(FILE.partition("  web")[0] + "  other: {command: other, configs: [key]}")
    (tmp_path / "key.dev").write_text("new")
    await run_command(line)
    assert sorted(name for name, value in values().items() if value == "new") == updated.split()
    (tmp_path / "compose.yaml").write_text(FILE + SEED)
    await run_command("up -d --profile tools")
    assert set(values().values()) == {"new"}


@pytest.mark.slow
async def test_a_restart_reads_the_file_that_the_service_was_given(run_command, empty, values, tmp_path):
    async def value_after_restart(name: str) -> bytes:
        spec = await spec_for_restart(context_of(empty, tmp_path), empty.cluster.service(name))
        return empty.cluster.store.get(Config, spec.task_template.container_spec.configs[0].id).data

    await run_command("up -d --managers 1 --workers 0")
    (tmp_path / "compose.yaml").write_text(FILE.replace("command", "image"))
    await run_command("--env-file staging.env stack deploy")
    for text in ("staging", "edited", "edited again"):
        (tmp_path / "key.staging").write_text(text)
        await run_command("restart web")
        assert values() == {"web": text, "worker": "staging"}
    await run_command("stack deploy")
    await run_command("service rollback -d web")
    assert await value_after_restart("web") == b"edited again"
    await empty.cluster.configs.update("key", "by hand")
    assert await value_after_restart("worker") == b"dev"
