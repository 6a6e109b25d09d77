"""Abandons a write to an unresponsive manager once another one leads, so that it can be retried.

One task watches all calls, and asks who leads only when an answer takes long.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod

import attrs
import trio

from swarmtui.client.requests.leader_finder import LeaderFinder
from swarmtui.client.routing.connections import Connections

SILENCE_S = 0.5  # an answer that takes longer is a reason to look who leads,
LOOK_S = 0.25  # and to look again


@attrs.define(eq=False)
class Attempt(ABC):
    """One call that is under way at a manager, since the highest term that was known was `term`."""

    term: int
    sent_at: float
    overdue_at: float = math.inf
    look_at: float = attrs.field(init=False)

    @property
    @abstractmethod
    def manager(self) -> str:
        """Its name; "" while nobody has been sent it."""

    @abstractmethod
    def give_up(self) -> None:
        """Another manager leads, or the answer is overdue."""


@attrs.define(eq=False)
class AwaitedAttempt(Attempt):
    """A task waits for its answer."""

    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)
    sent_to: str = ""

    @property
    def manager(self) -> str:
        return self.sent_to

    def goes_to(self, manager: str) -> None:
        self.sent_to, self.sent_at = manager, trio.current_time()

    def give_up(self) -> None:
        self.scope.cancel()


class Watchdog:
    """`attempts` are the calls that are under way; their senders take them out."""

    def __init__(self, cluster: Connections, finder: LeaderFinder) -> None:
        self._cluster = cluster
        self._finder = finder
        self.attempts: set[Attempt] = set()
        self._looking = False

    def watch(self, attempt: Attempt) -> None:
        attempt.look_at = attempt.sent_at + SILENCE_S
        self.attempts.add(attempt)
        if not self._looking:
            self._looking = True
            self._cluster.nursery.start_soon(self._run)

    async def _run(self) -> None:
        """While calls are under way: give those up that were sent before the leader of today was known, or through a manager
        that is silent while another one leads."""
        while self.attempts:
            await trio.sleep_until(min([attempt.look_at for attempt in self.attempts]))
            late = [attempt for attempt in self.attempts if attempt.look_at <= trio.current_time()]
            if late:
                await self._finder.look()
            for attempt in late:
                attempt.look_at = trio.current_time() + LOOK_S
                if self._cluster.term_seen > attempt.term or self._is_stranded(attempt):
                    self._cluster.suspect(attempt.manager)
                    attempt.give_up()
                elif attempt.look_at > attempt.overdue_at:
                    attempt.give_up()
        self._looking = False

    def _is_stranded(self, attempt: Attempt) -> bool:
        leader, manager = self._cluster.leader, attempt.manager
        return leader not in ("", manager) and manager != "" and self._cluster.heard_at(manager) < attempt.sent_at
