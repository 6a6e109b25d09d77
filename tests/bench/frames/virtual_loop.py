"""Runs asyncio inside the virtual cluster's trio run, so that Textual shares its virtual time."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine

import trio

TICK_S = 0.01


class _Loop(asyncio.SelectorEventLoop):
    _has_work = False

    def call_soon(self, *arguments, **options) -> asyncio.Handle:
        self._has_work = True
        return super().call_soon(*arguments, **options)

    def run_until_idle(self) -> None:
        self._has_work = True
        while self._has_work:
            self._has_work = False
            self.stop()
            self.run_forever()  # a stopped loop makes one turn


async def run_asyncio(coroutine: Coroutine) -> None:
    """Run the coroutine to its end. Time passes only while asyncio is idle, as on an infinitely fast machine."""
    loop = _Loop()
    task = loop.create_task(coroutine)
    while not task.done():
        loop.run_until_idle()
        await trio.sleep(TICK_S)
    loop.close()
    task.result()


class NurseryHost:
    """Stands in for the console's `TrioHost`, because trio is already running."""

    def __init__(self, nursery: trio.Nursery, ended: Callable[[BaseException | None], None]) -> None:
        self._nursery = nursery

    def start(self, main: Callable[[], Awaitable[None]]) -> None:
        self._nursery.start_soon(main)

    async def call(self, function: Callable[[], Awaitable[object]]) -> object:
        future = asyncio.get_running_loop().create_future()
        self._nursery.start_soon(_resolve, future, function)
        return await future

    async def stop(self) -> None:
        """Do nothing: the nursery's owner cancels it."""


async def _resolve(future: asyncio.Future, function: Callable[[], Awaitable[object]]) -> None:
    try:
        result = await function()
    except Exception as error:
        if not future.done():
            future.set_exception(error)
    else:
        if not future.done():
            future.set_result(result)
