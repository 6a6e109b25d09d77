"""An async generator that outlasts a cancelled read, such as a timeout on its next item.

A cancellation ends an ordinary generator for good. So this one is advanced by a task of the connection, and the reader
only waits for that task. It is advanced one batch at a time and on demand, so that a slow reader applies backpressure.

That task also closes the generator, because trio warns about one that is left to the garbage collector.
"""

from collections import deque
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from typing import Any

import trio

from swarmtui.client.errors import closed_error
from swarmtui.client.routing.connections import NodeConnections


class Stream[T](AsyncGenerator[T]):
    """Yields the items of `batches`. Dropping the last reference to it closes it."""

    def __init__(self, connections: NodeConnections, batches: AsyncGenerator[Sequence[T]]) -> None:
        self._fetcher = _Fetcher(connections, batches)
        self._token = connections.token

    def start(self) -> None:
        """Fetch the first batch now, and not at the first read."""
        self._fetcher.begin()

    async def wait_until_started(self) -> None:
        """Wait for the batch that `start` has asked for, if any."""
        await self._fetcher.idle.wait()

    @trio.lowlevel.enable_ki_protection
    async def asend(self, value: None) -> T:
        fetcher = self._fetcher
        if fetcher.items or fetcher.has_ended:
            await trio.lowlevel.checkpoint()  # before an item is taken, so that a cancellation loses none
        while not fetcher.items:
            if fetcher.has_ended:
                error = fetcher.error
                fetcher.error = None
                raise error or StopAsyncIteration
            fetcher.begin()
            await fetcher.idle.wait()
        return fetcher.items.popleft()

    async def athrow(self, *error: Any) -> T:
        """Close the stream and raise the error. `aclose` calls this."""
        await self._fetcher.close()
        return await super().athrow(*error)

    def __del__(self) -> None:
        with suppress(trio.RunFinishedError):
            self._token.run_sync_soon(self._fetcher.scope.cancel)


class _Fetcher[T]:
    """The part of a stream that its task uses. It does not refer to the stream, which can therefore be collected."""

    def __init__(self, connections: NodeConnections, batches: AsyncGenerator[Sequence[T]]) -> None:
        self.items: deque[T] = deque()
        self.has_ended = False
        self.error: Exception | None = None  # why it has ended, until the reader is told
        self.scope = trio.CancelScope()  # of the task
        self.idle = trio.Event()  # set while no fetch is in progress
        self.idle.set()
        self._connections = connections
        self._batches = batches
        self._wanted = trio.Event()  # set to ask the task for another batch
        self._has_task = False
        self._task_ended = trio.Event()

    def begin(self) -> None:
        """Begin to fetch the next batch, unless that is in progress."""
        if self._connections.is_closed:
            self._end(closed_error())
        elif self.idle.is_set():
            self.idle = trio.Event()
            self._wanted.set()
            if not self._has_task:
                self._has_task = True
                self._connections.nursery.start_soon(self._run)

    async def _run(self) -> None:
        try:
            with self.scope:
                await self._fetch_on_demand()
            self._end(None)
        except Exception as error:
            self._end(error)
        except trio.Cancelled:
            self._end(closed_error())
            raise
        finally:
            self.idle.set()
            self._task_ended.set()

    async def _fetch_on_demand(self) -> None:
        async with aclosing(self._batches):
            async for batch in self._batches:
                if self.has_ended:
                    return
                self.items.extend(batch)
                self._wanted = trio.Event()
                self.idle.set()
                await self._wanted.wait()

    def _end(self, error: Exception | None) -> None:
        if not self.has_ended:
            self.has_ended = True
            self.error = error

    async def close(self) -> None:
        self.has_ended = True
        self.error = None
        self.scope.cancel()
        self.items.clear()
        if self._has_task:
            with trio.CancelScope(shield=True):
                await self._task_ended.wait()


async def one_per_batch[T](items: AsyncGenerator[T]) -> AsyncGenerator[Sequence[T]]:
    async with aclosing(items):
        async for item in items:
            yield (item,)
