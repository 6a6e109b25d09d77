"""A replaced task gets time to finish its requests before it is signalled. Fake workloads, virtual time."""

from __future__ import annotations

import pytest
import trio

from swarmtui.agent.task.executor import Exit
from swarmtui.agent.task_runner import CONNECTION_DRAIN_S
from swarmtui.objects.states import TaskState
from tests.agent.test_health import Watched


@pytest.mark.parametrize(
    ("interruption", "waited_s"),
    [
        pytest.param(lambda task: task.runner.want(TaskState.SHUTDOWN, drain=True), CONNECTION_DRAIN_S, id="repeated"),
        pytest.param(lambda task: task.runner.want(TaskState.SHUTDOWN), 0.5, id="node stops"),
        pytest.param(lambda task: task.runner.want(TaskState.REMOVE), 0.5, id="removed"),
        pytest.param(lambda task: task.executor.workloads["t1"].end(Exit(1)), 0.5, id="exits"),
    ],
)
async def test_the_wait_is_bounded(autojump_clock, interruption, waited_s: float) -> None:
    task = Watched()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(task.runner.run)
        await trio.sleep(1)
        task.runner.want(TaskState.SHUTDOWN, drain=True)
        await trio.sleep(0.5)
        assert "stop" not in task.executor.workloads["t1"].acts
        interruption(task)
    assert (task.state, trio.current_time()) == (TaskState.SHUTDOWN, 1 + waited_s)
