"""Tracks managers that are unresponsive or cut off from the leader.

A suspect is tried last, so that one failed manager delays one request rather than every request. A background task
polls it until it recovers.
"""

from collections.abc import Awaitable, Callable

import trio

POLL_INTERVAL_S = 0.5  # the first delay between polls of a suspect
POLL_INTERVAL_MAX_S = 4.0  # the delay doubles up to this


class Suspects:
    """The names of the suspect managers. `has_recovered(name)` polls one of them."""

    def __init__(self, nursery: trio.Nursery, has_recovered: Callable[[str], Awaitable[bool]]) -> None:
        self._nursery = nursery
        self._has_recovered = has_recovered
        self._polls: dict[str, trio.CancelScope] = {}

    def __contains__(self, name: str) -> bool:
        return name in self._polls

    def add(self, name: str) -> None:
        """Add a manager and start polling it, unless it is a suspect already."""
        if name not in self._polls:
            self._polls[name] = trio.CancelScope()
            self._nursery.start_soon(self._poll, name, self._polls[name])

    def discard(self, name: str) -> None:
        if name in self._polls:
            self._polls.pop(name).cancel()

    async def _poll(self, name: str, scope: trio.CancelScope) -> None:
        """Poll a suspect until it no longer delays requests, then remove it."""
        pause_s = POLL_INTERVAL_S
        with scope:
            while not await self._has_recovered(name):
                await trio.sleep(pause_s)
                pause_s = min(POLL_INTERVAL_MAX_S, 2 * pause_s)
            self.discard(name)
