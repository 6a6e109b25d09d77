"""Collects the requests that concurrent tasks make into batches, so that a thousand requests cost a few calls."""

from collections.abc import Awaitable, Callable

import trio


class Coalescer[T]:
    """Runs `send` on each batch, in a new task of `nursery`.

    A batch stays open until its task starts. trio first runs every task that is already runnable, so their requests
    join the batch, and no request waits for a timer or for another batch.
    """

    def __init__(self, nursery: trio.Nursery, send: Callable[[list[T]], Awaitable[None]], size_max: int) -> None:
        self._nursery = nursery
        self._send = send
        self._size_max = size_max
        self._open_batch: list[T] | None = None

    def add(self, request: T) -> None:
        if self._open_batch is None or len(self._open_batch) >= self._size_max:
            batch: list[T] = []
            self._nursery.start_soon(self._close_and_send, batch)
            self._open_batch = batch
        self._open_batch.append(request)

    @trio.lowlevel.enable_ki_protection
    async def _close_and_send(self, batch: list[T]) -> None:
        if self._open_batch is batch:
            self._open_batch = None
        await self._send(batch)
