"""After a failed fsync, recovery must not trust data that is only in the page cache (Rebello et al., ATC 2020).

The same simulated clusters pass with the real recovery, and lose acknowledged writes with one that reads the cache.
"""

import pytest

from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.hardware.simulated_files import SimulatedFile
from swarmtui.sim.parameters import Parameters

pytestmark = pytest.mark.slow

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


def test_recovery_from_the_disk_loses_no_write():
    assert not any(map(failed, SEEDS))


def test_recovery_from_the_page_cache_is_noticed(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(SimulatedFile, "drop_cache", SimulatedFile.sync)
    assert any(map(failed, SEEDS))
