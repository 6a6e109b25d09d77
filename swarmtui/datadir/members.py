"""Checks, before a manager starts, whether it was removed from the cluster.

Without this check, managers that a recovery removed could start together and form a second cluster. The check reads the
other managers' snapshots; a separate list of removals could be out of date after a crash. If the removal is too recent
to be in a snapshot, the manager starts and learns of it from the running members.
"""

from pathlib import Path
from typing import TYPE_CHECKING

from swarmtui.datadir.layout import Layout
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.storage.errors import StorageError
from swarmtui.util.errors import ErrorWithAdvice
lazy from swarmtui.storage.snapshots import SnapshotFiles

if TYPE_CHECKING:
    from swarmtui.raft.messages import SnapshotMark


def commands_to_rejoin(name: str) -> str:
    """Return the commands that make a removed manager a member again. Its node keeps its volumes."""
    return f"swarmtui node demote {name} && swarmtui start {name} && swarmtui node promote {name}"


def why_removed(layout: Layout, manifest: Manifest, node: NodeEntry) -> ErrorWithAdvice | None:
    """Return an error if another manager's snapshot lists this manager as removed."""
    for other in manifest.managers:
        newest = _newest_snapshot(layout.node(other.name).raft_path(other)) if other.id != node.id else None
        if newest is not None and node.member_id in newest.configuration.removed:
            advice = f"to use it again: {commands_to_rejoin(node.name)}"
            problem = f"it was removed from the cluster: {other.name} continued without it at index {newest.index}"
            return ErrorWithAdvice(problem, advice=advice)
    return None


def _newest_snapshot(raft: Path) -> SnapshotMark | None:
    try:
        if not any(raft.glob("*.snap")):
            return None  # the usual case, which avoids the slow imports below
    except OSError:
        return None
    try:
        return SnapshotFiles(raft).newest()
    except StorageError, OSError:
        return None
