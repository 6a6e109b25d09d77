"""Quorum reads stay linearizable in runs with constant faults and stale leaders."""

from collections import Counter

import attrs
import pytest

from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.parameters import NetworkParameters, Parameters

SEEDS = range(50)  # about one seed in eight finds the rarest planted bug
STORMY = Parameters(
    nodes=3,
    duration_s=5.0,
    network=NetworkParameters(delay_mean_s=0.005),
    clients=6,
    client_rate=100.0,
    client_patience_s=0.5,
    keys=2,
    attested=0.9,
    with_store=True,
    stale_leaders_rate=1.0,
    pauses_rate=1.0,
    partitions_rate=1.0,
    one_way_rate=0.5,
    fault_s=0.5,
)
KINDS = {
    "three managers": STORMY,
    "five that crash": attrs.evolve(STORMY, nodes=5, crashes_rate=1.5, kills_rate=0.5),
    "members that come and go": attrs.evolve(STORMY, changes_rate=6.0, changes_together=0.5, pauses_rate=0.3),
    "managers that apply late": attrs.evolve(STORMY, apply_late_s=0.1, batching=0.5, snapshot_entries=10),
}


@pytest.mark.parametrize(
    "kind",
    [pytest.param(kind, marks=pytest.mark.slow if kind == "three managers" else pytest.mark.release) for kind in KINDS],
)
def test_attested_reads_are_linearizable(kind):
    counts: Counter[str] = Counter()
    for seed in SEEDS:
        cluster = SimulatedCluster(seed, KINDS[kind])
        cluster.run()
        counts.update(cluster.counts)
    assert counts["attested reads"] > 100
    assert counts["attested reads not served"] > 100
