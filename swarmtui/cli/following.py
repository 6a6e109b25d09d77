"""Stops a streaming command as soon as its output pipe is closed.

A failed write would also reveal that, but `logs -f web | head -2` may have nothing to write for hours.
"""

from __future__ import annotations

import select
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import IO

import trio

POLL_INTERVAL_S = 0.1


@asynccontextmanager
async def cancel_when_closed(stream: IO[str]) -> AsyncIterator[None]:
    """Cancel the body when the reader of this pipe or terminal closes it, and raise BrokenPipeError in a group."""
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_raise_when_closed, stream)
        yield
        nursery.cancel_scope.cancel()


async def _raise_when_closed(stream: IO[str]) -> None:
    try:
        descriptor = stream.fileno()
    except OSError:  # an in-memory stream has no descriptor
        return
    poll = select.poll()
    poll.register(descriptor, select.POLLHUP)  # Linux always reports it, macOS only when asked
    while not any(events & (select.POLLERR | select.POLLHUP) for _, events in poll.poll(0)):  # noqa: ASYNC110  (the kernel sets no event)
        await trio.sleep(POLL_INTERVAL_S)
    raise BrokenPipeError
