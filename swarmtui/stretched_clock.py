"""The clock for slow motion: trio's clock, slowed by a factor that may change during a wait.

It can also stand still. It never jumps and never runs faster than real time, so a guaranteed minimum duration, such as
a lock's lease, holds at every pace.
"""

import math
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import cast

import trio

from swarmtui.objects.faults.slow_motion import Stretch

CHANGES_KEPT = 32  # how many past factors are remembered


class StretchedClock:
    """A clock that runs `factor` times slower than trio's. Until a factor is set, it equals `trio.current_time`."""

    def __init__(self) -> None:
        self.factor = 1.0
        self.is_stopped = False
        self._real_time_at_change = 0.0  # on trio's clock
        self._time_at_change = 0.0  # on this clock
        self._past_factors: deque[tuple[float, float]] = deque(maxlen=CHANGES_KEPT)  # (end time, factor), newest first
        self._watchers: set[Callable[[], None]] = set()

    def now(self) -> float:
        if self.is_stopped:
            return self._time_at_change
        return self._time_at_change + (trio.current_time() - self._real_time_at_change) / self.factor

    def real(self, moment: float) -> float:
        """Convert a time on this clock to trio's clock, assuming that the factor does not change."""
        if self.is_stopped and moment > self._time_at_change:
            return math.inf
        return self._real_time_at_change + (moment - self._time_at_change) * self.factor

    def factor_of_last(self, seconds: float) -> float:
        """Return the average factor over the last `seconds` of this clock."""
        mean = self.factor
        later_factor = self.factor
        for until, factor in self._past_factors:
            before_s = seconds - (self.now() - until)  # how much of the period lies before this change
            if before_s > 0:
                mean += (factor - later_factor) * before_s / seconds
            later_factor = factor
        return mean

    def set(self, factor: float, *, is_stopped: bool = False) -> None:
        """Make the clock run `factor` times slower than trio's from now on, or stand still with `is_stopped`."""
        self._time_at_change = self.now()
        self._past_factors.appendleft((self._time_at_change, self.factor))
        self._real_time_at_change = trio.current_time()
        self.factor = max(1.0, factor)
        self.is_stopped = is_stopped
        for changed in list(self._watchers):
            changed()

    @contextmanager
    def watched(self, changed: Callable[[], None]) -> Iterator[None]:
        """Call `changed` now, and after each change of the factor while the body runs."""
        changed()
        self._watchers.add(changed)
        try:
            yield
        finally:
            self._watchers.discard(changed)

    @contextmanager
    def _scope_until(self, moment: float) -> Iterator[trio.CancelScope]:
        def update_deadline() -> None:
            scope.deadline = self.real(moment)

        self._watchers.add(update_deadline)
        try:
            with trio.CancelScope(deadline=self.real(moment)) as scope:
                yield scope
        finally:
            self._watchers.discard(update_deadline)

    def move_on_at(self, moment: float) -> AbstractContextManager[trio.CancelScope, bool]:
        """Like `trio.move_on_at`, on this clock. The cast tells type checkers that it may swallow a cancellation."""
        return cast("AbstractContextManager[trio.CancelScope, bool]", self._scope_until(moment))

    def move_on_after(self, seconds: float) -> AbstractContextManager[trio.CancelScope, bool]:
        return self.move_on_at(self.now() + seconds)


class NodeClock(StretchedClock):
    """A node's clock, with the other slow-motion settings.

    `beat_share` scales heartbeat intervals and link delays, and is below 1 only while the pace is changing. `transit_s`
    is how long each Raft message is delayed, on this clock. `links` times the messages in transit: it has the same
    factor but never stops, so that they still arrive.
    """

    def __init__(self) -> None:
        super().__init__()
        self.beat_share = 1.0
        self.transit_s = 0.0
        self.links = StretchedClock()

    def stretch(self, stretch: Stretch, election_timeout_s: float) -> None:
        """Apply new slow-motion settings, if they differ from the current ones."""
        share = stretch.beats / stretch.timers
        if (stretch.timers, share, stretch.is_stopped) != (self.factor, self.beat_share, self.is_stopped):
            self.beat_share = share
            self.transit_s = stretch.transit_s(election_timeout_s) / stretch.timers
            self.links.set(stretch.timers)
            self.set(stretch.timers, is_stopped=stretch.is_stopped)


NODE_CLOCK = NodeClock()
"""The clock of this node process. Consensus, the leader's loops, agent sessions and links use it. Tasks, health checks,
disks and observers use real time.
"""
