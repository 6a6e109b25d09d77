"""Detects crash loops: repeated failure in one slot.

A crashing service is running most of the time, so task counts do not reveal it. A loop starts when three of a slot's
tasks exit within WINDOW_S, counting only the time that they were healthy. It ends after QUIET_S without an exit, or
when no other task will come. Programs that keep exiting with 0, and tasks that never start, also form loops, with
different messages.
"""

import math
from collections.abc import Iterable, Sequence

from msgspec import Struct

from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import FailureStreak, Service, Task
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.exits import STREAK_ENDS_AFTER_S, TaskExit
from swarmtui.objects.slots.lifecycle import ended_by_itself, is_running
from swarmtui.objects.slots.outcomes import has_completed
from swarmtui.objects.states import TaskState

WINDOW_S = STREAK_ENDS_AFTER_S
QUIET_S = 60.0  # a crash loop ends after this long without an exit, unless the restart delay is long
EXITS_MIN = 3
RECOVERED_AFTER_S = 10.0  # the shortest run that ends a crash loop


class CrashLoop(Struct, frozen=True):
    """A crash loop: its number of exits, its start time and its latest exit."""

    exits: int
    since: float
    last: TaskExit
    waiting: int = 0  # the slots whose program has not been started again since its last exit

    @classmethod
    def of(cls, slot: SlotAccount, streak: FailureStreak, last: TaskExit) -> CrashLoop:
        is_restarted = any(TaskState.STARTING <= task.status.state <= TaskState.RUNNING for task in slot.attempts[-1:])
        return cls(streak.count, streak.since, last, waiting=0 if is_restarted else 1)

    @property
    def restarts(self) -> int:
        return self.exits - self.waiting

    def text(self, now: float) -> str:
        """Describe the loop, as in `crashing: 9 restarts in 40 s: KeyError: 'database'`."""
        if not self.last.ran:
            return f"not starting: {self.detail(now)}"
        label = "crashing" if self.last.failed else "exiting repeatedly"
        return f"{label}: {self.detail(now)}"

    def detail(self, now: float) -> str:
        """Return `text` without its first words."""
        span = _format_span(now - self.since)
        if not self.last.ran:
            return f"{self.exits} attempts in {span}: {self.last.why}"
        text = f"{self.restarts} restarts in {span}"
        return f"{text}: {self.last.why}" if self.last.why else text


def _format_span(span_s: float) -> str:
    seconds = max(1, round(span_s))
    if seconds < 120:
        return f"{seconds} s"
    if seconds < 2 * 3600:
        return f"{seconds // 60} min"
    return f"{seconds // 3600} h"


def find_crash_loop(slots: Iterable[SlotAccount], now: float) -> CrashLoop | None:
    """Return the crash loops of these slots combined, or None if they have none or have recovered."""
    loops = []
    for slot in slots:
        loop = recent_crash_loop(slot, now)
        if loop is not None and now < _recovers_at(slot):
            loops.append(loop)
    if not loops:
        return None
    last = max((loop.last for loop in loops), key=lambda task_exit: (task_exit.failed, task_exit.at))
    since = min(loop.since for loop in loops)
    return CrashLoop(sum(loop.exits for loop in loops), since, last, sum(loop.waiting for loop in loops))


def recent_crash_loop(slot: SlotAccount, now: float) -> CrashLoop | None:
    """Return the slot's crash loop, even if its task has been running well since."""
    streak = slot.streak
    if streak is None or streak.count < EXITS_MIN or slot.final is not None or not slot.is_wanted:
        return None
    crashes = _latest_crashes(slot)
    if not crashes:
        return None
    # The window begins at the first of the EXITS_MIN crashes, so the time before that crash does not count.
    healthy_between_crashes_s = sum(crash.healthy_s for crash in crashes[1 - EXITS_MIN :])
    if healthy_between_crashes_s > WINDOW_S:
        return None
    age_s = now - crashes[-1].at  # negative if the clock was set back
    if not -WINDOW_S <= age_s <= _quiet_s(slot):
        return None
    return CrashLoop.of(slot, streak, crashes[-1])


def _quiet_s(slot: SlotAccount) -> float:
    """Return the time without an exit that ends a crash loop. The next task must have had time to start and crash."""
    delay_ns = slot.attempts[-1].spec.restart_policy.delay_ns or 0
    return max(QUIET_S, delay_ns / SECOND_NS + WINDOW_S)


def _latest_crashes(slot: SlotAccount) -> list[TaskExit]:
    return [task_exit for task_exit in slot.exits if not task_exit.by_user][-EXITS_MIN:]


def crash_loop_ends_at(slot: SlotAccount) -> float | None:
    """Return when the slot's crash loop is over if nothing else happens, or None if its exits form no loop."""
    crashes = _latest_crashes(slot)
    if not crashes or recent_crash_loop(slot, crashes[-1].at) is None:
        return None
    return min(crashes[-1].at + _quiet_s(slot), _recovers_at(slot))


def _recovers_at(slot: SlotAccount) -> float:
    """Return when the slot's task will have run clearly longer than those that crashed did."""
    if not slot.is_updated or not all(map(is_running, slot.runnable)):
        return math.inf
    crashes = _latest_crashes(slot)
    longest_s = max(crash.healthy_s for crash in crashes)
    recovery_s = min(WINDOW_S, max(RECOVERED_AFTER_S, 2 * longest_s))
    return max(crashes[-1].at, *(task.status.timestamp for task in slot.runnable)) + recovery_s


def list_exits(slots: Iterable[SlotAccount]) -> list[TaskExit]:
    """Return the unrequested exits of the service's current version, oldest first."""
    exits = [*slot.exits for slot in slots]
    return sorted(exits, key=lambda task_exit: task_exit.at)


def failure_hint(service: Service, slots: Sequence[SlotAccount]) -> str:
    """Return a hint with the command that shows the last failure. A program that never ran has no logs."""
    exits = list_exits(slots)
    if exits and not exits[-1].ran:
        return f"see: swarmtui service ps --no-trunc {service.name}"
    return end_advice(slots) or f"see: swarmtui logs {service.name}"


def end_advice(slots: Iterable[SlotAccount]) -> str:
    last = last_ended_task(slots)
    return last.status.advice if last is not None else ""


def last_ended_task(slots: Iterable[SlotAccount]) -> Task | None:
    """Return the attempt that failed last, or else the one that completed last."""
    ended = (task for slot in slots for task in slot.attempts if ended_by_itself(task))
    return max(ended, key=lambda task: (not has_completed(task), task.status.timestamp), default=None)
