"""The time limit of a lesson's step, which stands still while one of its commands waits for ports.

A lesson may use `sleep` in place of a server, and each command would then use up ten seconds of the limit. Like a
cancel scope, the limit applies to all code that runs inside it, so it is kept in a context variable.
"""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

import trio

from swarmtui.stretched_clock import StretchedClock


class _StepLimit:
    def __init__(self, clock: StretchedClock) -> None:
        self.clock = clock
        self.scope = trio.CancelScope()
        self.ends_at = math.inf  # on `clock`

    def end_after(self, seconds: float) -> None:
        self.ends_at = self.clock.now() + seconds
        self.update_deadline()

    def update_deadline(self) -> None:
        self.scope.deadline = self.clock.real(self.ends_at)


_CURRENT: ContextVar[_StepLimit | None] = ContextVar("step_limit", default=None)


@contextmanager
def step_limit(clock: StretchedClock, seconds: float) -> Iterator[trio.CancelScope]:
    """Like `clock.move_on_after`, but the time in `outside_step_limit` does not count."""
    limit = _StepLimit(clock)
    limit.end_after(seconds)
    token = _CURRENT.set(limit)
    try:
        with clock.watched(limit.update_deadline), limit.scope:
            yield limit.scope
    finally:
        _CURRENT.reset(token)


@contextmanager
def outside_step_limit() -> Iterator[None]:
    limit = _CURRENT.get()
    if limit is None:
        yield
        return
    remaining_s = limit.ends_at - limit.clock.now()
    limit.end_after(math.inf)
    try:
        yield
    finally:
        limit.end_after(remaining_s)
