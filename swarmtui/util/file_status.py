"""Asks whether a file exists, for decisions that must not mistake an unreadable file for a missing one.

`Path.exists`, `os.path.isdir` and their kin answer False for every error. These functions answer False only if the file
is known to be missing, and raise OSError otherwise. Use them before deleting or replacing anything, and to decide whose
data something is.
"""

import errno
import os
import stat
from pathlib import Path

_MISSING = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def exists(path: Path) -> bool:
    return _read_mode(path) is not None


def is_directory(path: Path) -> bool:
    mode = _read_mode(path)
    return mode is not None and stat.S_ISDIR(mode)


def is_file(path: Path) -> bool:
    mode = _read_mode(path)
    return mode is not None and stat.S_ISREG(mode)


def is_unreadable(path: Path) -> bool:
    """Whether nothing can be known about the file, not even that it is missing. This never raises."""
    try:
        _read_mode(path)
    except OSError:
        return True
    return False


def _read_mode(path: Path) -> int | None:
    try:
        return os.stat(path).st_mode
    except OSError as error:
        if error.errno in _MISSING:
            return None
        raise
