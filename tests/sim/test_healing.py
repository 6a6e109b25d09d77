"""The time that a simulated cluster gets to recover. Two seeds in `seeds.txt` cover long transfers of a snapshot."""

import attrs
import pytest

from swarmtui.raft.errors import InvariantViolation
from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.hardware.disk import CrashKind
from swarmtui.sim.healing import CHUNK_S, HEALING_S, HEALING_TIMEOUTS, TRANSFERS
from swarmtui.sim.nodes.machine import HEAD_BYTES, PADDING
from swarmtui.sim.parameters import Parameters

SNAPSHOT_BYTES_MAX = HEAD_BYTES + len(PADDING)


def test_a_snapshot_that_is_not_sent_gives_no_extra_time():
    options = attrs.evolve(Parameters().options, snapshot_chunk_bytes=10)
    cluster = SimulatedCluster(0, Parameters(nodes=3, options=options, snapshot_entries=1))
    cluster.begin()
    assert cluster.run_until(5.0, lambda: all(node.disk.snapshots for node in cluster.nodes.values()))
    cluster.healing.end_faults()
    for node in cluster.nodes.values():
        node.paused_since = cluster.now

    with pytest.raises(InvariantViolation, match="a healed cluster recovers") as violation:
        cluster.healing.run_until_recovered()
    usual_s = max(HEALING_S, HEALING_TIMEOUTS * options.election_timeout_s)
    assert violation.value.operands["within_s"] == pytest.approx(usual_s)


def cluster_that_sends_a_snapshot():
    """Return a healed cluster whose leader has just begun to send a snapshot, byte by byte, and its receiver."""
    options = attrs.evolve(Parameters().options, snapshot_chunk_bytes=1)
    cluster = SimulatedCluster(0, Parameters(nodes=3, options=options, snapshot_entries=5, proposals_rate=50.0))
    cluster.begin()
    assert cluster.run_until(5.0, lambda: cluster.leader is not None)
    receiver = next(node for node in cluster.nodes.values() if node is not cluster.leader)
    receiver.crash(CrashKind.POWER)
    cluster.run_until(cluster.now + 5.0)
    cluster.healing.end_faults()
    assert cluster.run_until(cluster.now + 5.0, cluster.healing._is_sending_snapshot)
    return cluster, receiver


def stall(cluster, receiver):
    receiver.paused_since = cluster.now


def lose_the_chunks_again_and_again(cluster, receiver):
    receiver.crash(CrashKind.POWER)
    receiver.disk.partial.clear()
    receiver.start()
    cluster.at(cluster.now + 0.5, lose_the_chunks_again_and_again, cluster, receiver)


def test_a_transfer_that_is_left_alone_ends_in_time():
    cluster, receiver = cluster_that_sends_a_snapshot()
    cluster.healing.run_until_recovered()
    assert receiver.machine.index == cluster.leader.machine.index


@pytest.mark.parametrize("disturb", [stall, lose_the_chunks_again_and_again])
def test_a_transfer_that_never_ends_gets_only_the_time_for_its_chunks(disturb):
    cluster, receiver = cluster_that_sends_a_snapshot()
    disturb(cluster, receiver)

    with pytest.raises(InvariantViolation, match="a healed cluster recovers") as violation:
        cluster.healing.run_until_recovered()
    usual_s = max(HEALING_S, HEALING_TIMEOUTS * cluster.parameters.options.election_timeout_s)
    assert usual_s < violation.value.operands["within_s"] <= usual_s + TRANSFERS * CHUNK_S * SNAPSHOT_BYTES_MAX
