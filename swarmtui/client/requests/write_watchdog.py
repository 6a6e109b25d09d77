"""Cancels a late write once there is a new leader or a better way to the leader, so that it can be sent again.

One task watches all attempts. It searches for the leader only when a response is late.
"""

import math

import attrs
import trio

from swarmtui.client.routing.leader_search import LeaderSearch
from swarmtui.client.routing.survey import ManagerReports
from swarmtui.util.exception_groups import open_unwrapping_nursery

LATE_AFTER_S = 0.5
POLL_INTERVAL_S = 0.25  # from the start of one check of a late attempt to the next


@attrs.define(eq=False)
class Attempt:
    """One call that delivers a batch of writes."""

    manager: str
    term: int  # the highest term in which the client knew of a leader at the start
    check_at: float  # on trio's clock; if it is still unanswered then, it is late
    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)


class Watchdog:
    """Watches one client's attempts to write. Its task runs only while there are any."""

    def __init__(self, search: LeaderSearch) -> None:
        self._connections = search.connections
        self._search = search
        self._attempts: set[Attempt] = set()
        self._answered_at: dict[str, float] = {}  # when each manager last answered a write
        self._is_running = False

    def begin(self, manager: str, waiting_since: float) -> Attempt:
        """Watch a new attempt until `end`, and cancel its scope if it should be made again."""
        attempt = Attempt(manager, self._connections.term_seen, waiting_since + LATE_AFTER_S)
        if not self._is_running:
            self._connections.nursery.start_soon(self._run)
            self._is_running = True
        self._attempts.add(attempt)
        return attempt

    def record_answer(self, attempt: Attempt) -> None:
        self._answered_at[attempt.manager] = trio.current_time()

    def end(self, attempt: Attempt) -> None:
        self._attempts.discard(attempt)

    async def _run(self) -> None:
        """Check the late attempts, until no attempt is left."""
        while self._attempts:
            await trio.sleep_until(min([attempt.check_at for attempt in self._attempts]))
            late = [attempt for attempt in self._attempts if attempt.check_at <= trio.current_time()]
            if late:
                await self._check(late)
        self._is_running = False

    async def _check(self, late: list[Attempt]) -> None:
        next_check_at = trio.current_time() + POLL_INTERVAL_S
        survey = await self._search.ask_all()
        for attempt in late:
            attempt.check_at = next_check_at
            if self._connections.term_seen > attempt.term:
                attempt.scope.cancel()  # even a healthy manager may have forwarded it to the former leader
        async with open_unwrapping_nursery() as nursery:
            for manager in sorted({attempt.manager for attempt in late}):
                nursery.start_soon(self._cancel_if_cut_off, manager, survey)

    async def _cancel_if_cut_off(self, manager: str, survey: ManagerReports) -> None:
        if not await self._search.has_better_route(manager, survey):
            return
        if trio.current_time() < self._answered_at.get(manager, -math.inf) + LATE_AFTER_S:
            return  # it is only busy, and repeating its writes would add to the load
        self._connections.suspect(manager)
        for attempt in self._attempts:
            if attempt.manager == manager:
                attempt.scope.cancel()
