"""`with swarmtui.connect()`: each call blocks its thread. Ctrl-C cancels the call."""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager, contextmanager
from typing import Any

from swarmtui.client.blocking import BlockingCluster
from swarmtui.client.locks import Fence, LockLost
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
    """The locks that one thread holds, keyed by the event that signals their loss."""

    def __init__(self) -> None:
        self.held: dict[threading.Event, Fence] = {}


class _BlockingBridge:
    """The `proxy.Bridge` for plain threads: a call blocks until its job in the trio thread is done."""

    def __init__(self, thread: TrioThread) -> None:
        self.thread = thread
        self._locks = _HeldLocks()

    def call(self, work: Callable[[], Awaitable[Any]]) -> Any:
        for lost, fence in self._locks.held.items():
            if lost.is_set():  # a thread cannot be cancelled, so report the lost lock on its next call
                raise LockLost(fence.name, "its lease was revoked or could not be renewed")
        job = self.thread.start(work)
        try:
            return job.done.result()
        finally:
            job.cancel()

    def iterate(self, stream: BlockingStream) -> Iterator[Any]:
        try:
            while (item := self.call(stream.next)) is not END:
                yield item
        finally:
            stream.close()

    @contextmanager
    def lock(self, context: AbstractAsyncContextManager[Fence]) -> Iterator[Fence]:
        lost = threading.Event()
        held_locks = self._locks.held
        hold = self.thread.hold(context, lost.set)
        try:
            held_locks[lost] = hold.entered.result()
            yield held_locks[lost]
        finally:
            held_locks.pop(lost, None)
            hold.release()
            error = hold.job.done.exception() if self.thread.is_usable else None
        if error is not None:
            raise error
