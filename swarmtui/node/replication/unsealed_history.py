"""Deletes the log segments and snapshots in which releases up to 0.21.0 wrote passwords in plain text.

A snapshot alone does not delete them, because the newest segment always stays. So the manager starts a new segment,
takes a sealed snapshot of everything in the old ones, and then deletes them. A marker file records that it is done.
"""

from contextlib import suppress

from swarmtui.node.replication.compaction import Compaction
from swarmtui.node.replication.consensus import Consensus
from swarmtui.node.replication.disk import Disk
from swarmtui.node.wakeup import Wakeup
from swarmtui.storage.files import replace_file
from swarmtui.storage.log import RaftStorage

MARKER_NAME = "all-sealed"  # in the Raft directory


class UnsealedHistory:
    """Runs on each manager of a cluster that an earlier release has created."""

    def __init__(self, consensus: Consensus, storage: RaftStorage, disk: Disk, compaction: Compaction) -> None:
        self._consensus = consensus
        self._storage = storage
        self._disk = disk
        self._compaction = compaction
        self._applied = Wakeup()

    def on_applied(self) -> None:
        self._applied.set()

    async def run(self) -> None:
        marker = self._storage.path / MARKER_NAME
        if marker.exists():
            return
        # Until it has applied an entry of the current leader, which is of this release, it may receive unsealed ones.
        consensus = self._consensus
        while not consensus.leader_id or consensus.store.term != consensus.core.term:
            await self._applied.wait()
        await self._delete()
        with suppress(OSError):  # The next start repeats the deletion.
            replace_file(marker, b"", durable=False)

    async def _delete(self) -> None:
        last_old_index = await self._disk.run_with_retries(self._storage.start_segment)
        while self._consensus.store.index < last_old_index:
            await self._applied.wait()
        await self._compaction.wait_for_snapshot(last_old_index)
        await self._disk.run_with_retries(self._storage.compact, last_old_index)
        await self._disk.run_with_retries(self._storage.snapshots.discard_older)
        self._compaction.free_discarded([])
