"""Passes requests for a health check to a task's own check loop, so that two probes never overlap."""

import math
import time
from collections.abc import Iterator
from contextlib import contextmanager

import attrs
import trio

NOT_CHECKED = "it is not running"


@attrs.define
class ProbeResult:
    """What one probe has found, for all who asked before it began. `failure` is "" if it has passed."""

    failure: str = NOT_CHECKED
    began_at: float = -math.inf  # in real time, since a node's own clock may be slowed down
    is_final: trio.Event = attrs.Factory(trio.Event)


class CheckRequests:
    """The requests for one task. Each gets an answer, also if the task ends first."""

    def __init__(self) -> None:
        self._is_open = False
        self._is_requested = trio.Event()
        self._latest_result = ProbeResult()
        self._next_result = ProbeResult()

    async def ask(self, max_age_s: float) -> str:
        """Return "" if a probe passes that began at most `max_age_s` ago, or else the failure of a new one."""
        latest = self._latest_result
        if self._is_open and time.monotonic() - latest.began_at < max_age_s:
            await latest.is_final.wait()
            if not latest.failure:
                return ""
        if not self._is_open:
            return NOT_CHECKED
        result = self._next_result
        self._is_requested.set()
        await result.is_final.wait()
        return result.failure

    @contextmanager
    def accepting(self) -> Iterator[None]:
        """Accept requests while the check loop runs."""
        self._is_open = True
        try:
            yield
        finally:
            self._is_open = False
            self._next_result.is_final.set()

    async def wait_for_request(self) -> None:
        await self._is_requested.wait()

    @contextmanager
    def answering(self) -> Iterator[ProbeResult]:
        """Answer the requests so far with the result that the block fills in. Later ones wait for the next probe."""
        result = self._next_result
        result.began_at = time.monotonic()
        self._latest_result = result
        self._next_result = ProbeResult()
        self._is_requested = trio.Event()
        try:
            yield result
        finally:
            result.is_final.set()
