"""Runs trio in guest mode on Textual's asyncio loop.

Textual uses asyncio and the client uses trio. In guest mode both run in one thread, so no locking is needed:
- trio calls into Textual synchronously (`sink(observation)`) and never awaits anything of asyncio;
- Textual calls `call(function)`, which runs the function in a new trio task and awaits its result in a future.

A thread can have only one guest run at a time. trio must leave the signal wakeup descriptor to asyncio, or their signal
handlers conflict. The run must end before the loop closes, so `stop` cancels it and waits.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import trio
from outcome import Error, Outcome

STOP_SECONDS = 2.0
QUEUED_CALLS_MAX = 100  # calls that are queued but not started

Main = Callable[[], Awaitable[None]]


class TrioStopped(Exception):
    """The trio run has not started or has ended, so it cannot accept calls."""


class TrioHost:
    """Runs one trio main function on the running asyncio loop.

    `ended` is called once when the run is over, with its exception or with None after `stop`.
    """

    def __init__(self, ended: Callable[[BaseException | None], None]) -> None:
        self._on_exit = ended
        self._scope: trio.CancelScope | None = None
        self._done: asyncio.Future[None] | None = None
        self._pending: set[asyncio.Future[Any]] = set()  # the futures of unfinished calls
        self._send: trio.MemorySendChannel[tuple[Callable[[], Awaitable[Any]], asyncio.Future[Any]]] | None = None

    def start(self, main: Main) -> None:
        """Start running `main` in trio. The asyncio loop must already be running."""
        loop = asyncio.get_running_loop()
        self._done = loop.create_future()
        self._scope = trio.CancelScope()
        self._send, calls = trio.open_memory_channel[tuple[Callable[[], Awaitable[Any]], "asyncio.Future[Any]"]](
            QUEUED_CALLS_MAX
        )

        async def guarded() -> None:
            assert self._scope is not None
            with self._scope:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._serve_calls, calls, nursery)
                    await main()
                    nursery.cancel_scope.cancel()

        trio.lowlevel.start_guest_run(
            guarded,
            run_sync_soon_threadsafe=loop.call_soon_threadsafe,
            run_sync_soon_not_threadsafe=loop.call_soon,
            done_callback=self._on_trio_exit,
            host_uses_signal_set_wakeup_fd=True,
        )

    def _on_trio_exit(self, outcome: Outcome[None]) -> None:
        self._send = None
        for future in tuple(self._pending):  # including calls that are still in the channel
            if not future.done():
                future.set_exception(TrioStopped("the connection to the cluster was closed"))
        assert self._done is not None
        if not self._done.done():
            self._done.set_result(None)
        self._on_exit(outcome.error if isinstance(outcome, Error) else None)

    async def _serve_calls(
        self,
        calls: trio.MemoryReceiveChannel[tuple[Callable[[], Awaitable[Any]], asyncio.Future[Any]]],
        nursery: trio.Nursery,
    ) -> None:
        async with calls:
            async for function, future in calls:
                nursery.start_soon(self._run_call, function, future)

    @staticmethod
    async def _run_call(function: Callable[[], Awaitable[Any]], future: asyncio.Future[Any]) -> None:
        try:
            value = await function()
        except Exception as error:  # pass the error to the caller, so that it cancels no other task
            if not future.done():
                future.set_exception(error)
        except BaseException:  # cancelled by `stop`
            if not future.done():
                future.set_exception(TrioStopped("the console is exiting"))
            raise
        else:
            if not future.done():
                future.set_result(value)

    async def call[T](self, function: Callable[[], Awaitable[T]]) -> T:
        """Run an async function in trio and await its result or exception in asyncio."""
        if self._send is None:
            raise TrioStopped("not connected to the cluster")
        future: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._pending.add(future)
        future.add_done_callback(self._pending.discard)
        try:
            self._send.send_nowait((function, future))
        except (trio.WouldBlock, trio.BrokenResourceError, trio.ClosedResourceError) as error:
            future.cancel()
            raise TrioStopped("the connection to the cluster is not accepting requests") from error
        return await future

    async def stop(self) -> None:
        """Cancel the trio run and wait for it to end, for at most STOP_SECONDS."""
        if self._done is None or self._scope is None:
            return
        self._scope.cancel()
        try:
            await asyncio.wait_for(asyncio.shield(self._done), STOP_SECONDS)
        except TimeoutError:
            return  # a shielded task is stuck, which must not block the process's exit
