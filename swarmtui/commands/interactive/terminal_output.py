"""Writes to this process's terminal. The console's first frame imports this, so it must not import trio."""

import contextlib
import os
import select
from collections.abc import Iterator

from swarmtui.commands.interactive.screen_modes import ScreenModes
from swarmtui.util.window import STANDARD_OUTPUT


def write_all(descriptor: int, data: bytes) -> None:
    """Block until all data is written. Raises OSError."""
    while data:
        try:
            data = data[os.write(descriptor, data) :]
        except BlockingIOError:  # another program has made the stream non-blocking
            select.select([], [descriptor], [])


def write_if_terminal(sequences: bytes) -> None:
    if os.isatty(STANDARD_OUTPUT) and os.environ.get("TERM") != "dumb":
        with contextlib.suppress(OSError):  # the terminal was closed
            write_all(STANDARD_OUTPUT, sequences)


@contextlib.contextmanager
def restored_screen() -> Iterator[ScreenModes]:
    """At the end, undo the modes of the output that the block has passed to `observe`."""
    modes = ScreenModes()
    try:
        yield modes
    finally:
        write_if_terminal(modes.undoing_sequences())
