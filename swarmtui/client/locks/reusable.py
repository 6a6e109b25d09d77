"""What `cluster.kv.lock` returns: an object that can be entered again once its block has ended.

Each entry makes a new block, and so gets a new `Fence`. The object holds only one block at a time, because it could not
tell which of several is ending. As a decorator it holds none: each call of the function makes its own.
Leaving it while it is not held does nothing, so that a `release()` may follow a failed `acquire()` or another release.
"""

import inspect
import threading
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from functools import wraps
from typing import Any

import trio

from swarmtui.client.locks.fence import Fence

IN_USE = "this lock object is already in use; to wait for the lock in another thread or task, call kv.lock there too"


class AsyncLock:
    """The lock in trio and asyncio."""

    def __init__(self, make_block: Callable[[], AbstractAsyncContextManager[Fence]]) -> None:
        self._make_block = make_block
        self._block: AbstractAsyncContextManager[Fence] | None = None
        self._is_held = False  # false while the block is still being entered, or already being left

    @trio.lowlevel.enable_ki_protection
    async def __aenter__(self) -> Fence:
        if self._block is not None:
            raise RuntimeError(IN_USE)
        self._block = self._make_block()
        try:
            fence = await self._block.__aenter__()
        except BaseException:
            self._block = None
            raise
        self._is_held = True
        return fence

    @trio.lowlevel.enable_ki_protection
    async def __aexit__(self, *error: Any) -> bool | None:
        if self._block is None or not self._is_held:
            return None
        self._is_held = False
        try:
            return await self._block.__aexit__(*error)
        finally:
            self._block = None

    def __call__[**P, T](self, function: Callable[P, Awaitable[T]]) -> Callable[P, Coroutine[Any, Any, T]]:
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
        self._is_held = False  # false while the block is still being entered, or already being left
        self._guard = threading.Lock()  # of two threads that enter at once, only one finds no block

    def __enter__(self) -> Fence:
        block = self._make_block()
        try:
            with self._guard:
                if self._block is not None:
                    raise RuntimeError(IN_USE)
                self._block = block
            fence = block.__enter__()
            self._is_held = True
            return fence
        except BaseException:
            if self._block is block:
                self._is_held = False
                self._block = None
            raise

    def __exit__(self, *error: Any) -> bool | None:
        with self._guard:
            if self._block is None or not self._is_held:
                return None
            self._is_held = False
        try:
            return self._block.__exit__(*error)
        finally:
            self._block = None

    def __call__[**P, T](self, function: Callable[P, T]) -> Callable[P, T]:
        if kind := _kind_with_later_body(function):
            problem = f"the lock would be released before the body of this {kind} runs"
            raise TypeError(f"{problem}; take the lock in the body instead")

        @wraps(function)
        def with_lock(*args: P.args, **kwargs: P.kwargs) -> T:
            with self._make_block():
                return function(*args, **kwargs)

        return with_lock


def _kind_with_later_body(function: object) -> str:
    """Name the kind of a function whose body runs only after the call has returned, or return "" for any other."""
    if inspect.iscoroutinefunction(function):
        return "async function"
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        return "generator"
    return ""
