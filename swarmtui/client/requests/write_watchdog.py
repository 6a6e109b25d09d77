"""Cancels a write to an unresponsive manager once another manager leads, so that the write can be retried.

One task watches all attempts. It asks who leads only when a response is late.
"""

from __future__ import annotations

import attrs
import trio

from swarmtui.client.requests.leader_finder import LeaderFinder
from swarmtui.client.routing.connections import Connections

LATE_AFTER_S = 0.5
POLL_INTERVAL_S = 0.25  # between checks of a late attempt


@attrs.define(eq=False)
class Attempt:
    """One attempt to deliver a batch of writes."""

    term: int  # the highest term that the client knew at the start
    sent_at: float
    check_at: float
    manager: str = ""  # empty until the call is sent
    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)

    def record_send(self, manager: str) -> None:
        self.manager, self.sent_at = manager, trio.current_time()


class Watchdog:
    def __init__(self, connections: Connections, finder: LeaderFinder) -> None:
        self._connections = connections
        self._finder = finder
        self._attempts: set[Attempt] = set()
        self._is_running = False

    def begin(self) -> Attempt:
        """Watch a new attempt until `end`, and cancel its scope if it is late and the leader has changed."""
        now = trio.current_time()
        attempt = Attempt(self._connections.term_seen, now, now + LATE_AFTER_S)
        if not self._is_running:
            self._connections.nursery.start_soon(self._run)
            self._is_running = True
        self._attempts.add(attempt)
        return attempt

    def end(self, attempt: Attempt) -> None:
        self._attempts.discard(attempt)

    async def _run(self) -> None:
        """Check the late attempts, until no attempt is left."""
        while self._attempts:
            await trio.sleep_until(min([attempt.check_at for attempt in self._attempts]))
            late = [attempt for attempt in self._attempts if attempt.check_at <= trio.current_time()]
            if late:
                await self._finder.search()
            for attempt in late:
                attempt.check_at = trio.current_time() + POLL_INTERVAL_S
                if self._connections.term_seen > attempt.term or self._should_cancel(attempt):
                    self._connections.suspect(attempt.manager)
                    attempt.scope.cancel()
        self._is_running = False

    def _should_cancel(self, attempt: Attempt) -> bool:
        """Whether the attempt's manager has stayed silent and another manager is now the leader."""
        leader, manager = self._connections.leader, attempt.manager
        return leader not in ("", manager) and manager != "" and self._connections.heard_at(manager) < attempt.sent_at
