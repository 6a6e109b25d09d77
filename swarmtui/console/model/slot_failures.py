"""Summarises the failures of each slot, so that a failing slot looks the same however briefly its attempts run."""

import math
from collections.abc import Iterable

from msgspec import Struct

from swarmtui.objects.records import Task
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.crash_loops import crash_loop_ends_at
from swarmtui.objects.slots.lifecycle import ended_by_itself, has_ended, is_runnable, is_running
from swarmtui.objects.slots.outcomes import has_completed
from swarmtui.objects.states import TaskCause


class SlotFailure(Struct, frozen=True):
    """A slot's failures. `how` says how its last attempt ended, and `count` how many attempts have failed in a row.

    The slot counts as failing `until` this time, unless another exit follows. `is_final` means that no task will come.
    """

    how: str
    count: int
    until: float = math.inf
    is_final: bool = False

    @property
    def text(self) -> str:
        return f"{self.how} ×{self.count}" if self.count > 1 else self.how


def slot_failures(slots: Iterable[SlotAccount]) -> dict[str, SlotFailure]:
    """Return the failure of each slot that has one, by the ID of the slot's latest attempt."""
    failures = {}
    for slot in slots:
        failure = _failure_of(slot) if slot.is_wanted and slot.attempts else None
        if failure is not None:
            failures[slot.attempts[-1].id] = failure
    return failures


def _failure_of(slot: SlotAccount) -> SlotFailure | None:
    """Return the slot's failure if its latest attempt has failed, or follows failures and may still fail too."""
    latest = slot.attempts[-1]
    count = slot.streak.count if slot.streak is not None else 0
    if ended_by_itself(latest) and not has_completed(latest):
        return SlotFailure(_describe_end(latest), count, is_final=slot.final is not None)
    ended = [task for task in slot.attempts if ended_by_itself(task)]
    if not count or not ended or has_ended(latest) or not is_runnable(latest):
        return None
    how = _describe_end(ended[-1])
    is_unproven = bool(latest.monitor_s) and not latest.status.passed_monitor
    if is_unproven or not is_running(latest):
        return SlotFailure(how, count)
    until = crash_loop_ends_at(slot)
    return None if until is None else SlotFailure(how, count, until)


def _describe_end(task: Task) -> str:
    status = task.status
    if status.cause == TaskCause.CHECK_FAILED:
        return "unhealthy"
    if status.ended_by_user:
        return "killed" if status.exit_code else "stopped"
    has_run = status.exit_code is not None and status.cause != TaskCause.NOT_STARTED
    return f"exit {status.exit_code}" if has_run else "no start"
