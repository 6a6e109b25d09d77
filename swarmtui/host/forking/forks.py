"""Sets up a forked process: drops what it inherited and sets its title. Linux only."""

from __future__ import annotations

import contextlib
import ctypes
import os
import signal
import sys
from pathlib import Path

from swarmtui.platforms import IS_LINUX

TITLE_ROOM = (" " * 4096,) if IS_LINUX else ()
"""The last argument of a host. It makes room for the titles of its forks, which overwrite its command line."""

ENDING_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


def tidy_memory() -> None:
    """Before there are copies."""
    # Each name that a copy drops from this cache would cost it the page on which the name lies.
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()
    with contextlib.suppress(AttributeError):  # only glibc returns what compiling has left behind
        ctypes.CDLL(None).malloc_trim(0)


def forget_signals() -> None:
    """Those that the fork server handles or ignores, and those that are sent to its process group."""
    os.setpgid(0, 0)
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGCHLD, *ENDING_SIGNALS):
        signal.signal(number, signal.SIG_DFL)


def close_files(*kept: int) -> None:
    """All but these and the standard streams, one by one: there may be room for a thousand million."""
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        if descriptor > 2 and descriptor not in kept:
            with contextlib.suppress(OSError):  # the one that the list was read by
                os.close(descriptor)


def set_title(title: str) -> None:
    """What `ps` shows: the command line is written over, as setproctitle(3) does. Nothing happens without room."""
    fields = Path("/proc/self/stat").read_text().rpartition(")")[2].split()
    if len(fields) < 47:
        return  # a kernel that does not say where it lies
    start, end = int(fields[45]), int(fields[46])  # arg_start and arg_end (proc(5), 48 and 49)
    text = title.encode()
    if not start or len(text) + 2 > end - start:
        return
    # The last byte is not zero: that tells the kernel that what is there is one text, which ends at the first zero.
    ctypes.memmove(start, text + bytes(end - start - len(text) - 1) + b" ", end - start)
