"""Sets up a forked process: drops what it inherited and sets its title. Linux only."""

import contextlib
import ctypes
import os
import signal
import sys
from pathlib import Path

from swarmtui.platforms import IS_LINUX

TITLE_ROOM = (" " * 4096,) if IS_LINUX else ()
"""Padding for the host's command line, which forked processes overwrite with their `ps` titles."""

ENDING_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


def release_memory() -> None:
    """Release caches and free memory before forking."""
    # Clear the type cache now: evicting an entry in a fork would change a refcount and copy a shared page.
    sys._clear_internal_caches()
    with contextlib.suppress(AttributeError):  # only glibc has malloc_trim
        ctypes.CDLL(None).malloc_trim(0)


def reset_signals() -> None:
    """Restore the default signal handlers, and leave the fork server's process group."""
    os.setpgid(0, 0)
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGCHLD, *ENDING_SIGNALS):
        signal.signal(number, signal.SIG_DFL)


def close_files(*kept_descriptors: int) -> None:
    """Close all descriptors except `kept_descriptors` and the standard streams."""
    # Looping up to the descriptor limit would be too slow, because it may be a billion.
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        if descriptor > 2 and descriptor not in kept_descriptors:
            with contextlib.suppress(OSError):  # the descriptor that listdir used is already closed
                os.close(descriptor)


def set_title(title: str) -> None:
    """Set the title that `ps` shows by overwriting the command line, as setproctitle(3) does, if the title fits."""
    fields = Path("/proc/self/stat").read_text().rpartition(")")[2].split()
    if len(fields) < 47:
        return  # this kernel does not report the command line's address
    start, end = int(fields[45]), int(fields[46])  # arg_start and arg_end: fields 48 and 49 in proc(5)
    text = title.encode()
    if not start or len(text) + 2 > end - start:
        return
    # Write the title, NUL padding and a final space. If the last byte is not NUL, Linux shows only the title.
    ctypes.memmove(start, text + bytes(end - start - len(text) - 1) + b" ", end - start)
