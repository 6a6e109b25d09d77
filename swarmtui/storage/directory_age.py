"""Detects a manager directory that was restored from an older copy, using marker files stored outside it.

Such a manager has forgotten votes and entries that others rely on, so it must not vote.

    nodes/n2/raft/seen.json   the start count; inside the directory, so a restore rolls it back
    nodes/.n2.seen.json       the same count, outside
    nodes/.n2.noted.json      the latest term and commit index, outside; written periodically without a sync, and
                              a separate file so that a power loss cannot take the start count with it

These numbers never decrease, so a directory that is behind the outside files was restored. A copy that was made after
`.noted.json` was last written passes this check; the leader then detects the lost entries (`raft.replication`). A
directory without outside files is trusted. Restoring the whole machine goes unnoticed, because it restores them too.
"""

from pathlib import Path

import attrs

from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.storage.errors import StorageError
from swarmtui.storage.files import REAL, FileOps, replace_file

SEEN_FILE = "seen.json"
NOTED_FILE = "noted.json"


class OlderDirectory(StorageError):
    """The directory was restored from a copy made before this manager's last run ended."""

    def __init__(self, directory: Path, name: str, reason: str) -> None:
        super().__init__(
            f"{directory} is older than when {name} last ran ({reason}): it was restored from a copy and is missing "
            f"entries and votes that others rely on",
            advice="keep the other managers running and rejoin it as a new manager: "
            f"swarmtui node demote {name} && swarmtui start {name} && swarmtui node promote {name}",
        )


@attrs.frozen(kw_only=True)
class Seen:
    """A manager's recorded start count, term and commit index. `member` is its Raft member ID."""

    member: str
    starts: int = 0
    term: int = 0
    commit: int = 0


def outer_marker_path(node_directory: Path) -> Path:
    return node_directory.with_name(f".{node_directory.name}.{SEEN_FILE}")


def progress_path(node_directory: Path) -> Path:
    """Return the path of the file that records the latest term and commit index."""
    return node_directory.with_name(f".{node_directory.name}.{NOTED_FILE}")


def check_not_restored(
    node_directory: Path, raft_dir: Path, recovered: Seen, last_index: int, files: FileOps = REAL
) -> int:
    """Raise OlderDirectory if the directory was restored from a backup. Otherwise return the manager's start count.

    `recovered` has the term and commit index of the recovered log, and `last_index` is the index of its last entry.
    Raises OSError if a marker file cannot be read.
    """
    inner = _read_marker(raft_dir / SEEN_FILE, recovered.member, files)
    outer = last_seen(node_directory, recovered.member, files)
    _raise_if_rolled_back(node_directory, inner, outer, recovered, last_index)
    return max(inner.starts, outer.starts)


def last_seen(node_directory: Path, member: str, files: FileOps = REAL) -> Seen:
    """Return how far the manager had come, according to the files outside its directory. Raises OSError."""
    outer = _read_marker(outer_marker_path(node_directory), member, files)
    progress = _read_marker(progress_path(node_directory), member, files)
    return attrs.evolve(outer, term=max(outer.term, progress.term), commit=max(outer.commit, progress.commit))


def accept_as_current(node_directory: Path) -> None:
    """Delete the marker files outside the directory, so that it is trusted as it is. Raises OSError."""
    for path in (outer_marker_path(node_directory), progress_path(node_directory)):
        path.unlink(missing_ok=True)


def record_start(node_directory: Path, raft_dir: Path, recovered: Seen, last_index: int, files: FileOps = REAL) -> Seen:
    """Run `check_not_restored`, then durably increment the start count: first inside the directory, then outside."""
    start_count = check_not_restored(node_directory, raft_dir, recovered, last_index, files)
    seen = attrs.evolve(recovered, starts=start_count + 1)
    replace_file(raft_dir / SEEN_FILE, encode_json(seen).encode(), files)
    replace_file(outer_marker_path(node_directory), encode_json(seen).encode(), files)
    return seen


def _raise_if_rolled_back(node_directory: Path, inner: Seen, outer: Seen, recovered: Seen, last_index: int) -> None:
    reason = ""
    if inner.starts < outer.starts:
        reason = f"its start count is {inner.starts}, but was {outer.starts}"
    elif recovered.term < outer.term:
        reason = f"its term is {recovered.term}, but was {outer.term}"
    elif last_index < outer.commit:
        reason = f"its log ends at index {last_index}, but {outer.commit} was committed"
    if reason:
        raise OlderDirectory(node_directory, node_directory.name, reason)


def record_progress(node_directory: Path, seen: Seen, files: FileOps = REAL) -> None:
    """Record the current progress. It is not synced, because losing it only weakens the check."""
    path = progress_path(node_directory)
    replace_file(path, encode_json(seen).encode(), files, durable=False)


def _read_marker(path: Path, member: str, files: FileOps) -> Seen:
    """Read a marker file. If it is missing, malformed or from another member, return zero progress."""
    no_progress = Seen(member=member)
    try:
        size = files.size(path)
        file = files.open(path)
    except FileNotFoundError:
        return no_progress
    try:
        seen = decode_json(file.read_at(0, size), Seen)
    except MalformedObject:
        return no_progress
    finally:
        file.close()
    return seen if seen.member == member else no_progress
