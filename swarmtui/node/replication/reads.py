"""Tracks linearizable reads until the Raft core responds with ReadReady or ReadRefused.

A *ticket* is the number by which the core's response is matched with a request. Reads that start between two drains of
the core share one ticket, and the core confirms many tickets in one quorum round.
"""

from collections.abc import Callable

import trio

from swarmtui.node.wakeup import Promise
from swarmtui.raft.effects import ReadReady, ReadRefused
from swarmtui.raft.inputs import ReadAsked
from swarmtui.stretched_clock import NODE_CLOCK, StretchedClock

RETRY_S = 0.02  # between attempts while there is no leader


ReadCallback = Callable[[str], None]
"""Called once, with "" if the local state may serve a linearizable read, otherwise with the reason."""


class Reads:
    """The pending reads. `feed` passes a new ticket to the core."""

    def __init__(self, feed: Callable[[ReadAsked], None]) -> None:
        self._feed = feed
        self._waiting: dict[int, list[ReadCallback]] = {}  # keyed by ticket
        self._open_batch: list[ReadCallback] | None = None  # the reads under the newest ticket, while more may join
        self._ticket = 0

    async def confirm(self, timeout_s: float, clock: StretchedClock | None = None) -> str:
        """Wait until the local state may serve a linearizable read. Return "", or the reason after the timeout.

        The timeout runs on `clock`, by default the node's.
        """
        reason = "timed out waiting for a leader"
        with (clock or NODE_CLOCK).move_on_after(max(0.0, timeout_s)):
            while True:
                promise: Promise[str] = Promise()
                self.begin(promise.set)
                reason = await promise.wait()
                if not reason:
                    return ""
                await trio.sleep(RETRY_S * NODE_CLOCK.factor)
        return reason

    def begin(self, callback: ReadCallback) -> None:
        """Start one attempt to confirm a read. The callback may be called before this returns."""
        if self._open_batch is not None:
            self._open_batch.append(callback)
            return
        self._ticket += 1
        self._open_batch = self._waiting[self._ticket] = [callback]
        self._feed(ReadAsked(self._ticket))

    def start_new_batch(self) -> None:
        """Give later reads a new ticket (request ID), because they cannot join a quorum check that has begun."""
        self._open_batch = None

    def on_response(self, effect: ReadReady | ReadRefused) -> None:
        self._answer_batch(effect.ticket, "" if isinstance(effect, ReadReady) else effect.reason)

    def abandon(self, why: str) -> None:
        """Fail all pending reads, because the driver is stopping."""
        self._open_batch = None
        for ticket in list(self._waiting):
            self._answer_batch(ticket, why)

    def _answer_batch(self, ticket: int, reason: str) -> None:
        for callback in self._waiting.pop(ticket, ()):
            callback(reason)
