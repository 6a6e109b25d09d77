"""Compacts the log after a snapshot (section 7).

A few recent entries are kept for slow followers, plus those that reachable followers still need, up to a size limit.
On a full disk none are kept, and a slow follower gets the snapshot instead.

A follower that gets a snapshot must be able to continue from it. Otherwise it needs another, and under steady writes it
never catches up. The limit for such a follower therefore grows with the snapshot, as the time of the transfer does.
Its entries are kept even while it is silent, because the transfer resumes. None are kept for a follower that is beyond
its limit, since it needs a new snapshot anyway.
"""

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
    options = core.options
    keep_after = max(index - options.keep_entries, core.log.oldest_index_within_bytes(index, options.keep_bytes_max))
    if isinstance(core.role, Leader):
        for peer in core.role.peers_to_keep_entries_for():
            bytes_max = max(options.keep_bytes_max, KEPT_BYTES_PER_SNAPSHOT_BYTE * peer.snapshot_bytes)
            oldest = core.log.oldest_index_within_bytes(index, bytes_max)
            if peer.sends_after >= oldest:
                keep_after = min(keep_after, max(peer.continues_after, oldest))
    return keep_after
