"""`async with swarmtui.connect()` under asyncio. Cancelling a task cancels its call."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import Any, cast

from swarmtui.client.cluster import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.client.locks.asyncio_block import CancellableBlock
from swarmtui.client.locks.fence import Fence, guarding_fences, holder_block, loss_error
from swarmtui.client.locks.reusable import AsyncLock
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
        self._blocks: dict[Fence, CancellableBlock] = {}

    def check_locks(self) -> None:
        """Raise LockLost if the running code goes on after the cancellation for a lost lock."""
        for fence in guarding_fences():
            block = self._blocks.get(fence)
            if block is not None and block.has_reached_caller():
                raise loss_error(fence)

    @contextmanager
    def _registered(self, fence: Fence, block: CancellableBlock) -> Iterator[None]:
        self._blocks[fence] = block
        try:
            yield
        finally:
            del self._blocks[fence]

    async def call(self, work: Callable[[], Awaitable[Any]]) -> Any:
        self.check_locks()
        job = self.thread.new_job(work)
        try:
            return await asyncio.wrap_future(job.start())
        finally:
            job.cancel()

    def iterate(self, stream: BlockingStream) -> AsyncIterator[Any]:
        return _AsyncioGenerator(stream, self.check_locks)

    def lock(self, make_context: Callable[[], AbstractAsyncContextManager[Fence]]) -> AsyncLock:
        return AsyncLock(partial(self._hold, make_context))

    @asynccontextmanager
    async def _hold(self, make_context: Callable[[], AbstractAsyncContextManager[Fence]]) -> AsyncIterator[Any]:
        """Hold a lock in the trio thread, and cancel the body of the `async with` block if the lock is lost."""
        self.check_locks()
        body = CancellableBlock()
        hold = self.thread.hold(make_context(), body.interrupt)
        try:
            with body:
                fence = await asyncio.wrap_future(hold.enter())
                with holder_block(fence, body.is_cleaning_up), self._registered(fence, body):
                    yield fence
        except BaseException:
            hold.release()
            with suppress(ClientError):  # the body's exception takes precedence
                await asyncio.wrap_future(hold.job.done)
            raise
        hold.release()
        await asyncio.wrap_future(hold.job.done)


class _AsyncioGenerator(AsyncGenerator[Any]):
    """A stream as an async generator. Unlike an ordinary one, it outlasts a cancelled read."""

    def __init__(self, stream: BlockingStream, check_locks: Callable[[], None]) -> None:
        self._check_locks = check_locks
        self._stream = stream
        self._one_reader = asyncio.Lock()
        self._arrived: asyncio.Event | None = None  # for the item that was requested and not yet taken

    async def asend(self, value: None) -> Any:
        async with self._one_reader:
            if self._stream.is_closed:
                raise StopAsyncIteration
            self._check_locks()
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
