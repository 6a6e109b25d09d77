"""Finds out whether a command was given input, without reading any of it."""

import array
import fcntl
import os
import select
import stat
import termios


def has_unread_input(descriptor: int) -> bool:
    """Whether this is a file or a pipe that is not at its end. A pipe that is still open may get data later."""
    status = os.fstat(descriptor)
    if stat.S_ISREG(status.st_mode):
        return os.lseek(descriptor, 0, os.SEEK_CUR) < status.st_size
    if not stat.S_ISFIFO(status.st_mode) and not stat.S_ISSOCK(status.st_mode):
        return False
    readable, _, _ = select.select([descriptor], [], [], 0)
    waiting_bytes = array.array("i", [0])
    fcntl.ioctl(descriptor, termios.FIONREAD, waiting_bytes)
    is_at_end = bool(readable) and not waiting_bytes[0]
    return not is_at_end
