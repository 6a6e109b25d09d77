"""Polls the tasks repeatedly, and lets any number of callers share the next poll."""

import math
from collections.abc import Awaitable, Callable

import trio

RECENT_S = 1.0  # facts of this age need not be read again at any cost


class Poller:
    def __init__(self) -> None:
        self._requested = trio.Event()
        self._next_done = trio.Event()
        self.ended_at = -math.inf  # of the last poll
        self._reported_at = -math.inf
        self._needed: trio.Event | None = None  # the end of the poll that the current series of reports began with

    @property
    def is_recent(self) -> bool:
        return trio.current_time() < self.ended_at + RECENT_S

    @property
    def is_outdated(self) -> bool:
        """Whether a report has only the facts from before its reader began to ask."""
        return self._needed is not None and not self._needed.is_set()

    def request_for_report(self) -> trio.Event:
        """Like `request`. A series of reports is outdated only until its first poll ends, so that a wait ends too."""
        done = self.request()
        if trio.current_time() >= self._reported_at + RECENT_S:
            self._needed = done
        self._reported_at = trio.current_time()
        return done

    def request(self) -> trio.Event:
        """Ask for a poll that begins after this call. Return an event that is set when it has ended."""
        self._requested.set()
        return self._next_done

    async def run(self, poll: Callable[[bool], Awaitable[float]]) -> None:
        """Poll until cancelled. `poll` is told whether it was requested, and returns the seconds until the next one."""
        try:
            while True:
                is_requested = self._requested.is_set()
                done = self._next_done
                self._requested = trio.Event()
                self._next_done = trio.Event()
                try:
                    pause_s = await poll(is_requested)
                    self.ended_at = trio.current_time()
                finally:
                    done.set()
                with trio.move_on_after(pause_s):
                    await self._requested.wait()
        finally:
            self._next_done.set()
