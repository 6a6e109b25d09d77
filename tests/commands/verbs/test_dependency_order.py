"""Services start after their dependencies and stop before them, in whatever order they are named."""

import pytest

from swarmtui.commands.framework.output import Note
from swarmtui.objects.operations import Remove, Update
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from tests.commands.fakes import FakeCluster

CHAIN = """
[services.api]
command = "api"
depends_on = ["cache"]
[services.cache]
command = "cache"
depends_on = ["db"]
[services.db]
command = "db"
"""


@pytest.fixture
def written(run_command, empty, tmp_path):
    """Return a function that runs command lines in a new project, and returns the services that the last one wrote."""
    (tmp_path / "cluster.toml").write_text(CHAIN)

    def play(cluster: FakeCluster) -> None:
        cluster.run_services()
        for task in cluster.store.tasks():
            if cluster.store.get(Service, task.service_id) is None:
                cluster.write(Remove("task", task.id))

    async def run(*lines: str) -> list[str]:
        await run_command("up -d")
        cluster = empty.cluster
        empty.after_connect = lambda _: setattr(cluster, "play", play)
        cluster.play, names = play, {one.id: one.name for one in cluster.store.all(Service)}
        for line in lines:
            cluster.transactions.clear()
            await run_command(line)
        operations = [one for transaction in cluster.transactions for one in transaction.operations]
        # `up` first marks the services that it will start, which leaves them stopped.
        marks = [one for one in operations if isinstance(one, Update) and one.record.run_state is RunState.LEFT_OUT]
        return [names[one.record.id if isinstance(one, Update) else one.id] for one in operations if one not in marks]

    return run


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["stop db api cache"], ["api", "cache", "db"]),
        (["stop db api"], ["api", "db"]),
        (["rm -sf db cache"], ["cache", "db"]),
        (["restart api db"], ["db", "api"]),
        (["stop", "start api db cache"], ["db", "cache", "api"]),
        (["stop", "up -d api"], ["db", "cache", "api"]),
    ],
)
async def test_named_services_are_handled_in_dependency_order(written, autojump_clock, lines, expected):
    assert await written(*lines) == expected


@pytest.mark.parametrize("line", ["start cache", "restart cache"])
async def test_starting_a_service_starts_its_stopped_dependencies(written, run_command, autojump_clock, line):
    assert await written("stop", line) == ["db", "cache"]
    assert Note("starting db, which cache depends on") in run_command.out.items


@pytest.mark.parametrize("line", ["start", "restart"])
async def test_each_stopped_service_is_started_once(written, autojump_clock, line):
    assert await written("stop", line) == ["db", "cache", "api"]
