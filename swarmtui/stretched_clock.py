"""The clock of slow motion: trio's, running slower by a factor that may change while somebody waits.

It can also stand still. It never jumps and never runs faster than real time. So whatever is promised to last at least some
seconds, as a lock's lease, does so at every pace.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import cast

import trio

from swarmtui.objects.slow_motion import Stretch

CHANGES_KEPT = 32  # of the factor


class StretchedClock:
    """Until a factor is set it reads exactly as `trio.current_time`."""

    def __init__(self) -> None:
        self.factor = 1.0
        self.is_stopped = False
        self._real_then = self._own_then = 0.0  # both clocks at the last change
        self._earlier: deque[tuple[float, float]] = deque(maxlen=CHANGES_KEPT)  # (until when, factor), newest first
        self._watchers: set[Callable[[], None]] = set()

    def now(self) -> float:
        if self.is_stopped:
            return self._own_then
        return self._own_then + (trio.current_time() - self._real_then) / self.factor

    def real(self, moment: float) -> float:
        """When this clock will read `moment`, by trio's clock, if the factor stays."""
        if self.is_stopped and moment > self._own_then:
            return math.inf
        return self._real_then + (moment - self._own_then) * self.factor

    def factor_of_last(self, seconds: float) -> float:
        """By how much these last seconds of this clock were stretched, on average."""
        mean = later = self.factor
        for until, factor in self._earlier:
            if (before_s := seconds - (self.now() - until)) > 0:
                mean += (factor - later) * before_s / seconds
            later = factor
        return mean

    def set(self, factor: float, *, is_stopped: bool = False) -> None:
        self._own_then = self.now()
        self._earlier.appendleft((self._own_then, self.factor))
        self._real_then, self.factor = trio.current_time(), max(1.0, factor)
        self.is_stopped = is_stopped
        for changed in list(self._watchers):
            changed()

    @contextmanager
    def watched(self, changed: Callable[[], None]) -> Iterator[None]:
        """Calls `changed` now, and after each change."""
        changed()
        self._watchers.add(changed)
        try:
            yield
        finally:
            self._watchers.discard(changed)

    @contextmanager
    def _scope_until(self, moment: float) -> Iterator[trio.CancelScope]:
        def aim() -> None:
            scope.deadline = self.real(moment)

        with trio.CancelScope() as scope, self.watched(aim):
            yield scope

    def move_on_at(self, moment: float) -> AbstractContextManager[trio.CancelScope, bool]:
        """As trio's. The cast tells type checkers that it may swallow a cancellation."""
        return cast("AbstractContextManager[trio.CancelScope, bool]", self._scope_until(moment))

    def move_on_after(self, seconds: float) -> AbstractContextManager[trio.CancelScope, bool]:
        return self.move_on_at(self.now() + seconds)


class NodeClock(StretchedClock):
    """With what else slow motion means to a node. `beat_share`: what a heartbeat's interval or a link's delay is multiplied by,
    on this clock; below 1 only in the middle of a change. `transit_s`: how long a Raft message is held back, on this clock.
    `links` times the messages on their way. It has the same factor but never stops, so that they still arrive."""

    def __init__(self) -> None:
        super().__init__()
        self.beat_share = 1.0
        self.transit_s = 0.0
        self.links = StretchedClock()

    def stretch(self, stretch: Stretch, election_timeout_s: float) -> None:
        share = stretch.beats / stretch.timers
        if (stretch.timers, share, stretch.is_stopped) != (self.factor, self.beat_share, self.is_stopped):
            self.beat_share = share
            self.transit_s = stretch.transit_s(election_timeout_s) / stretch.timers
            self.links.set(stretch.timers)
            self.set(stretch.timers, is_stopped=stretch.is_stopped)


NODE_CLOCK = NodeClock()
"""A node is a process, so there is one. Consensus, the leader's loops, agents' sessions and links go by it. Tasks, their health
checks, disks and observers keep real time."""
