"""When a service starts and stops counting as crashing."""

from __future__ import annotations

from itertools import pairwise

import attrs
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from swarmtui.objects.causes import last_words
from swarmtui.objects.crashing import CrashLoop, TaskExit, crash_loop, list_exits, unrequested_exit
from swarmtui.objects.records import NODE_WAS_RESTARTED, Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, RestartPolicy, ServiceSpec, TaskSpec
from swarmtui.objects.states import RestartCondition, TaskState

WHY = "task: non-zero exit (1): KeyError: 'database'"


def why_of(error: str) -> str:
    return last_words(TaskStatus(TaskState.FAILED, error=error))


def ends(*times: float) -> list[TaskExit]:
    """Return exits at these times, for a service that was healthy from each exit to the next."""
    return [
        TaskExit(f"task{position}", at, why_of(WHY), healthy_s=max(0, at - before))
        for position, (before, at) in enumerate(pairwise((0.0, *times)))
    ]


@pytest.mark.parametrize(
    ("times", "now", "found"),
    [
        ((), 10, None),
        ((0, 4), 5, None),
        ((0, 4, 8), 9, (3, 0)),
        ((0, 4, 8), 68, (3, 0)),  # running again, but for less than QUIET_S
        ((0, 4, 8), 69, None),
        ((0, 12, 24, 36, 48), 59, (5, 0)),  # a slow but steady loop
        ((0, 20, 41, 80, 101), 102, None),  # only two exits per 30 s
        ((0, 1, 2, 100, 104, 108, 112), 113, (4, 100)),  # An earlier loop is separate.
        ((3600, 3604, 3608), 10, None),  # The clock was set back by an hour, with no exit since.
        ((1, 4, 8, 3600, 3604, 3608), 10, (3, 1)),
    ],
)
def test_a_crash_loop_lasts_from_the_third_exit_until_a_quiet_minute(times, now, found) -> None:
    loop = crash_loop(ends(*times), now)
    assert (None if loop is None else (loop.restarts, loop.since)) == found


def test_restart_delays_do_not_hide_a_crash_loop() -> None:
    slow = [replace(end, healthy_s=0.0) for end in ends(0, 30, 62, 95)]
    loop = crash_loop(slow, 120)
    assert loop is not None
    assert (loop.restarts, loop.since) == (4, 0)
    assert crash_loop([replace(end, healthy_s=16.0) for end in slow], 120) is None


def test_a_crash_loops_text_has_the_count_and_the_error() -> None:
    loop = crash_loop(ends(*range(0, 36, 4)), 40)
    assert loop is not None
    assert loop.text(40) == "crashing: 9 restarts in 40 s: KeyError: 'database'"
    assert CrashLoop(3, 0, "").text(5) == "crashing: 3 restarts in 5 s"
    assert CrashLoop(3, 0, "", failed=False).text(300) == "exiting repeatedly: 3 restarts in 5 min"
    silent = crash_loop([replace(end, why=why_of("task: non-zero exit (3)")) for end in ends(1, 2, 3)], 4)
    assert silent is not None
    assert silent.why == "exit 3"


def test_tasks_that_are_not_restarted_form_no_loop() -> None:
    """Five replicas that each fail once are not five restarts."""
    template = TaskSpec(ContainerSpec(args=("x",)), restart_policy=RestartPolicy(RestartCondition.NONE))
    service = Service(id="s", spec=ServiceSpec("web", task_template=template))
    failed = TaskStatus(TaskState.FAILED, 5.0, error=WHY)
    tasks = [
        Task(id=f"t{slot}", service_id="s", service_name="web", slot=slot, spec=template, status=failed)
        for slot in range(1, 6)
    ]
    found = list_exits(service, tasks)
    assert len(found) == 5
    assert crash_loop(found, 6) is None


@pytest.mark.parametrize(
    ("attempts", "last", "desired", "restarts"),
    [
        (2, TaskState.FAILED, TaskState.SHUTDOWN, None),
        (2, TaskState.FAILED, TaskState.RUNNING, None),  # the leader has not reacted yet
        (5, TaskState.FAILED, TaskState.SHUTDOWN, None),
        (5, TaskState.RUNNING, TaskState.RUNNING, 5),
    ],
)
def test_a_slot_that_has_used_all_attempts_is_no_longer_crashing(attempts, last, desired, restarts) -> None:
    template = TaskSpec(ContainerSpec(args=("x",)), restart_policy=RestartPolicy(max_attempts=attempts))
    first = Task(id="t", service_id="s", service_name="web", slot=1, spec=template)
    states = [(TaskState.FAILED, TaskState.SHUTDOWN)] * attempts + [(last, desired)]
    tasks = [
        attrs.evolve(first, id=f"t{n}", spec_version=n, restarts=n, status=TaskStatus(state, n), desired_state=wanted)
        for n, (state, wanted) in enumerate(states)
    ]
    loop = crash_loop(list_exits(Service(id="s", spec=ServiceSpec("web", task_template=template)), tasks), 6)
    assert (loop and loop.restarts) == restarts


@given(st.lists(st.floats(0, 300), max_size=12), st.floats(0, 400))
def test_any_three_exits_of_a_loop_are_within_30_healthy_seconds(times: list[float], now: float) -> None:
    loop = crash_loop(ends(*sorted(times)), now)
    row = sorted(at for at in times if at - now <= 30)
    if loop is None:
        assert len(row) < 3 or now - row[-1] > 60 or row[-1] - row[-3] > 30
    else:
        part = row[-loop.restarts :]
        assert part[0] == loop.since
        assert len(part) >= 3
        assert all(third - first <= 30 for first, third in zip(part, part[2:], strict=False))


def test_only_unrequested_exits_of_the_current_spec_count() -> None:
    template = TaskSpec(ContainerSpec(args=("x",)))
    service = Service(id="s", spec=ServiceSpec("web", task_template=template), spec_version=9)

    def task(state: TaskState, error: str = WHY, **changes) -> Task:
        made = Task(id=f"{state}{error}", service_id="s", service_name="web", spec=template, service_spec_version=9)
        return attrs.evolve(made, status=TaskStatus(state, 5.0, error=error), **changes)

    assert unrequested_exit(task(TaskState.RUNNING)) is None
    done = unrequested_exit(task(TaskState.COMPLETE, ""))
    assert done is not None
    assert not done.failed
    once = TaskSpec(ContainerSpec(args=("x",)), restart_policy=RestartPolicy(RestartCondition.ON_FAILURE))
    assert unrequested_exit(task(TaskState.COMPLETE, "", spec=once)) is None
    assert unrequested_exit(task(TaskState.SHUTDOWN)) is None
    assert unrequested_exit(task(TaskState.ORPHANED)) is None
    assert unrequested_exit(task(TaskState.FAILED, NODE_WAS_RESTARTED)) is None
    failed = task(TaskState.FAILED)
    older = attrs.evolve(failed, spec=TaskSpec(ContainerSpec(args=("y",))), service_spec_version=4)
    assert len(list_exits(service, [failed, older, attrs.evolve(failed, service_id="other")])) == 1
