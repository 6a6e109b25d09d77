"""Lists the processes of this machine with their command lines."""

from collections.abc import Iterator
from contextlib import suppress

import psutil


def command_lines() -> Iterator[tuple[psutil.Process, list[str]]]:
    for process in psutil.process_iter():
        with suppress(psutil.Error):  # it has exited, or belongs to another user
            yield process, process.cmdline()
