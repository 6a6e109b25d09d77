"""Exposes a `Cluster` that runs in a `TrioThread` to other threads, passing each call to a `Bridge`.

What a method returns determines how it is bridged, so a new client method needs no change here. A method that is not
`async def` is therefore called once just to see its result. If that is a coroutine or a lock, it is discarded and the
method is called again, so such a method must have no side effects of its own.
"""

import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, Protocol

import trio

from swarmtui.client.locks.fence import guarding_fences, run_guarded_by
from swarmtui.client.requests.starting_watches import START_WAIT_S
from swarmtui.client.streams import Stream
from swarmtui.client.trio_thread import TrioJob, TrioThread

PARTS = ("kv", "services", "nodes", "tasks", "secrets", "configs", "host")  # attributes that are proxied too
END = sentinel("END")  # marks the end of a stream


class Bridge(Protocol):
    """Waits for the client's thread, either by blocking or in asyncio."""

    thread: TrioThread

    def call(self, work: Callable[[], Awaitable[Any]]) -> Any: ...
    def iterate(self, stream: BlockingStream) -> Any: ...
    def lock(self, make_context: Callable[[], AbstractAsyncContextManager[Any]]) -> Any: ...


class BlockingStream:
    """An async generator of the client, advanced by one job per item so that a slow reader applies backpressure.

    A job goes on when its reader is interrupted, and the next read gets its item. Only one reader may use it at a time.
    """

    def __init__(self, thread: TrioThread, items: AsyncGenerator[Any]) -> None:
        self.is_closed = False
        self._thread = thread
        self._items = items
        self._lock = trio.Lock()
        self._reading = trio.CancelScope()
        self._next_read: TrioJob | None = None

    async def wait_until_started(self) -> None:
        """Give a watch a moment to start, so that it includes what other clients write afterwards."""
        if isinstance(self._items, Stream):
            with trio.move_on_after(START_WAIT_S):
                await self._items.wait_until_started()

    def request(self) -> Future[Any]:
        """Ask for the next item, unless an interrupted read has done so. Call `take` once the future is done."""
        if self._next_read is None:
            self._next_read = self._thread.new_job(self._read)
        return self._next_read.start()

    def take(self) -> Any:
        """Return the requested item or END, or raise the error that has ended the stream."""
        next_item = self.request()
        self._next_read = None
        if self.is_closed:
            return END
        self.is_closed = next_item.exception() is not None or next_item.result() is END
        return next_item.result()

    async def _read(self) -> Any:
        async with self._lock:
            with trio.CancelScope() as self._reading:
                if not self.is_closed:
                    return await anext(self._items, END)
        return END

    def close(self) -> None:
        """End the stream and any read, from any thread. It does not wait, because the garbage collector calls it."""
        if not self.is_closed:
            self.is_closed = True
            self._thread.start_soon(self._close)

    async def _close(self) -> None:
        self._reading.cancel()
        async with self._lock:
            await self._items.aclose()


class BlockingProxy:
    """Stands in for `target` outside its thread. Methods are called through the bridge."""

    def __init__(self, target: object, bridge: Bridge) -> None:
        self._target = target
        self._bridge = bridge

    def __dir__(self) -> list[str]:
        return [name for name in dir(self._target) if not name.startswith("_")]

    def __repr__(self) -> str:
        return f"<swarmtui {type(self._target).__name__}>"

    def _find(self, name: str) -> Any:
        """Return an attribute of the target, wrapped if necessary. A wrapper is stored, so that it is made once."""
        if name.startswith("_"):
            raise AttributeError(name)
        if name == "manifest":  # it may be read from disk again, which needs trio's clock
            return self._bridge.thread.run_and_wait(partial(self._read, name))
        attribute = getattr(self._target, name)
        bridged: object
        if inspect.ismethod(attribute):
            bridged = _bridge_method(attribute, self._bridge)
        elif name in PARTS:
            bridged = BlockingProxy(attribute, self._bridge)
        else:
            return attribute
        setattr(self, name, bridged)
        return bridged

    async def _read(self, name: str) -> Any:
        return getattr(self._target, name)

    if not TYPE_CHECKING:  # hidden from type checkers, which would otherwise accept any attribute
        __getattr__ = _find


def _bridge_method(method: Callable[..., Any], bridge: Bridge) -> Callable[..., Any]:
    """Wrap a method of the client so that it can be called from outside the trio thread."""
    is_coroutine = inspect.iscoroutinefunction(method)

    @wraps(method)
    def call_through_bridge(*args: Any, **kwargs: Any) -> Any:
        work = partial(method, *args, **kwargs)
        if is_coroutine:
            return bridge.call(partial(run_guarded_by, guarding_fences(), work))

        async def call_plain_method() -> Any:
            result = work()
            if inspect.iscoroutine(result):
                result.close()  # It has not begun. The bridge makes another, so that none is left unawaited.
            return result

        result = bridge.thread.run_and_wait(call_plain_method)
        if inspect.iscoroutine(result):
            return bridge.call(work)
        if isinstance(result, AsyncGenerator):
            return bridge.iterate(BlockingStream(bridge.thread, result))
        if isinstance(result, AbstractAsyncContextManager):
            return bridge.lock(work)  # it needs a new context for each block
        return result

    return call_through_bridge
