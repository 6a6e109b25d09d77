"""A node's directory: its identity (`node.json`) and a lock against concurrent use."""

import errno
import fcntl
import json
import os
from pathlib import Path
from types import TracebackType

import attrs

from swarmtui.objects.encoding.codec import MalformedObject, decode_json
from swarmtui.objects.manifest import MANIFEST_FORMAT, NodeBirth, NodeEntry, raft_directory
from swarmtui.objects.states import NodeRole
from swarmtui.storage.errors import DirectoryInUse, DirectoryMissing, ForeignDirectory, NewerFormat
from swarmtui.util import file_status

BIRTH_FILE = "node.json"
LOCK_FILE = "node.lock"
RESTORE_ADVICE = (
    "restore the original file, or replace the node: swarmtui node rm --force {name} && "
    "swarmtui swarm join --role {role} --name {name}"
)


@attrs.define(eq=False)
class NodeDirectory:
    """A node's directory, locked until it is closed or the process ends.

    A forked child inherits the lock unless it execs, so open the directory after forking.
    """

    path: Path
    birth: NodeBirth  # the contents of `node.json`: this node's ID and the cluster's manifest
    _lock: int  # the descriptor that holds the lock; -1 once it is closed

    @property
    def node(self) -> NodeEntry:
        entry = self.birth.manifest.node(self.birth.node_id)
        assert entry is not None  # checked by `_read_identity`
        return entry

    @property
    def raft(self) -> Path:
        """The directory of the log and snapshots for this node's current Raft membership."""
        return self.path / raft_directory(self.node.promotions)

    def obsolete_raft_directories(self) -> list[Path]:
        """Return the Raft directories of this node's former memberships."""
        current = self.raft if self.node.role is NodeRole.MANAGER else None
        others = (path for path in self.path.glob("raft*") if path.is_dir() and path != current)
        return sorted(path for path in others if path.name.partition("-")[0] == "raft")

    def reload(self) -> None:
        """Reload `node.json` after the host has changed it. Raises ForeignDirectory or NewerFormat."""
        self.birth = _read_identity(self.path / BIRTH_FILE)

    def close(self) -> None:
        if self._lock >= 0:
            os.close(self._lock)
            self._lock = -1

    def __enter__(self) -> NodeDirectory:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()


def open_node_directory(path: Path) -> NodeDirectory:
    """Lock and identify a node's directory. Raises DirectoryMissing, DirectoryInUse, ForeignDirectory, NewerFormat."""
    if not file_status.is_file(path / BIRTH_FILE):
        raise DirectoryMissing(path)
    lock = _lock(path)
    try:
        return NodeDirectory(path, _read_identity(path / BIRTH_FILE), lock)
    except BaseException:
        os.close(lock)
        raise


def _lock(path: Path) -> int:
    """Lock the directory, and return the descriptor that holds the lock. Raises DirectoryInUse."""
    lock = os.open(path / LOCK_FILE, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(lock)
        if error.errno in (errno.EWOULDBLOCK, errno.EACCES):
            raise DirectoryInUse(path) from None
        raise
    return lock


def _read_identity(path: Path) -> NodeBirth:
    text = path.read_bytes()
    _check_format(path, text)
    try:
        birth = decode_json(text, NodeBirth)
    except MalformedObject as error:
        raise ForeignDirectory(path.parent, f"{path.name}: {error}", _restore_advice(path.parent)) from None
    if birth.manifest.node(birth.node_id) is None:
        raise ForeignDirectory(
            path.parent, f"{path.name} does not list node {birth.node_id}", _restore_advice(path.parent)
        )
    return birth


def _restore_advice(node_directory: Path) -> str:
    """Return the advice for an unusable `node.json`. The role is inferred from the presence of a Raft directory."""
    role = NodeRole.MANAGER if any(node_directory.glob(f"{raft_directory(0)}*")) else NodeRole.WORKER
    return RESTORE_ADVICE.format(name=node_directory.name, role=role)


def _check_format(path: Path, text: bytes) -> None:
    """Raise NewerFormat if the file's format is newer. Call this before decoding, whose error would be misleading."""
    try:
        plain = json.loads(text)
        formats = [plain.get("format", 0), plain.get("manifest", {}).get("format", 0)]
        newest = max(number for number in formats if isinstance(number, int))
    except ValueError, AttributeError:
        return  # decoding reports the malformed JSON later, with its position
    if newest > MANIFEST_FORMAT:
        raise NewerFormat(path, "manifest", newest, MANIFEST_FORMAT)
