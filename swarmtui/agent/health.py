"""Derives a task's health and the time of its next check from probe results. Does no I/O.

    STARTING  --a probe succeeds-->  HEALTHY  --`retries` in a row fail-->  UNHEALTHY
       |                                ^                                       |  ^
       |                                +--one succeeds (if it still runs)------+  |
       +--no success within the start period plus `retries` intervals--------------+

A starting task is probed often, because a user is waiting for it: the pause begins at 0.1 s and doubles up to the start
interval. Despite the extra probes, the task has as long to become healthy as in Docker. There an interval begins when a
probe ends, so each of the `retries` intervals is extended by the duration of the slowest probe.
"""

import enum

from swarmtui.objects.health import HealthTiming

FIRST_PAUSE_S = 0.1
LATE_S = 1.0
"""A probe that overruns its timeout by this much is ignored: the node was frozen or the machine was suspended."""


class HealthState(enum.StrEnum):
    STARTING = enum.auto()
    HEALTHY = enum.auto()
    UNHEALTHY = enum.auto()


class TaskHealth:
    """The health of a task that started at `now`, in monotonic seconds. `failure` is the last probe failure."""

    def __init__(self, timing: HealthTiming, now: float) -> None:
        self.state = HealthState.STARTING
        self.next_probe_at = now
        self.failure = ""
        self._timing = timing
        self._pause_s = FIRST_PAUSE_S
        self._start_deadline = now + timing.start_period_s + timing.retries * timing.interval_s
        self._slowest_probe_s = 0.0
        self._failures_in_a_row = 0

    def record_probe(self, began: float, now: float, failure: str) -> None:
        """Record the result of a probe that ran from `began` to `now`. `failure` is the error, or "" if it passed."""
        if now - began > self._timing.timeout_s + LATE_S:
            self.extend_start_period(now - began, now)
        elif not failure:
            self.state = HealthState.HEALTHY
            self._failures_in_a_row = 0
            self.next_probe_at = now + self._timing.interval_s
        elif self.state is HealthState.STARTING:
            self.failure = failure
            self.next_probe_at = now + min(self._pause_s, self._timing.start_interval_s)
            self._pause_s *= 2
            self._slowest_probe_s = max(self._slowest_probe_s, now - began)
            if now >= self._start_deadline + self._timing.retries * self._slowest_probe_s:
                self.state = HealthState.UNHEALTHY
        else:
            self.failure = failure
            self._failures_in_a_row += 1
            self.next_probe_at = now + self._timing.interval_s
            if self._failures_in_a_row >= self._timing.retries:
                self.state = HealthState.UNHEALTHY

    def extend_start_period(self, paused_s: float, now: float) -> None:
        """Extend the start period by `paused_s`, the time spent paused, and make the next probe due now."""
        self._start_deadline += paused_s
        self.next_probe_at = now
