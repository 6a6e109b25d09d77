"""A task gets time to finish its requests before it is signalled. Fake workloads, virtual time."""

from pathlib import Path

import pytest
import trio

from swarmtui.agent.host_link import HostLink
from swarmtui.agent.port_drain import drain_ports
from swarmtui.agent.task.executor import TaskAction
from swarmtui.objects.records import Task
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import TaskState
from tests.agent.fakes import make_task
from tests.agent.health_checks import FAILURE, RunnerHarness


@pytest.mark.parametrize("reason", ["shutdown", "remove", "stop", "unhealthy"])
async def test_every_stop_waits_for_the_drain(autojump_clock, reason: str) -> None:
    async def drain(task: Task) -> None:
        await trio.sleep(1)
        harness.executor.workloads["t1"].actions.append("drained")

    harness = RunnerHarness(drain=drain)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(1)
        if reason == "stop":
            await harness.runner.apply_action(TaskAction.STOP)
        elif reason == "unhealthy":
            harness.executor.probe_failure = FAILURE
        else:
            harness.runner.set_desired_state(TaskState[reason.upper()])
    assert [
        apply_action for apply_action in harness.executor.workloads["t1"].actions if apply_action in ("drained", "stop")
    ] == ["drained", "stop"]


@pytest.mark.parametrize(("may_leave", "actions"), [(True, ["leave", "stop"]), (False, ["stop"])])
async def test_a_drained_task_leaves_its_names_before_it_is_signalled(autojump_clock, may_leave, actions) -> None:
    async def drain(task: Task) -> bool:
        return may_leave

    harness = RunnerHarness(drain=drain)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(1)
        harness.runner.set_desired_state(TaskState.SHUTDOWN)
    assert [one for one in harness.executor.workloads["t1"].actions if one in ("leave", "stop")] == actions


async def test_a_task_is_not_running_until_it_has_its_names(autojump_clock) -> None:
    harness = RunnerHarness()
    harness.executor.naming_failure = "cannot join the names of web"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(3)
        assert (harness.state, harness.executor.workloads["t1"].has_names) == (TaskState.STARTING, False)
        harness.executor.naming_failure = ""
        await trio.sleep(10)
        assert (harness.state, harness.executor.workloads["t1"].has_names) == (TaskState.RUNNING, True)
        harness.runner.set_desired_state(TaskState.SHUTDOWN)


async def test_a_kill_ends_the_drain(autojump_clock) -> None:
    async def drain(task: Task) -> None:
        await trio.sleep(10)

    harness = RunnerHarness(drain=drain)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(1)
        harness.runner.set_desired_state(TaskState.SHUTDOWN)
        await trio.sleep(0.5)
        await harness.runner.apply_action(TaskAction.KILL)
    assert (harness.state, trio.current_time()) == (TaskState.SHUTDOWN, 1.5)


async def test_draining_returns_at_once_without_a_host(autojump_clock, tmp_path: Path) -> None:
    async with trio.open_nursery() as nursery:
        await drain_ports(HostLink(tmp_path / "nodes/n1", nursery), make_task("t1", ports=(PortConfig(8080),)))
    assert trio.current_time() == 0


@pytest.mark.parametrize("first", ["shutdown", "stop", "unhealthy"])
async def test_a_task_is_signalled_once_however_often_it_is_asked_to_stop(autojump_clock, first: str) -> None:
    harness = RunnerHarness()
    harness.executor.ignores_stop = True
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(1)
        if first == "unhealthy":
            harness.executor.probe_failure = FAILURE
        elif first == "shutdown":
            harness.runner.set_desired_state(TaskState.SHUTDOWN)
        else:
            await harness.runner.apply_action(TaskAction.STOP)
        await trio.sleep(100)
        await harness.runner.apply_action(TaskAction.STOP)
        harness.runner.set_desired_state(TaskState.SHUTDOWN)
        await trio.sleep(1)
        await harness.runner.apply_action(TaskAction.KILL)
    assert harness.executor.workloads["t1"].actions.count("stop") == 1
