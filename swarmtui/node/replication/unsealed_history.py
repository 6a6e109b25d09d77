"""Deletes the log segments and snapshots in which releases up to 0.20.0 wrote the values of variables in plain text.

A snapshot alone does not delete them, because the newest segment always stays. So the manager starts a new segment,
takes a sealed snapshot of everything in the old ones, and then deletes them. A marker file records that it is done.
"""

from contextlib import suppress

from swarmtui.node.replication.compaction import Compaction
from swarmtui.node.replication.consensus import Consensus
from swarmtui.node.replication.disk import Disk
from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Config
from swarmtui.storage.files import replace_file
from swarmtui.storage.log import RaftStorage
from swarmtui.store.watch import Change, Resync
from swarmtui.version import OLDER, compare_versions

FIRST_RELEASE_THAT_SEALS = "0.21.0"
MARKER_NAME = "sealed"  # in the Raft directory


def may_have_unsealed_history(manifest: Manifest) -> bool:
    return compare_versions(manifest.created_by, FIRST_RELEASE_THAT_SEALS) == OLDER


class UnsealedHistory:
    """Runs on each manager of a cluster that an earlier release has created."""

    def __init__(self, consensus: Consensus, storage: RaftStorage, disk: Disk, compaction: Compaction) -> None:
        self._consensus = consensus
        self._storage = storage
        self._disk = disk
        self._compaction = compaction
        self._first_term = consensus.core.term
        self._applied = Wakeup()

    def on_applied(self) -> None:
        self._applied.set()

    async def run(self) -> None:
        """Delete the history once, and again whenever `up` has sealed a config that an earlier release stored."""
        store = self._consensus.store
        marker = self._storage.path / MARKER_NAME
        sealed_configs = Wakeup()
        watch = store.watch(tables=[Config.TABLE])
        watch.on_changes = sealed_configs.set
        try:
            if not marker.exists():
                # Until it has applied an entry of a leader of this release, it may still receive unsealed ones.
                while not self._first_term < store.term == self._consensus.core.term:
                    await self._applied.wait()
                await self._delete()
                with suppress(OSError):  # The next start repeats the deletion.
                    replace_file(marker, b"", durable=False)
            while True:
                await sealed_configs.wait()
                changes = watch.take()
                if not isinstance(changes, Resync) and any(map(_seals_config, changes)):
                    await self._delete()
        finally:
            watch.close()

    async def _delete(self) -> None:
        last_old_index = await self._disk.run_with_retries(self._storage.start_segment)
        while self._consensus.store.index < last_old_index:
            await self._applied.wait()
        await self._compaction.wait_for_snapshot(last_old_index)
        await self._disk.run_with_retries(self._storage.compact, last_old_index)
        await self._disk.run_with_retries(self._storage.snapshots.discard_older)
        self._compaction.free_discarded([])


def _seals_config(change: Change) -> bool:
    before = change.before
    after = change.after
    if not isinstance(before, Config) or not isinstance(after, Config):
        return False
    return after.may_hold_variables and not before.may_hold_variables
