"""Derives a task's health and the time of its next check from probe results. Does no I/O.

    STARTING  --a probe succeeds-->  HEALTHY  --`retries` in a row fail-->  UNHEALTHY
       |                                ^                                       |  ^
       |                                +--one succeeds (if it still runs)------+  |
       +--none did for the start period and `retries` intervals more---------------+

A task that is starting is looked at quickly, first after a tenth of a second and then ever less often up to every start interval:
somebody waits for it. That takes nothing from the time that it has, which is Docker's.
"""

from __future__ import annotations

import enum

from swarmtui.objects.health import Pace

FIRST_PAUSE_S = 0.1
LATE_S = 1.0
"""A result that comes so much later than the probe may take was nobody's fault: this process stood still, or the machine slept."""


class HealthState(enum.StrEnum):
    STARTING = enum.auto()
    HEALTHY = enum.auto()
    UNHEALTHY = enum.auto()


class Health:
    """Of one task, from its start at `now` (monotonic seconds). `why` is what the last probe found wrong."""

    def __init__(self, pace: Pace, now: float) -> None:
        self.state = HealthState.STARTING
        self.look_at = now
        self.why = ""
        self._pace = pace
        self._pause_s = FIRST_PAUSE_S
        self._patient_until = now + pace.start_period_s + pace.retries * pace.interval_s
        self._failures = 0

    def probed(self, began: float, now: float, why: str) -> None:
        """A probe that began then has ended now: "" if all is well, else what is wrong."""
        if now - began > self._pace.timeout_s + LATE_S:
            self.forgive(now - began, now)
        elif not why:
            self.state, self._failures = HealthState.HEALTHY, 0
            self.look_at = now + self._pace.interval_s
        elif self.state is HealthState.STARTING:
            self.why = why
            self.look_at = now + min(self._pause_s, self._pace.start_interval_s)
            self._pause_s *= 2
            if now >= self._patient_until:
                self.state = HealthState.UNHEALTHY
        else:
            self.why = why
            self._failures += 1
            self.look_at = now + self._pace.interval_s
            if self._failures >= self._pace.retries:
                self.state = HealthState.UNHEALTHY

    def forgive(self, lost_s: float, now: float) -> None:
        """It could not show how it is for so long: it was paused, or nobody looked."""
        self._patient_until += lost_s
        self.look_at = now
