"""Reads when a file or directory was created. Python's `os.stat` does not report this on Linux."""

import ctypes
import os
import struct
from pathlib import Path

from swarmtui.platforms import IS_LINUX

# From statx(2). The layout of its result is the same on every architecture.
_AT_FDCWD = -100
_STATX_BTIME = 0x800
_RESULT_BYTES = 256
_BTIME_OFFSET = 80


def birth_time_ns(path: Path) -> int:
    """Return the time of creation, or 0 if the system or the file system does not know it. Raises OSError."""
    if not IS_LINUX:
        return round(getattr(path.stat(), "st_birthtime", 0) * 10**9)
    statx = getattr(ctypes.CDLL(None), "statx", None)  # since glibc 2.28 and musl 1.2.5
    result = ctypes.create_string_buffer(_RESULT_BYTES)
    if statx is None or statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, result) != 0:
        return 0
    (known_fields,) = struct.unpack_from("I", result)
    seconds, nanoseconds = struct.unpack_from("qI", result, _BTIME_OFFSET)
    return int(seconds * 10**9 + nanoseconds) if known_fields & _STATX_BTIME else 0
