"""What `cluster.kv.lock` returns: an object that can be entered again once its block has ended.

Each entry makes a new block, and so gets a new `Fence`. The object holds only one block at a time, because it could not
tell which of several is ending. As a decorator it holds none: each call of the function makes its own.
"""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from functools import wraps
from typing import Any, ParamSpec, TypeVar

import trio

from swarmtui.client.locks.fence import Fence

P = ParamSpec("P")
T = TypeVar("T")

IN_USE = "this lock object is already in use; to wait for the lock in another thread or task, call kv.lock there too"


class AsyncLock:
    """The lock in trio and asyncio."""

    def __init__(self, make_block: Callable[[], AbstractAsyncContextManager[Fence]]) -> None:
        self._make_block = make_block
        self._block: AbstractAsyncContextManager[Fence] | None = None

    @trio.lowlevel.enable_ki_protection
    async def __aenter__(self) -> Fence:
        if self._block is not None:
            raise RuntimeError(IN_USE)
        self._block = self._make_block()
        try:
            return await self._block.__aenter__()
        except BaseException:
            self._block = None
            raise

    @trio.lowlevel.enable_ki_protection
    async def __aexit__(self, *error: Any) -> bool | None:
        assert self._block is not None
        try:
            return await self._block.__aexit__(*error)
        finally:
            self._block = None

    def __call__(self, function: Callable[P, Awaitable[T]]) -> Callable[P, Awaitable[T]]:
        @wraps(function)
        async def with_lock(*args: P.args, **kwargs: P.kwargs) -> T:
            async with self._make_block():
                return await function(*args, **kwargs)

        return with_lock


class BlockingLock:
    """The lock in plain code. One thread may enter it, and another end the block."""

    def __init__(self, make_block: Callable[[], AbstractContextManager[Fence]]) -> None:
        self._make_block = make_block
        self._block: AbstractContextManager[Fence] | None = None
        self._guard = threading.Lock()  # of two threads that enter at once, only one finds no block

    def __enter__(self) -> Fence:
        block = self._make_block()
        try:
            with self._guard:
                if self._block is not None:
                    raise RuntimeError(IN_USE)
                self._block = block
            return block.__enter__()
        except BaseException:
            if self._block is block:
                self._block = None
            raise

    def __exit__(self, *error: Any) -> bool | None:
        assert self._block is not None
        try:
            return self._block.__exit__(*error)
        finally:
            self._block = None

    def __call__(self, function: Callable[P, T]) -> Callable[P, T]:
        @wraps(function)
        def with_lock(*args: P.args, **kwargs: P.kwargs) -> T:
            with self._make_block():
                return function(*args, **kwargs)

        return with_lock
