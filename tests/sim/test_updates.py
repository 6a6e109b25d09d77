"""Simulated updates with good and bad versions, every restart policy, and random interruptions."""

from collections import Counter

import attrs
import pytest

from swarmtui.objects.records import Node, NodeStatus
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import NodeState, TaskCause, TaskState, UpdateState
from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.parameters import Parameters
from swarmtui.sim.scheduling.update_verdicts import waits_for_registration
from tests.health.records import task

INTERRUPTED = Parameters(
    duration_s=15.0,
    services=2,
    updates=True,
    with_store=True,
    kills_rate=0.2,
    partitions_rate=0.05,
    transfers_rate=0.1,
    power_cuts_rate=0.05,
    pauses_rate=0.05,
)


def run(seeds: range) -> Counter[str]:
    counts: Counter[str] = Counter()
    for seed in seeds:
        cluster = SimulatedCluster(seed, INTERRUPTED)
        cluster.run()
        counts += cluster.counts
    return counts


@pytest.mark.parametrize(
    ("node_state", "node_version", "cause", "is_exempt"),
    [
        (NodeState.UNKNOWN, 5, "", True),
        (NodeState.READY, 11, TaskCause.NO_NODE, True),  # it has registered since the scheduler tried the task
        (NodeState.READY, 9, TaskCause.NO_NODE, False),
        (NodeState.READY, 11, "", False),
    ],
)
def test_an_update_may_complete_without_a_node_that_has_only_just_registered(
    node_state, node_version, cause, is_exempt
):
    pending = task(0, TaskState.PENDING, version=10)
    pending = attrs.evolve(pending, status=attrs.evolve(pending.status, cause=cause))
    node = Node(id="id1", version=node_version, status=NodeStatus(state=node_state), spec=NodeSpec(name="n1"))
    assert waits_for_registration(pending, node) == is_exempt
    assert not waits_for_registration(task(0, TaskState.ASSIGNED, version=10), node)


@pytest.mark.slow
def test_update_verdicts_match_what_the_programs_did():
    assert run(range(1))["updates updating"]


@pytest.mark.parametrize(
    "seeds", [pytest.param(range(1, 18), marks=pytest.mark.slow), pytest.param(range(18, 70), marks=pytest.mark.soak)]
)
@pytest.mark.timeout(600)
def test_every_kind_of_update_verdict_occurs_and_is_correct(seeds):
    counts = run(seeds)
    assert counts["leaderships"] > len(seeds)
    assert counts["downs"]
    assert all(
        counts[f"orders {order}"]
        for order in ("apply_restart", "apply_start", "apply_stop", "with_labeled_forced_update", "scaled_to_zero")
    )
    assert all(counts[f"updates {state}"] for state in UpdateState if state is not UpdateState.ROLLBACK_PAUSED)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("place", "planted", "rule"),
    [
        ("manager.orchestrator.monitoring.Monitoring._monitor_s", 0.5, "completed means"),
        (
            "manager.orchestrator.update_and_rollback._has_too_many_failures",
            lambda facts: False,
            "completed means|a verdict|no old task",
        ),
        ("objects.slots.outcomes.ended_by_itself", lambda task: task.status.state.is_terminal, "fails no good update"),
    ],
)
def test_a_planted_fault_is_noticed(monkeypatch, place, planted, rule):
    monkeypatch.setattr(f"swarmtui.{place}", planted)
    with pytest.raises(SimulationFailure, match=rule):
        run(range(40))
