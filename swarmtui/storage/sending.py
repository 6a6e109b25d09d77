"""Decides which outdated snapshots are kept, for the real storage and for the simulator's model of it."""

from swarmtui.raft.messages import SnapshotMark

SENDING_MAX = 2  # a transfer that was given up never reads its last chunk, so only the latest ones count


class SnapshotsBeingSent:
    """The indexes of the snapshots that are partly read.

    They must not be deleted. If a leader takes snapshots faster than it sends one, no transfer would ever end.
    """

    def __init__(self) -> None:
        self._indexes: list[int] = []  # the one that was read last comes last

    def record_read(self, mark: SnapshotMark, end: int) -> None:
        """Note that a chunk up to the offset `end` was read."""
        self._indexes = [index for index in self._indexes if index != mark.index]
        if end < mark.size_bytes:
            self._indexes = [*self._indexes, mark.index][-SENDING_MAX:]

    def __contains__(self, index: int) -> bool:
        return index in self._indexes
