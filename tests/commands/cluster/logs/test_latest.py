"""`logs --latest` shows only the newest task of each slot that has started."""

from pathlib import Path

import attrs
import pytest
import trio

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput, Document
from swarmtui.commands.framework.place import Place
from swarmtui.commands.verbs.logs import COMMANDS, run_logs
from swarmtui.objects.operations import Remove
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.wire.task_calls import OutputLine
from tests.commands.fake_answers import NOW
from tests.commands.fakes import FakeCluster

RUNNING = TaskStatus(TaskState.RUNNING, NOW, pid=7)
CRASHED = TaskStatus(TaskState.FAILED, NOW, exit_code=1)


class History:
    """Gives the service `web` tasks, each of which prints `ID: first` and `ID: last` if it has started."""

    def __init__(self, cluster: FakeCluster) -> None:
        self.cluster = cluster
        self.models = {task.slot: task for task in cluster.store.all(Task)}
        for task in self.models.values():
            cluster.write(Remove(Task.TABLE, task.id))

    def add(self, id: str, status: TaskStatus, slot: int = 1, **fields) -> None:
        desired = TaskState.SHUTDOWN if status.state.is_terminal else TaskState.RUNNING
        task = attrs.evolve(self.models[slot], id=id, status=status, **{"desired_state": desired, **fields})
        self.cluster.add_task(task)
        self.cluster.outputs[id] = (
            OutputLine(NOW - 60, "stdout", f"{id}: first"),
            OutputLine(NOW - 5, "stdout", f"{id}: last"),
        )


@pytest.fixture
async def history(run_command, cluster) -> History:
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -- sleep 1")
    cluster.play = lambda _: None
    return History(cluster)


def texts(out: CollectedOutput) -> list[str]:
    return sorted(item.text for item in out.items if isinstance(item, Document))


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("", ["new: first", "new: last", "other: first", "other: last"]),
        ("--tail 1 web", ["new: last", "other: last"]),
        ("--since 10s web.1", ["new: last"]),
        ("--tail 1 old", ["old: last"]),
    ],
)
async def test_earlier_tasks_are_left_out_unless_named_by_id(history, run_command, words, expected):
    history.add("old", CRASHED)
    history.add("new", RUNNING)
    history.add("other", RUNNING, slot=2)
    assert texts(await run_command(f"logs --latest --raw {words}")) == expected


@pytest.mark.parametrize("state", [TaskState.READY, TaskState.SHUTDOWN, TaskState.REJECTED])
async def test_a_task_that_has_not_started_does_not_hide_the_last_failure(history, run_command, state):
    history.add("old", CRASHED)
    history.add("crashed", CRASHED)
    history.add("unstarted", TaskStatus(state, NOW))
    assert texts(await run_command("logs --latest --raw -n 1 web.1")) == ["crashed: last"]


async def test_a_node_shows_no_task_that_was_replaced_elsewhere(history, run_command):
    history.add("old", CRASHED)
    history.add("new", RUNNING, node_id=history.models[2].node_id)
    assert texts(await run_command(f"logs --latest --raw {history.models[1].node_id}")) == []


async def test_following_shows_replacements_but_no_earlier_task_that_is_still_stopping(
    history, cluster, machine, autojump_clock
):
    history.add("stopping", RUNNING, desired_state=TaskState.SHUTDOWN)
    history.add("new", RUNNING)
    out = CollectedOutput()
    context = Context(
        out=out, place=Place(None, Path(), {}), machine=machine, connected_cluster=cluster, wall=lambda: NOW
    )
    arguments = Arguments.of(COMMANDS[0].parameters, follow=True, latest=True, raw=True, tail=1)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_logs, context, arguments)
        await trio.sleep(5)
        history.add("next", RUNNING)
        await trio.sleep(5)
        nursery.cancel_scope.cancel()
    assert texts(out) == ["new: last", "next: first", "next: last"]
