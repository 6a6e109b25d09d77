"""Tracks linearizable reads until the Raft core responds with ReadReady or ReadRefused.

Reads that start between two drains of the core share one ticket, and the core confirms many tickets in one quorum
round. A read that starts while no other is pending has nothing to share with, so it is sent immediately.
"""

from __future__ import annotations

from collections.abc import Callable

import trio

from swarmtui.node.wakeup import Promise
from swarmtui.raft.effects import ReadReady, ReadRefused
from swarmtui.raft.inputs import ReadAsked
from swarmtui.stretched_clock import NODE_CLOCK

RETRY_S = 0.02  # between attempts while there is no leader


Told = Callable[[str], None]
"""Called once, with "" if the local state may serve a linearizable read, otherwise with the reason."""


class Reads:
    """The pending reads. `ask(input, is_alone)` feeds a new ticket to the core."""

    def __init__(self, ask: Callable[[ReadAsked, bool], None]) -> None:
        self._ask = ask
        self._waiting: dict[int, list[Told]] = {}  # keyed by ticket
        self._joining: list[Told] | None = None
        self._ticket = 0

    async def confirm(self, patience_s: float) -> str:
        """Wait until the local state may serve a linearizable read. Return "", or the reason after the timeout."""
        reason = "timed out waiting for a leader"
        with NODE_CLOCK.move_on_after(max(0.0, patience_s)):
            while True:
                promise: Promise[str] = Promise()
                self.begin(promise.keep)
                reason = await promise.value()
                if not reason:
                    return ""
                await trio.sleep(RETRY_S * NODE_CLOCK.factor)
        return reason

    def begin(self, told: Told) -> None:
        """Start one attempt to confirm a read. The callback may be called before this returns."""
        if self._joining is not None:
            self._joining.append(told)
            return
        is_alone = not self._waiting
        self._ticket += 1
        self._joining = self._waiting[self._ticket] = [told]
        self._ask(ReadAsked(self._ticket), is_alone)

    def drained(self) -> None:
        """Close the current ticket, whose request may have been sent. A later read must not join it."""
        self._joining = None

    def settle(self, effect: ReadReady | ReadRefused) -> None:
        self._tell(effect.ticket, "" if isinstance(effect, ReadReady) else effect.reason)

    def abandon(self, why: str) -> None:
        """Fail all pending reads, because the driver is stopping."""
        self._joining = None
        for ticket in list(self._waiting):
            self._tell(ticket, why)

    def _tell(self, ticket: int, reason: str) -> None:
        for told in self._waiting.pop(ticket, ()):
            told(reason)
