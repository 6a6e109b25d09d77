"""Decides when a scheduled job is due, allowing for jumps of the wall clock.

The next time is in the store (`JobStatus.next_at`), and is moved on by the very write that begins the run: whoever leads, a
time gives one run at most.

    the clock                                    so
    has passed the time, or many of them         one run, now: after a sleep, `down`, a lost majority or a jump
    was put back a little                        the planned time stays, and nothing runs twice
    was put back by more than CORRECTION_S       it was wrong before: the next time is planned anew
"""

from __future__ import annotations

import attrs

from swarmtui.objects.records import JobStatus
from swarmtui.objects.schedules import names_time_of_day, next_time
from swarmtui.objects.specs import JobMode

CORRECTION_S = 3 * 3600.0  # as cron has it
FREQUENT_CORRECTION_S = 60.0  # what runs every few minutes must not be silent for hours
LOOK_S = 10.0  # at the clock, at the latest: nobody tells when it jumps


def is_due(status: JobStatus, mode: JobMode, wall: float) -> bool:
    return status.planned_for == _key(mode) and 0 < status.next_at <= wall


def planned(status: JobStatus, mode: JobMode, wall: float) -> JobStatus:
    """With a next time that lies ahead; without any if there is no schedule, or none that this machine can read."""
    if not mode.schedule:
        return unplanned(status)
    if status.planned_for == _key(mode):
        patience_s = CORRECTION_S if names_time_of_day(mode.schedule) else FREQUENT_CORRECTION_S
        if status.planned_at - patience_s <= wall < status.next_at:
            return status
    try:
        next_at = next_time(mode.schedule, mode.timezone, wall)
    except ValueError:  # restored on a machine that lacks its time zone
        return unplanned(status)
    return attrs.evolve(status, next_at=next_at, planned_at=wall, planned_for=_key(mode))


def unplanned(status: JobStatus) -> JobStatus:
    return attrs.evolve(status, next_at=0.0, planned_at=0.0, planned_for="")


def look_in_s(status: JobStatus, wall: float) -> float:
    return min(LOOK_S, max(0.0, status.next_at - wall)) if status.next_at else LOOK_S


def _key(mode: JobMode) -> str:
    return f"{mode.schedule} {mode.timezone}".strip()
