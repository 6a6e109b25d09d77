"""Operations on open files that differ between systems. All raise OSError."""

import errno
import fcntl
import os
import sys

PATH_BYTES_MAX = 1024  # the buffer that F_GETPATH expects
# These errors mean that the kernel or the file system lacks a call.
_UNSUPPORTED = frozenset({errno.ENOSYS, errno.EOPNOTSUPP, errno.ENOTSUP, errno.EINVAL})


def sync(descriptor: int) -> None:
    """Make the file's data durable."""
    if sys.platform == "linux":
        os.fdatasync(descriptor)
    elif hasattr(fcntl, "F_FULLFSYNC"):  # on macOS, fsync leaves the data in the drive's cache
        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
            os.fsync(descriptor)  # most SMB shares support only this
    else:
        os.fsync(descriptor)


def write_and_sync(descriptor: int, data: bytes, offset: int) -> int:
    """Write and sync in one system call, so that the thread waits for the GIL only once.

    Return the number of bytes written, or 0 if the system has no such call.
    """
    if sys.platform == "linux" and hasattr(os, "RWF_DSYNC"):
        try:
            return os.pwritev(descriptor, (data,), offset, os.RWF_DSYNC)
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
    return 0


def allocate(descriptor: int, size: int) -> None:
    """Grow the file. Linux also reserves its blocks, so a later write cannot find the disk full."""
    if sys.platform == "linux":
        os.posix_fallocate(descriptor, 0, size)
    else:
        os.ftruncate(descriptor, size)


def drop_cache(descriptor: int) -> None:
    """Make the next read of synced data come from the disk, if the system supports that."""
    if sys.platform == "linux":
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def descriptor_path(descriptor: int) -> str:
    """Return the file's current path, even after a rename."""
    if hasattr(fcntl, "F_GETPATH"):
        return os.fsdecode(fcntl.fcntl(descriptor, fcntl.F_GETPATH, bytes(PATH_BYTES_MAX)).partition(b"\0")[0])
    return os.readlink(f"/proc/self/fd/{descriptor}")
