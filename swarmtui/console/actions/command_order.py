"""Starts commands in the order in which they were given.

Each command waits for the one before it, but not for long: a write may be waiting for the `heal` that follows it.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

ORDER_WAIT_S = 1.0  # how long a running command delays the next one


class CommandOrder:
    """A queue of commands. Each has an event, which is set once the next command may start."""

    def __init__(self) -> None:
        self._last = asyncio.Event()
        self._last.set()
        self._current = self._last

    @property
    def is_busy(self) -> bool:
        """Whether a new command would have to wait."""
        return not self._last.is_set()

    @asynccontextmanager
    async def turn(self) -> AsyncIterator[None]:
        """Wait for the earlier commands, and make later ones wait until the block ends."""
        previous = self._last
        own = asyncio.Event()
        self._last = own
        try:
            await previous.wait()
            self._current = own
            yield
        finally:
            own.set()

    def limit_turn(self) -> None:
        """Let the next command start after ORDER_WAIT_S, even if the current one has not ended."""
        asyncio.get_running_loop().call_later(ORDER_WAIT_S, self._current.set)
