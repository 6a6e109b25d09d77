"""Lists the processes of this machine with their command lines, and picks processes by name."""

from collections.abc import Iterable, Iterator
from contextlib import suppress

import psutil


def command_lines() -> Iterator[tuple[psutil.Process, list[str]]]:
    for process in psutil.process_iter():
        with suppress(psutil.Error):  # it has exited, or belongs to another user
            yield process, process.cmdline()


def named(processes: Iterable[psutil.Process], name: str) -> list[psutil.Process]:
    found = []
    for process in processes:
        with suppress(psutil.NoSuchProcess):  # it has exited since it was listed
            if process.name() == name:
                found.append(process)
    return found
