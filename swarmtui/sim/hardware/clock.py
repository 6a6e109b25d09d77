"""A simulated node's monotonic clock, with its own offset and drift."""

import random
from collections.abc import Callable

OFFSET_MAX_S = 1000.0  # largest offset between two clocks


class SimulatedClock:
    """A node's clock. `time` is the node's local time, and "true" time is the simulation's time."""

    def __init__(self, true_now: Callable[[], float]) -> None:
        self._true_now = true_now
        self._rate = 1.0
        self._offset = 0.0
        self._floor = 0.0  # the clock never reads less than this; see `has_reached`

    def reset(self, drift: float, rng: random.Random) -> None:
        """Reset the clock on a restart, with a random offset and a rate between 2^-drift and 2^drift."""
        self._rate = 2.0 ** rng.uniform(-drift, drift) if drift else 1.0
        self._offset = rng.uniform(0, OFFSET_MAX_S)
        self._floor = 0.0

    def remove_drift(self) -> None:
        """Remove the drift without changing the current time."""
        self._offset = self.time - self._true_now()
        self._rate = 1.0

    @property
    def time(self) -> float:
        time = self._offset + self._true_now() * self._rate
        return time if time > self._floor else self._floor

    def has_reached(self, deadline: float) -> bool:
        """Return whether the deadline has passed, allowing for rounding.

        If it has, the clock reads at least `deadline` from now on. Otherwise a timer would appear to fire early.
        """
        if deadline > self.time + 1e-9:
            return False
        self._floor = deadline
        return True

    def to_simulation_time(self, local_time: float) -> float:
        return (local_time - self._offset) / self._rate

    def seconds_until(self, time: float) -> float:
        """Return the true seconds until this clock reaches `time`; negative if it already has."""
        return (time - self.time) / self._rate
