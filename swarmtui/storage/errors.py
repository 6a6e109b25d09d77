"""Storage exceptions, each with a message that says what to do."""

from __future__ import annotations

import errno
from pathlib import Path

UNUSABLE_STATUS = 3  # the process of a node that cannot use its directory ends with this; its last line says why
DISK_FAILED_STATUS = 5  # one whose disk failed while it ran: a new process may look what is there, and go on

_ADVICE = {
    errno.EMFILE: "this node has too many files and connections open",
    errno.ENFILE: "this machine has too many files open",
    errno.ENOMEM: "this machine is out of memory",
    errno.ENOSPC: "free some space",
    errno.EDQUOT: "free some space",
    errno.EACCES: "restore write permission, for example with chmod -R u+w",
    errno.EPERM: "restore write permission, for example with chmod -R u+w",
}  # errors that say nothing against the disk: what could not be done now may be done later

REJOIN = (
    "a manager cannot vote with a damaged log: keep the other managers running, and replace this "
    "one: swarmtui node rm --force {name} && swarmtui swarm join --role manager --name {name}"
)


class StorageError(Exception):
    """Anything that keeps this package from doing its work."""


class DiskFailure(StorageError):
    """A write or a sync failed. Final for this process: nothing may be written or promised any more."""

    def __init__(self, what: str, path: Path, error: OSError) -> None:
        reason = error.strerror or str(error)
        super().__init__(
            f"{what} of {path} failed: {reason}; this node is stopping, start it again once the disk is fixed"
        )
        self.errno = error.errno


class DiskRefuses(StorageError):
    """The system does not do it now, and the disk is not to blame. Nothing was promised and nothing is lost: the very same
    may be asked again, before anything else is."""

    def __init__(self, what: str, path: Path, error: OSError) -> None:
        reason = error.strerror or str(error)
        super().__init__(f"{what} of {path} was refused: {reason}; {_ADVICE.get(error.errno or 0, 'retrying')}")
        self.errno = error.errno


def blame(what: str, path: Path, error: OSError) -> DiskFailure | DiskRefuses:
    """The disk, or another program that took what it needs."""
    return (DiskRefuses if error.errno in _ADVICE else DiskFailure)(what, path, error)


class Damaged(StorageError):
    """Bytes on the disk are not those that were written."""

    def __init__(self, file: Path, offset: int, reason: str) -> None:
        super().__init__(f"{file} is damaged at byte {offset}: {reason}; {REJOIN.format(name=file.parent.parent.name)}")
        self.file = file
        self.offset = offset
        self.reason = reason


class DamagedLog(Damaged):
    """A segment of the log."""


class DamagedSnapshot(Damaged):
    """A snapshot file."""


class NewerFormat(StorageError):
    """Written by a newer version: nothing is guessed, nothing is changed."""

    def __init__(self, file: Path, what: str, found: int, known: int) -> None:
        super().__init__(f"{file} has {what} format {found}, this version reads {known}: use a newer swarmtui")
        self.found = found
        self.known = known


class OutOfSequence(StorageError):
    """A write that does not continue the log: a bug of the caller."""


class DirectoryMissing(StorageError):
    """There is no node here. A manager's directory is never made again: a voter that forgot its vote makes two leaders."""

    def __init__(self, path: Path) -> None:
        name = path.parent.name if path.name.startswith("raft") else path.name
        super().__init__(
            f"{path} does not exist: swarmtui up recreates a worker's directory; to replace a manager, "
            f"run: swarmtui node rm --force {name} && swarmtui swarm join --role manager --name {name}"
        )


class DirectoryInUse(StorageError):
    """Another process holds the directory's lock."""

    def __init__(self, path: Path) -> None:
        super().__init__(f"{path} is in use: this node is already running")


class ForeignDirectory(StorageError):
    """What lies here was not made for this node."""

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(f"{path} is not a usable node directory: {reason}")
