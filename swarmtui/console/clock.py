"""Provides a monotonic clock in seconds since the epoch, so that displayed durations are correct.

The clock is set from the wall clock once. It is set again only if the two drift apart by more than a second, because
the machine slept or its time was changed.
"""

import time
from collections.abc import Callable

DRIFT_MAX_S = 1.0


class Clock:
    def __init__(self, wall: Callable[[], float] = time.time, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._wall = wall
        self._monotonic = monotonic
        self._offset = wall() - monotonic()

    def now(self) -> float:
        monotonic = self._monotonic()
        wall = self._wall()
        if abs(wall - monotonic - self._offset) > DRIFT_MAX_S:
            self._offset = wall - monotonic
        return monotonic + self._offset
