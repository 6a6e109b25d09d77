"""Regression tests for the simulator's own disk model and message count."""

import random

from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import ReadChunk
from swarmtui.raft.messages import SnapshotMark, VoteRequest
from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.hardware.disk import SaveSnapshot, SimulatedDisk, checksum
from swarmtui.sim.parameters import Parameters

ALONE = Configuration((Member("n1", "n1", "sim:1"),))


def test_a_later_leaders_older_snapshot_is_kept_beside_a_newer_one():
    """The newer one was received but not yet installed when the leader changed."""
    disk = SimulatedDisk(ALONE, None, random.Random(1))
    newer, older = (SnapshotMark(index, 1, ALONE, 5, "") for index in (9, 7))
    disk.waiting = [SaveSnapshot(newer, b"newer"), SaveSnapshot(older, b"older")]
    assert disk.take_batch()
    disk.finish_batch()
    assert disk.snapshots == {newer: b"newer", older: b"older"}
    assert disk.newest == newer


def test_a_snapshot_is_kept_until_its_last_chunk_is_read():
    disk = SimulatedDisk(ALONE, None, random.Random(1))
    data = b"0123456789"
    first, *later = (SnapshotMark(index, 1, ALONE, len(data), checksum(data)) for index in range(2, 8))

    def perform(*operations) -> list:
        disk.waiting = list(operations)
        assert disk.take_batch()
        return disk.finish_batch()

    perform(SaveSnapshot(first, data), ReadChunk("n2", first, 0, 5))
    perform(*(SaveSnapshot(mark, data) for mark in later[:-1]))
    (read,) = perform(ReadChunk("n2", first, 5, 5))
    assert read.data == b"56789"
    perform(SaveSnapshot(later[-1], data))
    assert set(disk.snapshots) == set(later[-2:])


def test_messages_between_removed_members_are_not_counted():
    """Removed members request each other's votes forever, which does not affect the cluster."""
    cluster = SimulatedCluster(1, Parameters(nodes=3))
    cluster.observer.removed = {"n1", "n2"}
    for target in ("n2", "n3"):
        message = VoteRequest(
            cluster="sim", source="n1", target=target, term=2, last_index=1, last_term=1, pre=True, transfer=False
        )
        cluster.transmit(cluster.nodes["n1"], message)
    assert cluster.messages == 1
