"""Simulated quorum loss: a survivor starts a new epoch, new members join, and old members learn of their removal."""

import attrs
import pytest

from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.parameters import Parameters
from swarmtui.storage import recovery

LOST = Parameters(nodes=5, duration_s=2.0, clients=2, with_store=True, segment_bytes=4096, loses_majority=True)


@pytest.mark.slow
def test_a_survivor_starts_a_new_epoch_and_old_members_learn_of_their_removal():
    ghosts = 0
    for seed in range(8):
        cluster = SimulatedCluster(seed, LOST)
        cluster.run()
        assert cluster.counts["new epochs"] == 1
        ghosts += cluster.counts["ghosts"]
        assert cluster.leader is not None
        assert cluster.leader.core is not None
        assert cluster.leader.core.log.last > recovery.INDEXES_SKIPPED
    assert ghosts > 4


def test_an_epoch_that_does_not_remove_the_old_members_is_noticed(monkeypatch: pytest.MonkeyPatch):
    plan_new_epoch = recovery.plan_new_epoch

    def forgiving(holding: recovery.LogSummary, member: recovery.Member) -> tuple[int, int, recovery.Configuration]:
        index, term, configuration = plan_new_epoch(holding, member)
        return index, term, attrs.evolve(configuration, removed=())

    monkeypatch.setattr(recovery, "plan_new_epoch", forgiving)
    with pytest.raises(SimulationFailure):
        for_each_seed(8)


def for_each_seed(count: int) -> None:
    for seed in range(count):
        SimulatedCluster(seed, LOST).run()
