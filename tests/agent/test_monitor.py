"""The agent reports when a task created by an update has been healthy for its monitor period."""

import pytest
import trio
import trio.testing

from swarmtui.agent.task.executor import TaskAction
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.states import TaskState
from tests.agent.health_checks import FAILURE, RunnerHarness


@pytest.fixture
async def harness(nursery: trio.Nursery) -> RunnerHarness:
    harness = RunnerHarness(interval_ns=SECOND_NS, retries=20)
    harness.change_task(monitor_s=5.0)
    nursery.start_soon(harness.runner.run)
    await trio.sleep(2.5)
    return harness


async def has_passed_after(harness: RunnerHarness, seconds: float) -> bool:
    await trio.sleep(seconds)
    return harness.reports[-1].passed_monitor


async def test_passed_monitor_is_set_after_the_period_and_never_reset(
    harness: RunnerHarness, autojump_clock: trio.testing.MockClock
) -> None:
    assert not await has_passed_after(harness, 2.4)
    assert await has_passed_after(harness, 0.5)
    started, passed = harness.reports[-2:]
    assert 0 < passed.timestamp - started.timestamp < 1e-5
    harness.executor.probe_failure = FAILURE
    assert await has_passed_after(harness, 30)
    assert harness.state is TaskState.FAILED


async def test_time_with_failing_probes_does_not_count(
    harness: RunnerHarness, autojump_clock: trio.testing.MockClock
) -> None:
    harness.executor.probe_failure = FAILURE
    assert not await has_passed_after(harness, 10)
    harness.executor.probe_failure = ""
    assert await has_passed_after(harness, 4)


async def test_time_while_paused_does_not_count(harness: RunnerHarness, autojump_clock: trio.testing.MockClock) -> None:
    await harness.runner.apply_action(TaskAction.PAUSE)
    assert not await has_passed_after(harness, 10)
    await harness.runner.apply_action(TaskAction.RESUME)
    assert await has_passed_after(harness, 4)


async def test_time_while_the_node_is_frozen_does_not_count(
    harness: RunnerHarness, autojump_clock: trio.testing.MockClock
) -> None:
    autojump_clock.jump(60)
    assert not await has_passed_after(harness, 1)
    assert await has_passed_after(harness, 3)


async def test_a_pause_is_reported_and_keeps_the_start_time(
    harness: RunnerHarness, autojump_clock: trio.testing.MockClock
) -> None:
    for action in (TaskAction.PAUSE, TaskAction.PAUSE, TaskAction.RESUME):
        await harness.runner.apply_action(action)
    started, paused, resumed = harness.reports[-3:]
    assert (started.paused_at, paused.paused_at > 0, resumed.paused_at) == (0, True, 0)
    assert started.timestamp < paused.timestamp < resumed.timestamp < started.timestamp + 1e-5
