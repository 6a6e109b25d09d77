"""`with swarmtui.connect()`: each call blocks its thread. Ctrl-C cancels the call."""

import threading
from collections.abc import Awaitable, Callable, Generator, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import AbstractAsyncContextManager, contextmanager
from functools import partial
from typing import Any

from swarmtui.client.blocking import BlockingCluster
from swarmtui.client.locks.fence import Fence, holder_block, loss_error
from swarmtui.client.locks.reusable import BlockingLock
from swarmtui.client.proxy import END, BlockingStream
from swarmtui.client.trio_thread import TrioThread


class BlockingConnection:
    """The context manager of a blocking client.

    A notebook may enter it by hand and keep only the cluster. A generator-based context manager would then be
    garbage-collected and close the connection, so this is a class.
    """

    def __init__(self, connection: AbstractAsyncContextManager[Any]) -> None:
        self._thread = TrioThread(connection)

    def __enter__(self) -> BlockingCluster:
        try:
            return BlockingCluster(self._thread.opened.result(), _BlockingBridge(self._thread))
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_: object) -> None:
        self._thread.close()
        if self._thread.is_usable:
            self._thread.ended.result()


class _HeldLocks(threading.local):
    """The locks that one thread holds, keyed by the future that signals their loss."""

    def __init__(self) -> None:
        self.held: dict[Future[None], Fence] = {}


class _BlockingBridge:
    """The `proxy.Bridge` for plain threads: a call blocks until its job in the trio thread is done."""

    def __init__(self, thread: TrioThread) -> None:
        self.thread = thread
        self._locks = _HeldLocks()

    def check_locks(self) -> None:
        """Raise LockLost if this thread has lost a lock. A thread cannot be cancelled, so its next call says so."""
        for lost, fence in self._locks.held.items():
            if lost.done():
                raise loss_error(fence)

    def _wait_for_item(self, item: Future[Any]) -> None:
        """Wait until a stream's next item has arrived. Raises LockLost as soon as this thread loses a lock."""
        wait([item, *self._locks.held], return_when=FIRST_COMPLETED)
        self.check_locks()
        for fence in self._locks.held.values():
            if fence.left_s() <= 0:  # after a pause of the process, the item may arrive before the news of the loss
                raise loss_error(fence)

    def call(self, work: Callable[[], Awaitable[Any]]) -> Any:
        self.check_locks()
        return self.thread.run_and_wait(work)

    def iterate(self, stream: BlockingStream) -> Iterator[Any]:
        items = _BlockingGenerator(stream, self._wait_for_item)
        self.thread.run_and_wait(stream.wait_until_started)
        return items

    def lock(self, make_context: Callable[[], AbstractAsyncContextManager[Fence]]) -> BlockingLock:
        return BlockingLock(partial(self._hold, make_context))

    @contextmanager
    def _hold(self, make_context: Callable[[], AbstractAsyncContextManager[Fence]]) -> Iterator[Fence]:
        lost: Future[None] = Future()
        held_locks = self._locks.held
        hold = self.thread.hold(make_context(), lambda: lost.set_result(None))
        try:
            held_locks[lost] = hold.enter().result()
            with holder_block(held_locks[lost]):
                yield held_locks[lost]
        finally:
            held_locks.pop(lost, None)
            hold.release()
            error = hold.job.done.exception() if self.thread.is_usable else None
        if error is not None:
            raise error


class _BlockingGenerator(Generator[Any]):
    """A stream as a generator. Unlike an ordinary one, it outlasts Ctrl-C, and another thread can close it."""

    def __init__(self, stream: BlockingStream, wait_for_item: Callable[[Future[Any]], None]) -> None:
        self._stream = stream
        self._wait_for_item = wait_for_item
        self._one_reader = threading.Lock()

    def send(self, value: None) -> Any:
        with self._one_reader:
            if self._stream.is_closed:
                raise StopIteration
            self._wait_for_item(self._stream.request())
            item = self._stream.take()
        if item is END:
            raise StopIteration
        return item

    def throw(self, *error: Any) -> Any:
        """Close the stream and raise the error. `close` calls this."""
        self._stream.close()
        return super().throw(*error)

    def __del__(self) -> None:
        self._stream.close()
