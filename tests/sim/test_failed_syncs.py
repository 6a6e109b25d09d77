"""Disks that fail and recover: what only the page cache had must not be believed by the next process.

Goal: the simulator knows this failure (Rebello et al., USENIX ATC 2020). Method: clusters whose syncs fail again and again and whose
power goes now and then are well; the same clusters, with a recovery that reads what the kernel shows, forget what they
acknowledged.
"""

from __future__ import annotations

import pytest

from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.parameters import Parameters
from swarmtui.sim.simulated_files import SimulatedFile

FAILING = Parameters(
    nodes=3,
    duration_s=20.0,
    segment_bytes=65536,
    proposals_rate=30.0,
    disk_failures_rate=3.0,
    crashes_rate=1.0,
)
SEEDS = range(6)


def failed(seed: int) -> bool:
    try:
        SimulatedCluster(seed, FAILING).run()
    except SimulationFailure:
        return True
    return False


def test_recovery_that_reads_the_disk_is_well():
    assert not any(map(failed, SEEDS))


def test_recovery_that_reads_the_page_cache_is_found_wrong(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(SimulatedFile, "look_at_disk", SimulatedFile.sync)
    assert any(map(failed, SEEDS))
