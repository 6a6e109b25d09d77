"""`async with swarmtui.connect()` under asyncio. Cancelling a task cancels its call."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from typing import Any, cast

from swarmtui.client.cluster import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.client.locks.fence import Fence, holder_block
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

    def iterate(self, stream: BlockingStream) -> AsyncIterator[Any]:
        return _AsyncioGenerator(stream)

    @asynccontextmanager
    async def lock(self, context: AbstractAsyncContextManager[Any]) -> AsyncIterator[Any]:
        """Hold a lock in the trio thread, and cancel the body of the `async with` block if the lock is lost."""
        body = _CancellableBlock()
        hold = self.thread.hold(context, body.interrupt)
        try:
            with body:
                fence = await asyncio.wrap_future(hold.entered)
                with holder_block(fence, body.has_cancelled_caller):
                    yield fence
        except BaseException:
            hold.release()
            with suppress(ClientError):  # the body's exception takes precedence
                await asyncio.wrap_future(hold.job.done)
            raise
        hold.release()
        await asyncio.wrap_future(hold.job.done)


class _AsyncioGenerator(AsyncGenerator[Any, None]):
    """A stream as an async generator. Unlike an ordinary one, it outlasts a cancelled read."""

    def __init__(self, stream: BlockingStream) -> None:
        self._stream = stream
        self._one_reader = asyncio.Lock()
        self._arrived: asyncio.Event | None = None  # for the item that was requested and not yet taken

    async def asend(self, value: None) -> Any:
        async with self._one_reader:
            if self._stream.is_closed:
                raise StopAsyncIteration
            if self._arrived is None:
                self._arrived = _event_when_done(self._stream.request())
            await self._arrived.wait()
            self._arrived = None
            item = self._stream.take()
        if item is END:
            raise StopAsyncIteration
        return item

    async def athrow(self, *error: Any) -> Any:
        """Close the stream and raise the error. `aclose` calls this."""
        self._stream.close()
        return await super().athrow(*error)

    def __del__(self) -> None:
        self._stream.close()


def _event_when_done(future: Future[Any]) -> asyncio.Event:
    """Unlike `asyncio.wrap_future`, this can be waited for again after a cancellation."""
    loop = asyncio.get_running_loop()
    done = asyncio.Event()

    def notify(_: Future[Any]) -> None:
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(done.set)

    future.add_done_callback(notify)
    return done


class _CancellableBlock:
    """A block of the current task that another thread can cancel. As with `asyncio.timeout`, the task continues."""

    def __init__(self) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._task = task
        self._earlier_cancel_count = task.cancelling()
        self._is_running = False
        self._was_interrupted = False
        self._earlier_tasks: set[asyncio.Task[Any]] = set()  # those that existed when it was interrupted

    def interrupt(self) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._task.get_loop().call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        if self._is_running:
            self._was_interrupted = self._task.cancel()
            self._earlier_tasks = asyncio.all_tasks()

    def has_cancelled_caller(self, fence: Fence) -> bool:
        """Whether the interruption has reached the current task. A task that was started afterwards counts too."""
        if not self._was_interrupted:
            return False
        try:
            task = asyncio.current_task()
        except RuntimeError:  # a worker thread, which cannot be cancelled
            return False
        return task is not None and (task.cancelling() > 0 or task not in self._earlier_tasks)

    def __enter__(self) -> None:
        self._is_running = True

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        self._is_running = False
        # Swallow the cancellation only if no one else has cancelled the task as well.
        is_only_cancellation = self._was_interrupted and self._task.uncancel() <= self._earlier_cancel_count
        return is_only_cancellation and kind is asyncio.CancelledError
