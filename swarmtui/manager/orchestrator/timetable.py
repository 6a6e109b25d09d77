"""Decides when a scheduled job is due, allowing for jumps of the wall clock.

The transaction that begins a run also advances `JobStatus.next_at`, so each scheduled time causes at most one run, even
if the leader changes.

    the clock                                  result
    has passed one or more scheduled times     one run, now (after a sleep, `down`, a lost quorum or a jump)
    was set back a little                      the planned time stays, so nothing runs twice
    was set back by more than CORRECTION_S     the old time was wrong, so the next run is planned again
"""

import attrs

from swarmtui.objects.records import JobStatus
from swarmtui.objects.schedules import has_time_of_day, next_time
from swarmtui.objects.specs import JobMode

CORRECTION_S = 3 * 3600.0  # as in cron, the next run is planned again if the clock is set back by more than this
FREQUENT_CORRECTION_S = 60.0  # replaces CORRECTION_S for schedules without a time of day, which run often
POLL_INTERVAL_S = 10.0  # the wall clock is polled, because there is no notification when it jumps


def is_due(status: JobStatus, mode: JobMode, wall: float) -> bool:
    """Whether the planned time of the next run has come, and was planned for the job's current schedule."""
    return status.planned_for == _schedule_key(mode) and 0 < status.next_at <= wall


def with_next_run(status: JobStatus, mode: JobMode, wall: float) -> JobStatus:
    """Return the status with `next_at` in the future, or cleared if there is no usable schedule."""
    if not mode.schedule:
        return without_next_run(status)
    if status.planned_for == _schedule_key(mode):
        tolerance_s = CORRECTION_S if has_time_of_day(mode.schedule) else FREQUENT_CORRECTION_S
        if status.planned_at - tolerance_s <= wall < status.next_at:
            return status
    try:
        next_at = next_time(mode.schedule, mode.timezone, wall)
    except ValueError:  # the cluster was restored on a machine that lacks the time zone
        return without_next_run(status)
    return attrs.evolve(status, next_at=next_at, planned_at=wall, planned_for=_schedule_key(mode))


def without_next_run(status: JobStatus) -> JobStatus:
    return attrs.evolve(status, next_at=0.0, planned_at=0.0, planned_for="")


def next_poll_in_s(status: JobStatus, wall: float) -> float:
    return min(POLL_INTERVAL_S, max(0.0, status.next_at - wall)) if status.next_at else POLL_INTERVAL_S


def _schedule_key(mode: JobMode) -> str:
    """Return the text that identifies a schedule in `JobStatus.planned_for`, so that a change of it is noticed."""
    return f"{mode.schedule} {mode.timezone}".strip()
