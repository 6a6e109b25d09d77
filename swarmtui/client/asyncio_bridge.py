"""`async with swarmtui.connect()` under asyncio. Cancelling a task cancels its call."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from typing import Any, cast

from swarmtui.client.cluster import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.client.proxy import END, BlockingProxy, BlockingStream
from swarmtui.client.trio_thread import TrioThread


class AsyncioConnection:
    """The context manager of a client under asyncio. The client itself runs in a `TrioThread`."""

    def __init__(self, connection: AbstractAsyncContextManager[Cluster]) -> None:
        self._thread = TrioThread(connection)

    async def __aenter__(self) -> Cluster:
        try:
            cluster = await asyncio.wrap_future(self._thread.opened)
            return cast(Cluster, BlockingProxy(cluster, _AsyncioBridge(self._thread)))
        except BaseException:
            await self.__aexit__()
            raise

    async def __aexit__(self, *_: object) -> None:
        self._thread.close()
        await asyncio.wrap_future(self._thread.ended)


class _AsyncioBridge:
    """The `proxy.Bridge` for asyncio: a call awaits its job in the trio thread."""

    def __init__(self, thread: TrioThread) -> None:
        self.thread = thread

    async def call(self, work: Callable[[], Awaitable[Any]]) -> Any:
        job = self.thread.start(work)
        try:
            return await asyncio.wrap_future(job.done)
        finally:
            job.cancel()

    async def iterate(self, stream: BlockingStream) -> AsyncIterator[Any]:
        try:
            while (item := await self.call(stream.next)) is not END:
                yield item
        finally:
            stream.close()

    @asynccontextmanager
    async def lock(self, context: AbstractAsyncContextManager[Any]) -> AsyncIterator[Any]:
        """Hold a lock in the trio thread, and cancel the body of the `async with` block if the lock is lost."""
        body = _CancellableBlock()
        hold = self.thread.hold(context, body.interrupt)
        try:
            with body:
                yield await asyncio.wrap_future(hold.entered)
        except BaseException:
            hold.release()
            with suppress(ClientError):  # the body's exception takes precedence
                await asyncio.wrap_future(hold.job.done)
            raise
        hold.release()
        await asyncio.wrap_future(hold.job.done)


class _CancellableBlock:
    """A block of the current task that another thread can cancel. As with `asyncio.timeout`, the task continues."""

    def __init__(self) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._task = task
        self._earlier_cancel_count = task.cancelling()
        self._is_running = False
        self._was_interrupted = False

    def interrupt(self) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._task.get_loop().call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        if self._is_running:
            self._was_interrupted = self._task.cancel()

    def __enter__(self) -> None:
        self._is_running = True

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        self._is_running = False
        # Swallow the cancellation only if no one else has cancelled the task as well.
        is_only_cancellation = self._was_interrupted and self._task.uncancel() <= self._earlier_cancel_count
        return is_only_cancellation and kind is asyncio.CancelledError
