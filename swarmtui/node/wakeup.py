"""Two synchronization primitives: a coalescing wake-up signal and a one-shot promise."""

from __future__ import annotations

from typing import Generic, TypeVar

import trio

T = TypeVar("T")


class Wakeup:
    """A signal with one waiter. Any number of notifications before the next wait wake it once, which batches work."""

    def __init__(self) -> None:
        self._event = trio.Event()

    def ring(self) -> None:
        self._event.set()

    @property
    def rung(self) -> bool:
        return self._event.is_set()

    def clear(self) -> None:
        """Discard a pending notification."""
        if self._event.is_set():
            self._event = trio.Event()

    async def heard(self) -> None:
        """Wait for a notification, or return immediately if there was one since the last wait."""
        await self._event.wait()
        self._event = trio.Event()


class Promise(Generic[T]):
    """A value that is set once and can be awaited. Later attempts to set it are ignored."""

    __slots__ = ("_event", "_value")

    def __init__(self) -> None:
        self._event = trio.Event()
        self._value: list[T] = []

    def keep(self, value: T) -> None:
        if not self._value:
            self._value.append(value)
            self._event.set()

    @property
    def kept(self) -> bool:
        return bool(self._value)

    async def value(self) -> T:
        await self._event.wait()
        return self._value[0]
