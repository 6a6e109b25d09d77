"""The manager's loops and simulated agents under random faults, and the detection of planted bugs."""

import attrs
import pytest

from swarmtui.manager.orchestrator.replicated import ReplicatedOrchestrator
from swarmtui.manager.reconciler import Decision, Moment
from swarmtui.manager.roles import RoleManager
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeRole, TaskState
from swarmtui.raft.options import RaftOptions
from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.parameters import NetworkParameters, Parameters
from swarmtui.sim.scheduling.transitions import TRANSITIONS

CALM = Parameters(nodes=3, duration_s=12.0, services=2, with_store=True)
WILD = attrs.evolve(
    CALM,
    nodes=5,
    network=NetworkParameters(delay_mean_s=0.005, loss=0.02),
    crashes_rate=0.5,
    kills_rate=0.3,
    pauses_rate=0.2,
    partitions_rate=0.3,
    stale_leaders_rate=0.2,
    transfers_rate=0.2,
)
VARIED = attrs.evolve(WILD, varied=True)
OVERLOADED = attrs.evolve(
    CALM,
    duration_s=4.0,
    services=3,
    options=RaftOptions(uncommitted_bytes_max=300),
    proposals_rate=60.0,
    network=NetworkParameters(delay_mean_s=0.02),
)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_services_converge_despite_faults(seed):
    cluster = SimulatedCluster(seed, WILD)
    cluster.run()
    assert cluster.counts["leaderships"] > 1
    assert cluster.counts["tasks started"] > 2


@pytest.mark.parametrize(
    "seeds", [range(3), pytest.param(range(3, 100), marks=[pytest.mark.release, pytest.mark.timeout(1800)])]
)
@pytest.mark.slow
def test_all_transitions_are_in_the_table_and_every_row_occurs(monkeypatch: pytest.MonkeyPatch, seeds: range):
    monkeypatch.setattr("swarmtui.manager.nodes.ORPHANED_AFTER_S", 0.5)
    seen = set()
    for seed in seeds:
        cluster = SimulatedCluster(seed, VARIED)
        cluster.run()
        seen.update(cluster.scheduling.transitions.seen)
    listed = {(loop, target) for loops, _, targets in TRANSITIONS for loop in loops for target in targets}
    unmet = {(loop, target) for loop, target in listed - seen if loop != "allocator" and target is not TaskState.NEW}
    assert len(unmet) <= (3 if len(seeds) == 3 else 0), unmet


@pytest.mark.parametrize(
    ("name", "wrong"),
    [
        ("orchestrator.reaper.is_removable", lambda task: task.desired_state is TaskState.REMOVE),
        ("scheduler.Scheduler.name", "enforcer"),
    ],
    ids=["deleted while it runs", "assigned by another loop"],
)
def test_a_transition_that_is_not_in_the_table_is_noticed(monkeypatch: pytest.MonkeyPatch, name: str, wrong: object):
    monkeypatch.setattr(f"swarmtui.manager.{name}", wrong)
    clusters = (SimulatedCluster(seed, attrs.evolve(CALM, varied=True)) for seed in range(1, 6))
    with pytest.raises(SimulationFailure, match="changes by the table"):
        list(map(SimulatedCluster.run, clusters))  # not every run scales a service down


@pytest.mark.slow
def test_a_cluster_without_faults_schedules_under_one_leader():
    cluster = SimulatedCluster(1, CALM)
    cluster.run()
    assert cluster.counts["leaderships"] == 1
    assert cluster.counts["tasks started"] > 2


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_proposals_refused_by_an_overloaded_leader_are_retried(seed):
    """A refused proposal must be retried, because the loops are only woken by applied entries."""
    cluster = SimulatedCluster(seed, OVERLOADED)
    cluster.run()
    assert cluster.counts["refused overload"] > 10
    assert cluster.counts["leaderships"] == 1


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 4))
def test_promotions_and_demotions_complete_despite_faults(seed):
    cluster = SimulatedCluster(seed, attrs.evolve(WILD, roles_rate=1.5))
    cluster.run()
    assert cluster.counts["memberships changed"] > 2
    assert cluster.counts["promoted again"] > 0


@pytest.mark.slow
def test_deleting_a_members_log_before_its_removal_is_noticed(monkeypatch: pytest.MonkeyPatch):
    """The planted bug records the worker role at once, so the host deletes a log that still counts for the quorum."""

    def too_early(roles: RoleManager, node: Node, moment: Moment) -> Decision | None:
        if node.role is NodeRole.WORKER:
            return None
        return roles._write_role(node, attrs.evolve(node, role=NodeRole.WORKER), "at once")

    monkeypatch.setattr(RoleManager, "_demote", too_early)
    with pytest.raises(SimulationFailure):
        SimulatedCluster(0, attrs.evolve(WILD, roles_rate=1.5)).run()


@pytest.mark.slow
def test_a_manager_that_does_nothing_is_noticed(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(ReplicatedOrchestrator, "step", lambda orchestrator, moment: [])
    with pytest.raises(SimulationFailure, match="runs at its count"):
        SimulatedCluster(1, CALM).run()


def test_an_update_that_replaces_nothing_is_noticed(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr("swarmtui.manager.orchestrator.update_slots._is_out_of_restarts", lambda slots, slot: True)
    with pytest.raises(SimulationFailure, match="no old task is meant to run"):
        SimulatedCluster(1, CALM).run()
