"""Runs the client in its own trio thread, for programs that do not use trio. Each call is a job with a future."""

import os
import sys
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, InvalidStateError
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any

import trio

from swarmtui.client.errors import closed_error
from swarmtui.util.exception_groups import open_unwrapping_nursery


def _uncancellable_future() -> Future[Any]:
    """Return a future that cannot be cancelled, so that setting its result always succeeds."""
    future: Future[Any] = Future()
    future.set_running_or_notify_cancel()
    return future


class TrioThread:
    """A trio thread that keeps `resource` open until `close` is called.

    The future `opened` gets the resource or the error from opening it. `ended` completes when the thread is done.
    """

    def __init__(self, resource: AbstractAsyncContextManager[Any]) -> None:
        self.opened = _uncancellable_future()
        self.ended = _uncancellable_future()
        self._pid = os.getpid()
        self._token: Future[trio.lowlevel.TrioToken] = _uncancellable_future()
        self._opening = trio.CancelScope()  # cancelled to close while the resource is still being opened
        self._running = trio.CancelScope()  # cancelled to close once it is open
        self._nursery: trio.Nursery | None = None
        self._releases: set[trio.Event] = set()  # one per active `HeldContext`
        self._thread = threading.Thread(target=self._run, args=(resource,), name="swarmtui", daemon=True)
        self._thread.start()

    @property
    def is_usable(self) -> bool:
        """Whether the thread can be waited for. It cannot in a forked child, or while the interpreter exits."""
        return os.getpid() == self._pid and not sys.is_finalizing()

    def new_job(self, work: Callable[[], Awaitable[Any]]) -> TrioJob:
        """Return a job that runs `work` in the trio thread once it is started. Raises RuntimeError."""
        if os.getpid() != self._pid:
            raise RuntimeError("a connection cannot be used after a fork; connect again in the new process")
        if threading.current_thread() is self._thread:
            raise RuntimeError("a callback cannot call the client")
        return TrioJob(self, work)

    def run_and_wait(self, work: Callable[[], Awaitable[Any]]) -> Any:
        """Run `work` in the trio thread, and block until it returns. Ctrl-C cancels it. Raises RuntimeError."""
        job = self.new_job(work)
        try:
            return job.start().result()
        finally:
            job.cancel()

    def start_soon(self, work: Callable[[], Awaitable[Any]]) -> None:
        """Run `work` in the trio thread. This is allowed everywhere, because the caller cannot wait for it."""
        TrioJob(self, work).start()

    def hold(self, context: AbstractAsyncContextManager[Any], on_lost: Callable[[], object]) -> HeldContext:
        return HeldContext(self, context, on_lost, self._releases)

    def close(self) -> None:
        """Cancel all jobs and release all holds, or cancel the opening of the resource."""

        def cancel() -> None:
            scope = self._running if self.opened.done() else self._opening
            scope.cancel()

        self.run_soon(cancel)

    def run_soon(self, function: Callable[[], object]) -> bool:
        """Schedule a function in the trio thread. Return False if the thread has ended."""
        with suppress(trio.RunFinishedError):
            if self.is_usable:
                self._token.result().run_sync_soon(function)
                return True
        return False

    def spawn(self, job: TrioJob) -> None:
        """Give a job its task. Only the trio thread may call this."""
        if self._nursery is None:
            job.fail_as_closed()
        else:
            self._nursery.start_soon(job.run)

    def _run(self, resource: AbstractAsyncContextManager[Any]) -> None:
        try:
            trio.run(self._serve, resource)
        except BaseException as error:
            if not self._token.done():
                self._token.set_exception(trio.RunFinishedError())
            pending = self.ended if self.opened.done() else self.opened
            pending.set_exception(error)
        if not self.opened.done():
            self.opened.set_exception(closed_error())
        if not self.ended.done():
            self.ended.set_result(None)

    async def _serve(self, resource: AbstractAsyncContextManager[Any]) -> None:
        self._token.set_result(trio.lowlevel.current_trio_token())
        with self._opening:
            await self._keep_open(resource)

    async def _keep_open(self, resource: AbstractAsyncContextManager[Any]) -> None:
        async with resource as value, open_unwrapping_nursery() as nursery:
            self._nursery = nursery
            self.opened.set_result(value)
            try:
                with self._running:
                    await trio.sleep_forever()
            finally:
                self._nursery = None
                nursery.cancel_scope.cancel()
                for release in self._releases:
                    release.set()


class TrioJob:
    """One call in the trio thread. The future `done` gets its result or exception.

    Ctrl-C can interrupt `start` before or after the trio thread has got the job. So a caller first stores the job and
    then starts it, and in either case it can cancel the job or start it again.
    """

    def __init__(self, thread: TrioThread, work: Callable[[], Awaitable[Any]]) -> None:
        self.done = _uncancellable_future()
        self._thread = thread
        self._work = work
        self._scope = trio.CancelScope()
        self._is_spawned = False

    def start(self) -> Future[Any]:
        """Start the job unless it has started, and return `done`."""
        if not self._is_spawned and not self._thread.run_soon(self._spawn_once):
            self.fail_as_closed()
        return self.done

    def cancel(self) -> None:
        if not self.done.done():
            self._thread.run_soon(self._scope.cancel)
            self.start()  # only a job that has started completes `done`

    def fail_as_closed(self) -> None:
        with suppress(InvalidStateError):  # both threads can find that the connection is closed
            self.done.set_exception(closed_error())

    def _spawn_once(self) -> None:
        if not self._is_spawned:
            self._is_spawned = True
            self._thread.spawn(self)

    async def run(self) -> None:
        try:
            with self._scope:
                await trio.lowlevel.checkpoint_if_cancelled()
                self.done.set_result(await self._work())
        except Exception as error:
            self.done.set_exception(error)
        finally:
            if not self.done.done():
                self.fail_as_closed()


class HeldContext:
    """An `async with` in the trio thread whose body runs in another thread, from `entered` until `release`.

    If the context cancels its body, as a lost lock does, `on_lost` is called. The context still stays open until
    `release`, because a lock must not pass to another holder while the body is running.
    """

    def __init__(
        self,
        thread: TrioThread,
        context: AbstractAsyncContextManager[Any],
        on_lost: Callable[[], object],
        releases: set[trio.Event],
    ) -> None:
        self.entered = _uncancellable_future()
        self._thread = thread
        self._context = context
        self._on_lost = on_lost
        self._releases = releases
        self._released = trio.Event()
        self.job = thread.new_job(self._run)
        self.job.done.add_done_callback(self._fail_if_not_entered)

    def enter(self) -> Future[Any]:
        """Begin to enter the context, and return `entered`. Call `release` even if this is interrupted."""
        self.job.start()
        return self.entered

    def release(self) -> None:
        """Exit the context, or stop waiting to enter it."""
        if not self.entered.done():
            self.job.cancel()
        self._thread.run_soon(self._released.set)

    def _fail_if_not_entered(self, done: Future[Any]) -> None:
        if not self.entered.done():
            self.entered.set_exception(done.exception() or closed_error())

    async def _run(self) -> None:
        self._releases.add(self._released)
        try:
            async with self._context as value:
                self.entered.set_result(value)
                try:
                    await self._released.wait()
                except trio.Cancelled:
                    self._on_lost()
                    with trio.CancelScope(shield=True):
                        await self._released.wait()
                    raise
        finally:
            self._releases.discard(self._released)
