"""Storage exceptions, each with a message that says what to do."""

import errno
from pathlib import Path

from swarmtui.util.errors import ErrorWithAdvice

UNUSABLE_STATUS = 3  # exit status of a node that cannot use its directory; its last log line gives the reason
DISK_FAILED_STATUS = 5  # exit status after a disk failure at run time; a restart may recover

# Errors that do not indicate a failing disk, so the operation may be retried.
_ADVICE = {
    errno.EMFILE: "this node has too many files and connections open",
    errno.ENFILE: "this machine has too many files open",
    errno.ENOMEM: "this machine is out of memory",
    errno.ENOSPC: "free some space",
    errno.EDQUOT: "free some space",
    errno.EACCES: "restore write permission, for example with chmod -R u+w",
    errno.EPERM: "restore write permission, for example with chmod -R u+w",
}

REJOIN_ADVICE = (
    "a manager cannot vote with a damaged log: keep the other managers running, and replace this "
    "one: swarmtui node rm --force {name} && swarmtui swarm join --role manager --name {name}"
)
SALVAGE_ADVICE = "to recover what is readable and keep the volumes, run: swarmtui swarm init --force-new-cluster"


class StorageError(ErrorWithAdvice):
    """The base of all storage errors."""


class DiskFailure(StorageError):
    """A write or sync failed. This process must not write or acknowledge anything more."""

    def __init__(self, operation: str, path: Path, error: OSError) -> None:
        reason = error.strerror or str(error)
        super().__init__(
            f"{operation} of {path} failed: {reason}",
            advice="this node is stopping, start it again once the disk is fixed",
        )
        self.errno = error.errno


class DiskRefuses(StorageError):
    """A disk operation lacked a resource or permission. No data is lost. Retry it before any other operation."""

    def __init__(self, operation: str, path: Path, error: OSError) -> None:
        reason = error.strerror or str(error)
        super().__init__(
            f"{operation} of {path} was refused: {reason}", advice=_ADVICE.get(error.errno or 0, "retrying")
        )
        self.errno = error.errno


def wrap_os_error(operation: str, path: Path, error: OSError) -> DiskFailure | DiskRefuses:
    """Wrap an OSError in DiskRefuses if it may be retried, or else in DiskFailure."""
    if error.errno in _ADVICE:
        return DiskRefuses(operation, path, error)
    return DiskFailure(operation, path, error)


class Damaged(StorageError):
    """The bytes on disk differ from those that were written."""

    def __init__(self, file: Path, offset: int, reason: str) -> None:
        node_name = file.parent.parent.name  # the file is in the Raft directory, within the node's
        super().__init__(f"{file} is damaged at byte {offset}: {reason}", advice=REJOIN_ADVICE.format(name=node_name))
        self.file = file
        self.offset = offset
        self.reason = reason


class DamagedLog(Damaged):
    """A log segment is damaged."""


class DamagedSnapshot(Damaged):
    """A snapshot file is damaged."""


class NewerFormat(StorageError):
    """A file was written by a newer version, and is left untouched. It has format `found`; this one reads `known`."""

    def __init__(self, file: Path, kind: str, found: int, known: int) -> None:
        super().__init__(f"{file} has {kind} format {found}, this version reads {known}: use a newer swarmtui")
        self.found = found
        self.known = known


class OutOfSequence(StorageError):
    """A write does not continue the log, which is a bug in the caller."""


class DirectoryMissing(StorageError):
    """A node's directory is missing. A manager's is never recreated: forgetting a vote could elect two leaders."""

    def __init__(self, path: Path) -> None:
        name = path.parent.name if path.name.startswith("raft") else path.name  # `path` may be its Raft directory
        super().__init__(
            f"{path} does not exist: swarmtui up recreates a worker's directory",
            advice=f"to replace a manager, run: "
            f"swarmtui node rm --force {name} && swarmtui swarm join --role manager --name {name}",
        )


class DirectoryInUse(StorageError):
    """Another process holds the directory's lock."""

    def __init__(self, path: Path) -> None:
        super().__init__(f"{path} is in use: this node is already running")


class ForeignDirectory(StorageError):
    """The directory's contents do not belong to this node."""

    def __init__(self, path: Path, reason: str, advice: str = "") -> None:
        super().__init__(f"{path} is not a usable node directory: {reason}", advice=advice)
