"""Compacts the log after a snapshot (section 7).

A few recent entries are kept for slow followers, plus those that reachable followers still need, up to a size limit.
On a full disk none are kept, and a slow follower gets the snapshot instead.

A follower that gets a snapshot must be able to continue from it. Otherwise it needs another, and under steady writes it
never catches up. The limit for such a follower therefore grows with the snapshot, as the time of the transfer does.
"""

from __future__ import annotations

from swarmtui.raft.effects import Compact
from swarmtui.raft.errors import require
from swarmtui.raft.leader import Leader
from swarmtui.raft.messages import SnapshotMark
from swarmtui.raft.state import RaftState

# The entries in flight may be eight times as large as the one chunk of a snapshot. If more than eight times a snapshot
# is written during its transfer, the follower could not keep up with the log either.
KEPT_BYTES_PER_SNAPSHOT_BYTE = 8


def on_snapshot_taken(core: RaftState, mark: SnapshotMark, is_disk_full: bool) -> None:
    require(mark.index <= core.applied, "a snapshot holds what is applied", mark=mark.index, applied=core.applied)
    if core.snapshot is not None and mark.index <= core.snapshot.index:
        return
    core.snapshot = mark
    keep_after = mark.index if is_disk_full else _last_discardable_index(core, mark.index)
    forgotten = core.log.compact(keep_after)
    if forgotten:
        core.members.compact(keep_after)
    core.emit(Compact(keep_after, forgotten))  # even if no entry is dropped, older snapshots can be deleted


def _last_discardable_index(core: RaftState, index: int) -> int:
    """Return the last index that can be discarded after a snapshot at `index`."""
    log = core.log
    options = core.options
    keep_after = index - options.keep_entries
    bytes_max = options.keep_bytes_max
    if isinstance(core.role, Leader):
        for peer in core.role.responsive_peers():
            if peer.continues_after < index:
                keep_after = min(keep_after, peer.continues_after)
                bytes_max = max(bytes_max, KEPT_BYTES_PER_SNAPSHOT_BYTE * peer.snapshot_bytes)
    keep_after = max(keep_after, log.base)
    if log.bytes_between(keep_after, index) > bytes_max:
        keep_after = log.oldest_index_within_bytes(index, bytes_max)
    return keep_after
