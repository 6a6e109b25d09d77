"""Runs one `async def` test against each style of the client: trio, asyncio and plain code.

`background` runs a function in another task or thread, and waits for it at the end of the block.
`interrupt` ends a read that has not returned after a moment, as a user of that style would.
"""

import asyncio
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
import trio

import swarmtui

MOMENT_S = 0.05


class Trio:
    connect = staticmethod(swarmtui.connect)
    run = staticmethod(trio.run)
    run_blocking = staticmethod(trio.to_thread.run_sync)
    sleep_forever = staticmethod(trio.sleep_forever)

    @asynccontextmanager
    async def background(self):
        async with trio.open_nursery() as nursery:
            yield nursery.start_soon

    async def interrupt(self, read):
        with pytest.raises(trio.TooSlowError), trio.fail_after(MOMENT_S):
            await read

    async def shielded(self, function):
        with trio.CancelScope(shield=True):
            await function()


class Asyncio:
    connect = staticmethod(swarmtui.connect)
    run_blocking = staticmethod(asyncio.to_thread)

    def run(self, main):
        asyncio.run(main())

    async def sleep_forever(self):
        await asyncio.Event().wait()

    @asynccontextmanager
    async def background(self):
        async with asyncio.TaskGroup() as group:
            yield lambda function: group.create_task(function())

    async def interrupt(self, read):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(read, MOMENT_S)

    async def shielded(self, function):
        await asyncio.shield(function())


class Plain:
    """Its coroutines block, and never suspend, so they need no event loop."""

    @asynccontextmanager
    async def connect(self, place):
        with swarmtui.connect(place) as cluster:
            yield SimpleNamespace(kv=_AwaitableKeys(cluster.kv))

    def run(self, main):
        with pytest.raises(StopIteration):
            main().send(None)

    async def run_blocking(self, function, *arguments):
        return function(*arguments)

    @asynccontextmanager
    async def background(self):
        futures = []
        with ThreadPoolExecutor() as pool:
            yield lambda function: futures.append(pool.submit(self.run, function))
        for future in futures:
            future.result()

    async def interrupt(self, read):
        ctrl_c = threading.Timer(MOMENT_S, signal.pthread_kill, (threading.get_ident(), signal.SIGINT))
        with pytest.raises(KeyboardInterrupt):  # noqa: PT012 - the signal may come at once
            ctrl_c.start()
            await read


class _AwaitableKeys:
    def __init__(self, keys):
        self._keys = keys

    def __getattr__(self, name):
        async def call(*arguments, **options):
            return getattr(self._keys, name)(*arguments, **options)

        return call

    def lock(self, name, **options):
        return _AwaitableLock(self._keys.lock(name, **options))

    def watch(self, prefix):
        return _AwaitableChanges(self._keys.watch(prefix))


class _AwaitableLock:
    def __init__(self, lock):
        self._lock = lock

    async def __aenter__(self):
        return self._lock.__enter__()

    async def __aexit__(self, *error):
        return self._lock.__exit__(*error)


class _AwaitableChanges:
    def __init__(self, changes):
        self._changes = changes

    async def __anext__(self):
        for change in self._changes:
            return change
        raise StopAsyncIteration

    async def athrow(self, error):
        self._changes.throw(error)

    async def aclose(self):
        self._changes.close()
