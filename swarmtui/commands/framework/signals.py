"""Handles signals for the commands that run or relay a program. A signal that the caller ignores stays ignored."""

import signal
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

import trio

from swarmtui.commands.framework.errors import FailedWith
from swarmtui.commands.interactive.local_terminal import SIGNALED
from swarmtui.util.exception_groups import open_unwrapping_nursery

INTERRUPTING_SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT, signal.SIGQUIT)


class InterruptedExit(int):
    """The exit code of a program to which we forwarded an interrupting signal. The number alone cannot tell that."""

    @classmethod
    def of(cls, code: int, signal_number: int) -> InterruptedExit:
        """Count 0 as 128 + the signal, because the program's work is not done."""
        return cls(code or SIGNALED + signal_number)


class SignalReceived(FailedWith):
    def __init__(self, number: int) -> None:
        super().__init__("", SIGNALED + number)
        self.number = number


@contextmanager
def receive_unless_ignored(*numbers: signal.Signals) -> Iterator[AsyncIterator[int]]:
    """Like `trio.open_signal_receiver`, but without the signals that are ignored, as under `nohup` or `trap ""`."""
    handled = [number for number in numbers if signal.getsignal(number) is not signal.SIG_IGN]
    if not handled:
        _, nothing = trio.open_memory_channel[int](0)
        yield nothing
        return
    with trio.open_signal_receiver(*handled) as signals:
        yield signals


@asynccontextmanager
async def raising_on_signal() -> AsyncIterator[None]:
    """Turn SIGTERM, SIGHUP and SIGQUIT into an exception, except while the block forwards them to a program."""

    async def raise_on_signal() -> None:
        raise SignalReceived(await anext(signals))

    with receive_unless_ignored(signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT) as signals:
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(raise_on_signal)
            yield
            nursery.cancel_scope.cancel()


@asynccontextmanager
async def cleaning_up_on_signal() -> AsyncIterator[None]:
    """Like `raising_on_signal`, but once the block has cleaned up, the signal ends the process as it would have."""
    try:
        async with raising_on_signal():
            yield
    except SignalReceived as received:
        signal.raise_signal(received.number)
        raise
