"""When a service starts and stops counting as crashing."""

from itertools import pairwise

import attrs
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.objects.records import NODE_WAS_RESTARTED, FailureStreak, Task, TaskStatus
from swarmtui.objects.slots.account import account_for_slots
from swarmtui.objects.slots.crash_loops import CrashLoop, find_crash_loop, list_exits
from swarmtui.objects.slots.exits import TaskExit, failure_streak, unrequested_exit
from swarmtui.objects.states import RestartCondition, TaskCause, TaskState
from tests.objects.slots.histories import exited, failed, of_old_version, running, task, web

WEB = web()


def crashes(*times: float, slot: int = 1) -> list[Task]:
    """Return tasks that failed at these times, and were each healthy from the exit before."""
    return [failed(WEB, at, max(0, at - before), slot=slot) for before, at in pairwise((0.0, *times))]


def loop_of(tasks: list[Task], now: float, service=WEB) -> CrashLoop | None:
    return find_crash_loop(account_for_slots(service, tasks), now)


@pytest.mark.parametrize(
    ("times", "now", "found"),
    [
        ((), 10, None),
        ((0, 4), 5, None),
        ((0, 4, 8), 9, (3, 0)),
        ((0, 4, 8), 68, (3, 0)),  # quiet, but for less than QUIET_S
        ((0, 4, 8), 69, None),
        ((0, 12, 24, 36, 48), 59, (5, 0)),  # a slow but steady loop
        ((0, 20, 41, 80, 101), 102, None),  # only two exits per 30 s
        ((0, 1, 2, 100, 104, 108, 112), 113, (4, 100)),  # An earlier loop is separate.
        ((3600, 3604, 3608), 10, None),  # The clock was set back by an hour, with no exit since.
        ((3600, 3604, 3608, 1, 4, 8), 10, (3, 1)),
    ],
)
def test_a_crash_loop_lasts_from_the_third_exit_until_a_quiet_minute(times, now, found) -> None:
    loop = loop_of(crashes(*times), now)
    assert (None if loop is None else (loop.exits, loop.since)) == found


def test_restart_delays_do_not_hide_a_crash_loop() -> None:
    times = (0, 30, 62, 95)
    loop = loop_of([failed(WEB, at) for at in times], 120)
    assert (loop.exits, loop.since) == (4, 0)
    assert loop_of([failed(WEB, at, healthy_s=16.0) for at in times], 120) is None


def test_a_crash_loops_text_has_the_count_and_the_error() -> None:
    assert loop_of(crashes(*range(0, 36, 4)), 40).text(40) == "crashing: 8 restarts in 40 s: KeyError: 'database'"
    assert CrashLoop(3, 0, TaskExit("t", 1, "")).text(5) == "crashing: 3 restarts in 5 s"
    assert loop_of([exited(WEB, at) for at in (0, 1, 299)], 300).text(300) == "exiting repeatedly: 2 restarts in 5 min"
    silent = [task(WEB, TaskStatus(TaskState.FAILED, at, error="task: non-zero exit (3)")) for at in (1, 2, 3)]
    assert loop_of(silent, 4).last.why == "exit 3"


def test_a_restart_counts_once_its_program_has_started() -> None:
    for state, restarts in [(TaskState.READY, 2), (TaskState.STARTING, 3), (TaskState.RUNNING, 3)]:
        tasks = [*crashes(1, 2, 3), task(WEB, TaskStatus(state, 4), desired_state=TaskState.RUNNING)]
        assert loop_of(tasks, 4).restarts == restarts


def test_replicas_that_each_fail_once_or_twice_form_no_loop() -> None:
    tasks = [task for slot in range(1, 6) for task in crashes(1, 2, slot=slot)]
    assert loop_of(tasks, 3, web(replicas=5)) is None


def test_the_loops_of_several_slots_are_added_up() -> None:
    tasks = [*crashes(1, 2, 3), *crashes(2, 3, 4, 5, slot=2), *crashes(0, slot=3)]
    loop = loop_of(tasks, 6, web(replicas=3))
    assert (loop.exits, loop.since, loop.last.at) == (7, 1, 5)


def test_a_loops_count_and_duration_survive_the_pruning_of_old_tasks() -> None:
    tasks = [
        failed(WEB, 0.0),
        failed(WEB, 16_000.0, streak=FailureStreak(0.0, 552)),
        failed(WEB, 16_030.0, streak=FailureStreak(0.0, 553)),
    ]
    assert loop_of(tasks, 16_040).text(16_040).startswith("crashing: 553 restarts in 4 h")


@pytest.mark.parametrize(("lived_s", "count"), [(5, 3), (100, 1)])
@pytest.mark.parametrize("end", ["node down", "node restarted", "drained"])
def test_a_move_ends_a_streak_only_if_the_task_had_been_running_for_long(end, lived_s, count) -> None:
    until = 2.0 + lived_s
    statuses = {
        "node down": TaskStatus(TaskState.RUNNING, 2.0),
        "node restarted": TaskStatus(TaskState.FAILED, until, error=NODE_WAS_RESTARTED),
        "drained": TaskStatus(TaskState.SHUTDOWN, until, healthy_s=lived_s),
    }
    tasks = [*crashes(1, 2), task(WEB, statuses[end], created_at=2.0), failed(WEB, until + 1, created_at=until)]
    assert failure_streak(tasks).count == count


def test_tasks_that_are_not_restarted_form_no_loop() -> None:
    service = web(replicas=5, condition=RestartCondition.NONE)
    slots = account_for_slots(service, [failed(service, 5.0, slot=slot) for slot in range(1, 6)])
    assert len(list_exits(slots)) == 5
    assert find_crash_loop(slots, 6) is None


@pytest.mark.parametrize(
    ("attempts", "last", "desired", "restarts"),
    [
        (2, TaskState.FAILED, TaskState.SHUTDOWN, None),
        (2, TaskState.FAILED, TaskState.RUNNING, None),  # the leader has not reacted yet
        (5, TaskState.FAILED, TaskState.SHUTDOWN, None),
        (5, TaskState.RUNNING, TaskState.RUNNING, 5),
    ],
)
def test_a_slot_that_has_used_all_attempts_is_not_crashing(attempts, last, desired, restarts) -> None:
    service = web(max_attempts=attempts)
    tasks = [failed(service, number, restarts=number) for number in range(attempts)]
    tasks.append(task(service, TaskStatus(last, attempts), restarts=attempts, desired_state=desired))
    loop = loop_of(tasks, 6, service)
    assert (loop and loop.restarts) == restarts


@given(st.lists(st.floats(0, 300), max_size=12), st.floats(0, 400))
def test_a_loop_needs_the_last_three_exits_within_30_healthy_seconds(times: list[float], now: float) -> None:
    times.sort()
    loop = loop_of(crashes(*times), now)
    if loop is None:
        assert len(times) < 3 or not -30 <= now - times[-1] <= 60 or times[-1] - times[-3] > 29.99
    else:
        counted = times[-loop.exits :]
        assert counted[0] == loop.since
        assert counted[-1] - counted[-3] < 30.01
        assert all(second - first <= 30 for first, second in pairwise(counted))


def test_only_unrequested_exits_of_the_current_spec_count() -> None:
    assert unrequested_exit(running(WEB)) is None
    assert not unrequested_exit(exited(WEB)).failed
    assert unrequested_exit(exited(web(condition=RestartCondition.ON_FAILURE))) is None
    for status in (
        TaskStatus(TaskState.SHUTDOWN),
        TaskStatus(TaskState.ORPHANED),
        TaskStatus(TaskState.FAILED, error=NODE_WAS_RESTARTED),
        TaskStatus(TaskState.REJECTED, cause=TaskCause.EVICTED.value),
    ):
        assert unrequested_exit(task(WEB, status)) is None
    tasks = [of_old_version(failed(WEB)), failed(WEB), attrs.evolve(failed(WEB), service_id="other")]
    assert len(list_exits(account_for_slots(WEB, tasks))) == 1
