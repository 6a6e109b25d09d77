"""The upgrade that deletes an earlier release's plain log loses nothing at any crash, and the next start finishes it.

A sole manager runs on a simulated disk. The disk is copied before each change, and a manager starts from each copy.
"""

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple

import pytest
import trio

from swarmtui.node.replication.compaction import Compaction
from swarmtui.node.replication.consensus import Consensus
from swarmtui.node.replication.disk import Disk
from swarmtui.node.replication.unsealed_history import MARKER_NAME, UnsealedHistory
from swarmtui.node.replication.wiring import Wiring
from swarmtui.node.reporting.events import Events
from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.manifest import RaftSettings
from swarmtui.objects.operations import Create, Transaction
from swarmtui.objects.records import Config
from swarmtui.raft.core import RaftCore
from swarmtui.raft.inputs import CampaignAsked
from swarmtui.raft.options import RaftOptions
from swarmtui.sim.hardware.simulated_files import SimulatedFileSystem
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.sealer import NO_SEALER, Sealer
from swarmtui.storage.secrets_key import Keyring, SecretsKey
from swarmtui.storage.worker import open_disk_worker
from swarmtui.store import Store
from tests.node.sole_leader import ALONE
from tests.support.waiting import PATIENCE_S

SEALER = Sealer(Keyring((SecretsKey(),)))
PASSWORD = b"marked password"
SEGMENT_BYTES = 16 * 1024
CHANGES = {"create", "write", "sync", "rename", "unlink", "sync directory", "end"}


class Manager(NamedTuple):
    consensus: Consensus
    compaction: Compaction
    history: UnsealedHistory

    async def create_config(self, name: str) -> None:
        transaction = Transaction((Create(Config(id=name, name=name, data=PASSWORD)),))
        await self.consensus.proposals.submit([transaction], self.consensus.core.term, PATIENCE_S)
        assert name in self.intact_configs()

    def intact_configs(self) -> set[str]:
        return {config.name for config in self.consensus.store.all(Config) if config.data == PASSWORD}


@asynccontextmanager
async def leading_manager(files: SimulatedFileSystem, path: Path, sealer: Sealer) -> AsyncIterator[Manager]:
    """Recover a manager from the disk, and wait until it has applied its whole log."""
    storage = RaftStorage.open(path, "a", file_ops=files, segment_bytes=SEGMENT_BYTES)
    store = Store(sealer.open)
    if mark := storage.restored.snapshot:
        store.restore(storage.snapshots.open_chunks(mark))
    draw = random.Random(1).random
    core = RaftCore(
        node_id="a", cluster="c", options=RaftOptions(), restored=storage.restored, draw=draw, now=trio.current_time()
    )
    events = Events("n1")
    consensus = Consensus(core, store, events, election_timeout_s=PATIENCE_S, sealer=sealer)
    applied = Wakeup()

    async def install(effect: object) -> None:
        pytest.fail("a sole manager receives no snapshot")

    def on_applied(index: int) -> None:
        history.on_applied()
        applied.set()

    with trio.fail_after(PATIENCE_S):
        async with open_disk_worker() as worker, trio.open_nursery() as nursery:
            compaction = Compaction(consensus, storage.snapshots, worker, events, RaftSettings())
            disk = Disk(storage, storage.snapshots, worker, consensus.feed, consensus.feed_and_step, install)
            history = UnsealedHistory(consensus, storage, disk, compaction)
            wiring = Wiring(
                send=lambda message: None,
                enqueue_disk=disk.enqueue,
                start_disk_writes=disk.start_writes,
                role_changed=lambda effect: None,
                applied=on_applied,
                status_changed=lambda: None,
            )
            nursery.start_soon(disk.run)
            nursery.start_soon(consensus.run, wiring)
            nursery.start_soon(compaction.run)
            consensus.feed(CampaignAsked())
            while not consensus.leader_id or store.term != core.term:
                await applied.wait()
            yield Manager(consensus, compaction, history)
            nursery.cancel_scope.cancel()


async def disk_of_earlier_release(path: Path) -> SimulatedFileSystem:
    """Return a disk with a password in a snapshot, and another in the log after it."""
    files = SimulatedFileSystem()
    RaftStorage.create(path, "a", ALONE, file_ops=files, segment_bytes=SEGMENT_BYTES)
    async with leading_manager(files, path, NO_SEALER) as manager:
        await manager.create_config("in-snapshot")
        await manager.compaction.wait_for_snapshot(manager.consensus.store.index)
        await manager.create_config("in-log")
    files.kill_process()
    return files


def readable_files(files: SimulatedFileSystem, path: Path) -> list[str]:
    return [name for name in files.names(path) if PASSWORD in files.read(path / name)]


@pytest.mark.parametrize("is_power_cut", [False, True], ids=["kill", "power-cut"])
async def test_a_crash_at_any_change_of_a_file_loses_nothing_and_leaves_no_password(tmp_path, is_power_cut):
    files = await disk_of_earlier_release(tmp_path)
    assert len(readable_files(files, tmp_path)) == 2
    marker = tmp_path / MARKER_NAME  # the only file that is on the real disk
    acknowledged = {"in-snapshot", "in-log"}
    crashes = []

    def copy_disk(operation: str, *_details: object) -> None:
        if operation in CHANGES:
            crashes.append((operation, files.copy(), set(acknowledged), marker.exists()))

    files.on_step = copy_disk
    async with leading_manager(files, tmp_path, SEALER) as manager, trio.open_nursery() as nursery:
        nursery.start_soon(manager.history.run)
        await manager.create_config("during-upgrade")
        acknowledged.add("during-upgrade")
    copy_disk("end")
    assert {operation for operation, *_ in crashes} == CHANGES
    assert marker.exists()

    draw = random.Random(1)
    for number, (operation, crashed, expected, has_marker) in enumerate(crashes):
        crashed.on_step = None
        if is_power_cut:
            crashed.lose_power(draw.random)
        else:
            crashed.kill_process()
        marker.touch()
        if not has_marker:
            marker.unlink()
        async with leading_manager(crashed, tmp_path, SEALER) as manager:
            assert manager.intact_configs() >= expected, (number, operation)
            await manager.history.run()
        assert readable_files(crashed, tmp_path) == [], (number, operation)
        async with leading_manager(crashed, tmp_path, SEALER) as manager:
            assert manager.intact_configs() >= expected, (number, operation)
