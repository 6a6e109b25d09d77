"""The time that a simulated cluster gets to recover. A seed in `seeds.txt` covers a long transfer of a snapshot."""

from __future__ import annotations

import attrs
import pytest

from swarmtui.raft.errors import InvariantViolation
from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.healing import HEALING_S, HEALING_TIMEOUTS
from swarmtui.sim.parameters import Parameters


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
