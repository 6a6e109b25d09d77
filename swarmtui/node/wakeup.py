"""Two synchronization primitives: a coalescing wake-up signal and a one-shot promise."""

import trio


class Wakeup:
    """A signal with one waiter. Setting it repeatedly before the next wait wakes that waiter only once."""

    def __init__(self) -> None:
        self._event = trio.Event()

    def set(self) -> None:
        self._event.set()

    def is_set(self) -> bool:
        return self._event.is_set()

    def clear(self) -> None:
        if self._event.is_set():
            self._event = trio.Event()

    async def wait(self) -> None:
        """Wait until the signal is set, and clear it."""
        await self._event.wait()
        self._event = trio.Event()


class Promise[T]:
    """A value that is set once and can be awaited. Later attempts to set it are ignored."""

    __slots__ = ("_event", "_value")

    def __init__(self) -> None:
        self._event = trio.Event()
        self._value: list[T] = []  # empty until the value is set; a list, because None is a valid value

    def set(self, value: T) -> None:
        if not self._value:
            self._value.append(value)
            self._event.set()

    async def wait(self) -> T:
        await self._event.wait()
        return self._value[0]
