"""The agent reports when a task created by an update has been healthy for its monitor period."""

from __future__ import annotations

import attrs
import pytest
import trio
import trio.testing

from swarmtui.agent.task.executor import TaskAction
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.states import TaskState
from tests.agent.test_health import SICK, Watched


@pytest.fixture
async def watched(nursery: trio.Nursery) -> Watched:
    watched = Watched(interval_ns=SECOND_NS, retries=20)
    watched.runner.task = attrs.evolve(watched.task, monitor_s=5.0)
    nursery.start_soon(watched.runner.run)
    await trio.sleep(2.5)
    return watched


async def has_passed_after(watched: Watched, seconds: float) -> bool:
    await trio.sleep(seconds)
    return watched.reports[-1].passed_monitor


async def test_passed_monitor_is_set_after_the_period_and_never_reset(
    watched: Watched, autojump_clock: trio.testing.MockClock
) -> None:
    assert not await has_passed_after(watched, 2.4)
    assert await has_passed_after(watched, 0.5)
    started, passed = watched.reports[-2:]
    assert 0 < passed.timestamp - started.timestamp < 1e-5
    watched.executor.sick = SICK
    assert await has_passed_after(watched, 30)
    assert watched.state is TaskState.FAILED


async def test_time_with_failing_probes_does_not_count(
    watched: Watched, autojump_clock: trio.testing.MockClock
) -> None:
    watched.executor.sick = SICK
    assert not await has_passed_after(watched, 10)
    watched.executor.sick = ""
    assert await has_passed_after(watched, 4)


async def test_time_while_paused_does_not_count(watched: Watched, autojump_clock: trio.testing.MockClock) -> None:
    await watched.runner.apply_action(TaskAction.PAUSE)
    assert not await has_passed_after(watched, 10)
    await watched.runner.apply_action(TaskAction.RESUME)
    assert await has_passed_after(watched, 4)


async def test_time_while_the_node_is_frozen_does_not_count(
    watched: Watched, autojump_clock: trio.testing.MockClock
) -> None:
    autojump_clock.jump(60)
    assert not await has_passed_after(watched, 1)
    assert await has_passed_after(watched, 3)
