"""This process's standard input and terminal, as `attach` and `run` connect them to another program."""

import contextlib
import os
import signal
import termios
import tty
from collections.abc import Awaitable, Callable, Iterator

import trio

from swarmtui.util.window import window_size

SIGNALED = 128  # exit code after a signal: this plus the signal number
READ_BYTES = 64 * 1024
STANDARD_INPUT = 0


async def read_input() -> bytes:
    """Return the next bytes of standard input, or b"" at its end."""
    while True:
        # A file or /dev/null is always ready. epoll refuses to wait for it with EPERM, and kqueue with EINVAL.
        with contextlib.suppress(OSError):
            await trio.lowlevel.wait_readable(STANDARD_INPUT)
        try:
            return os.read(STANDARD_INPUT, READ_BYTES)
        except BlockingIOError:  # another reader of a non-blocking stream was faster
            continue
        except OSError:  # the terminal was closed
            return b""


async def watch_terminal_size(resize: Callable[[int, int], Awaitable[None]]) -> None:
    """Call `resize` with the terminal's rows and columns, now and whenever they change."""
    with trio.open_signal_receiver(signal.SIGWINCH) as changes:
        while True:
            columns, rows = window_size()
            await resize(rows, columns)
            await anext(changes)


@contextlib.contextmanager
def raw_terminal() -> Iterator[None]:
    """Deliver every key as input, including Ctrl-C."""
    with _restored_terminal():
        tty.setraw(STANDARD_INPUT, termios.TCSADRAIN)  # the default would discard what was typed ahead
        yield


@contextlib.contextmanager
def line_terminal(last_key: bytes) -> Iterator[None]:
    """Keep the terminal's line editing, but deliver the input at once when `last_key` is typed."""
    with _restored_terminal():
        mode = termios.tcgetattr(STANDARD_INPUT)
        mode[tty.IFLAG] &= ~termios.IXON  # flow control would swallow Ctrl-Q
        mode[tty.CC][termios.VEOL] = last_key
        termios.tcsetattr(STANDARD_INPUT, termios.TCSADRAIN, mode)
        yield


@contextlib.contextmanager
def _restored_terminal() -> Iterator[None]:
    old_mode = termios.tcgetattr(STANDARD_INPUT)
    try:
        yield
    finally:
        with contextlib.suppress(termios.error):  # the terminal was closed
            termios.tcsetattr(STANDARD_INPUT, termios.TCSADRAIN, old_mode)
