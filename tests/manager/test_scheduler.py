"""Filters, explanations, ranking, guards and the enforcer."""

import pytest

from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.operations import Advance, Create, Require
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, NodeDescription, NodeStatus, Task
from swarmtui.objects.specs import NodeSpec, Placement, Resources, RestartPolicy
from swarmtui.objects.states import Availability, NodeRole, RestartCondition, TaskState
from tests.manager.minicluster import MiniCluster, Program

NODE = Node(
    id="abc",
    spec=NodeSpec(name="n1", labels={"zone": "A", "empty": ""}),
    role=NodeRole.MANAGER,
    description=NodeDescription(hostname="host1", os="linux", architecture="x86_64"),
    status=NodeStatus(address="10.1.2.3:7000"),
)


@pytest.mark.parametrize(
    ("constraint", "fits"),
    [
        ("node.labels.zone == a", True),
        ("node.labels.zone==A", True),
        ("node.labels.zone != a", False),
        ("node.labels.zone != b", True),
        ("node.labels.rack == r1", False),
        ("node.labels.rack != r1", True),
        ("node.id == ABC", True),
        ("node.hostname == host1", True),
        ("node.hostname != host1", False),
        ("node.role == manager", True),
        ("node.role == worker", False),
        ("node.platform.os == Linux", True),
        ("node.platform.arch != x86_64", False),
        ("node.ip == 10.1.2.3", True),
        ("node.ip == 10.1.0.0/16", True),
        ("node.ip != 10.1.0.0/16", False),
        ("node.ip == nonsense", False),
        ("engine.labels.x != y", True),
        ("node.colour == red", False),
        ("node.colour != red", False),
        ("nonsense", False),
    ],
)
def test_constraints_match_node_attributes_and_labels(constraint: str, fits: bool) -> None:
    assert meets_placement(NODE, Placement(constraints=(constraint,))) is fits
    assert meets_placement(NODE, Placement(constraints=("node.id == abc", constraint))) is fits


def errors(cluster: MiniCluster, name: str = "web") -> set[str]:
    return {task.status.error for task in cluster.tasks(name) if task.status.state is TaskState.PENDING}


def test_explains_most_frequent_reason_first() -> None:
    cluster = MiniCluster(5)
    cluster.run(0.5)
    cluster.edit_node("n1", availability=Availability.PAUSE)
    cluster.drain("n2")
    cluster.service(replicas=2, constraints=("node.labels.zone == nowhere",))
    cluster.run(0.1)
    expected = "3 nodes do not satisfy the placement constraints; 2 nodes not available for new tasks"
    assert errors(cluster) == {f"no suitable node ({expected})"}
    in_full = "3 nodes do not satisfy node.labels.zone == nowhere; 2 nodes not available for new tasks"
    assert {task.status.detail_with_constraints for task in cluster.tasks()} == {in_full}


def test_the_explanation_handles_one_node_and_no_nodes() -> None:
    cluster = MiniCluster(1)
    cluster.run(0.5)
    cluster.drain("n1")
    cluster.service()
    cluster.run(0.1)
    assert errors(cluster) == {"no suitable node (1 node not available for new tasks)"}
    empty = MiniCluster(0)
    empty.service()
    empty.run(0.1)
    assert errors(empty) == {"no suitable node (there are no nodes)"}


def test_reservations_hold_tasks_back_until_capacity_frees(cluster: MiniCluster) -> None:
    cluster.service("big", 3, cpus=3)
    cluster.run(0.1)
    cluster.service("other", 1, cpus=2)
    cluster.run(0.1)
    assert errors(cluster, "other") == {"no suitable node (3 nodes have insufficient CPU or memory)"}
    cluster.scale("big", 2)
    cluster.run(0.1)
    assert len(cluster.running("other")) == 1


def test_reservations_count_until_the_task_has_really_stopped(cluster: MiniCluster) -> None:
    cluster.programs["big"] = Program(stop_s=5.0)
    cluster.service("big", 3, cpus=3)
    cluster.run(0.1)
    cluster.service("other", 1, cpus=2)
    cluster.remove_service("big")
    cluster.run(4.0)
    assert errors(cluster, "other")
    cluster.run(1.5)
    assert len(cluster.running("other")) == 1


def test_max_replicas_limits_the_tasks_per_node(cluster: MiniCluster) -> None:
    cluster.service(replicas=8, max_per_node=2)
    cluster.run(0.1)
    assert cluster.spread() == {"n1": 2, "n2": 2, "n3": 2}
    assert errors(cluster) == {"no suitable node (3 nodes are at the max replicas limit)"}
    cluster.add_node("n4")
    cluster.run(1.0)
    assert len(cluster.running()) == 8


def test_tasks_spread_evenly_over_zones_of_different_sizes() -> None:
    cluster = MiniCluster(6, zones="aaabbc")
    cluster.run(0.5)
    cluster.service(replicas=9, spread=("node.labels.zone",))
    cluster.run(0.1)
    zone = {f"n{i}": z for i, z in enumerate("aaabbc", 1)}
    held = [zone[task.node_id] for task in cluster.running()]
    assert {z: held.count(z) for z in "abc"} == {"a": 3, "b": 3, "c": 3}


def test_spread_within_a_zone_goes_to_the_emptiest_node() -> None:
    cluster = MiniCluster(4, zones="aabb")
    cluster.run(0.5)
    cluster.service("other", 2, constraints=("node.hostname == n1",))
    cluster.run(0.1)
    cluster.service(replicas=2, spread=("node.labels.zone",))
    cluster.run(0.1)
    assert cluster.on("n1") == []
    assert len(cluster.on("n2")) == 1


def test_five_failures_on_a_node_make_it_the_last_choice() -> None:
    cluster = MiniCluster(2)
    cluster.run(0.5)
    cluster.service("ballast", 3, constraints=("node.hostname == n2",))
    cluster.run(0.1)
    cluster.programs["web"] = Program(ends=0.2, code=1)
    cluster.service(replicas=1, restart=RestartPolicy(delay_ns=SECOND_NS // 2))
    cluster.run(20.0)
    placed = [node for name, node in cluster.placed if name == "web.1"]
    assert placed[:5] == ["n1"] * 5
    assert "n2" in placed[5:8]


def test_a_drain_that_is_committed_first_conflicts_with_the_assignment(cluster: MiniCluster) -> None:
    """The scheduler has chosen n1, but its transaction comes after the drain in the log."""
    for name in ("n2", "n3"):
        cluster.drain(name)
    cluster.settle()
    cluster.service(replicas=1)
    cluster.lag = 1.0  # nothing is applied
    for _ in range(3):
        cluster.round()
    while not any(
        isinstance(op, Require) and op.id == "n1" for b in cluster.in_flight for op in b.transaction.operations
    ):
        batch = cluster.in_flight.popleft()
        cluster.manager.on_outcome(batch, cluster.commit(batch.transaction).verdict, cluster.moment)
        cluster.round()
    cluster.drain("n1")
    cluster.lag = 0.0
    cluster.run(0.1)
    (task,) = cluster.tasks()
    assert task.node_id == ""
    assert task.status.error == "no suitable node (3 nodes not available for new tasks)"
    cluster.activate("n3")
    cluster.run(0.1)
    assert cluster.spread() == {"n1": 0, "n2": 0, "n3": 1}


def test_pending_assignments_count_towards_node_usage(cluster: MiniCluster) -> None:
    """The second service is scheduled before the first one's assignments are applied."""
    cluster.run(0.1)
    cluster.lag = 1.0  # only the test applies proposals
    for name, replicas in (("a", 2), ("b", 1)):
        cluster.service(name, replicas)
        cluster.round()
        creation = cluster.in_flight.pop()
        cluster.manager.on_outcome(creation, cluster.commit(creation.transaction).verdict, cluster.moment)
        cluster.round()
    assert len(cluster.in_flight) == 2
    assert [task.node_id for task in cluster.store.tasks()] == ["", "", ""]
    cluster.lag = 0.0
    cluster.run(0.5)
    assert sorted(task.node_id for task in cluster.store.tasks()) == ["n1", "n2", "n3"]


def test_removing_a_label_evicts_the_tasks_that_need_it(cluster: MiniCluster) -> None:
    cluster.service(replicas=2, constraints=("node.labels.zone == a",))
    cluster.run(0.1)
    assert cluster.spread() == {"n1": 2, "n2": 0, "n3": 0}
    cluster.edit_node("n1", labels={})
    cluster.run(2.0)
    rejected = [task for task in cluster.tasks() if task.status.state is TaskState.REJECTED]
    assert len(rejected) == 2
    assert rejected[0].status.error == "its node no longer satisfies the placement constraints"
    assert not cluster.agents["n1"].running()
    assert errors(cluster) == {"no suitable node (3 nodes do not satisfy the placement constraints)"}
    cluster.edit_node("n2", labels={"zone": "a"})
    cluster.run(2.0)
    assert cluster.spread() == {"n1": 0, "n2": 2, "n3": 0}


def test_a_node_with_fewer_resources_has_its_newest_tasks_evicted(cluster: MiniCluster) -> None:
    cluster.service("old", 1, cpus=2, constraints=("node.hostname == n1",))
    cluster.run(0.1)
    cluster.service("new", 1, cpus=2, constraints=("node.hostname == n1",))
    cluster.run(0.1)
    cluster.resources = Resources(3_000_000_000, 8 << 30)
    cluster.break_session("n1")
    cluster.run(2.0)
    assert len(cluster.running("old")) == 1
    assert cluster.running("new") == []


def test_paused_node_is_left_alone_by_the_enforcer(cluster: MiniCluster) -> None:
    cluster.service(replicas=1, constraints=("node.labels.zone == a",))
    cluster.run(0.1)
    cluster.edit_node("n1", labels={}, availability=Availability.PAUSE)
    cluster.run(1.0)
    assert cluster.spread()["n1"] == 1


def test_assignments_are_guarded_by_the_version_of_their_node(cluster: MiniCluster) -> None:
    cluster.service(replicas=3)
    cluster.run(0.1)
    for transaction in cluster.transactions:
        nodes = {op.node_id for op in transaction.operations if isinstance(op, Advance) and op.node_id}
        guards = {op.id for op in transaction.operations if isinstance(op, Require) and op.table == Node.TABLE}
        assert nodes <= guards


def test_a_task_created_as_new_is_allocated(cluster: MiniCluster) -> None:
    cluster.service("web", 0)
    task = Task(id="t1", service_id="id-web", service_name="web", slot=1)
    cluster.apply(Create(task))
    cluster.round()
    assert cluster.tasks()[0].status.state >= TaskState.PENDING


def test_a_global_task_that_does_not_fit_holds_no_reservation(cluster: MiniCluster) -> None:
    cluster.service("huge", None, cpus=100)
    cluster.run(0.1)
    cluster.service("small", 3, cpus=1)
    cluster.service("agent", None, cpus=1)
    cluster.run(0.1)
    assert cluster.spread("small") == cluster.spread("agent") == {"n1": 1, "n2": 1, "n3": 1}

    cluster.lead()
    cluster.scale("small", 6)
    cluster.run(5.0)
    assert len(cluster.running("small")) == 6


@pytest.mark.parametrize("lag", [0.0, 0.9])
def test_of_two_global_services_that_do_not_fit_together_one_runs_and_then_the_other(cluster: MiniCluster, lag) -> None:
    cluster.service("a", None, cpus=3)
    cluster.service("b", None, cpus=3)
    cluster.lag = lag
    cluster.run(1.0)
    assert sorted(task.node_id for task in cluster.running("a") + cluster.running("b")) == ["n1", "n2", "n3"]
    cluster.remove_service("a")
    cluster.run(1.0)
    assert len(cluster.running("b")) == 3


def test_a_global_update_does_not_lose_its_room_to_a_waiting_replica(cluster: MiniCluster) -> None:
    cluster.service("agent", None, cpus=3)
    cluster.run(0.1)
    cluster.service("waiting", 3, cpus=3)
    cluster.run(0.1)
    cluster.respec("agent", None, cpus=3, args=("sleep", "2"))
    cluster.run(30.0)
    assert [task.spec.container_spec.args for task in cluster.running("agent")] == [("sleep", "2")] * 3
    assert cluster.running("waiting") == []


@pytest.mark.parametrize("replicas", [1, None], ids=["replicated", "global"])
@pytest.mark.parametrize("has_election", [False, True])
def test_a_pending_task_that_is_replaced_is_shut_down(cluster: MiniCluster, replicas, has_election) -> None:
    cluster.service(replicas=replicas, cpus=100)
    cluster.run(0.1)
    waiting = cluster.tasks()
    cluster.respec(replicas=replicas, cpus=1)
    if has_election:
        cluster.lead()
    cluster.run(30.0)
    assert len(cluster.running()) == len(waiting)
    statuses = [cluster.store.get(Task, task.id).status for task in waiting]
    assert {(status.state, status.error) for status in statuses} == {(TaskState.SHUTDOWN, "")}


def test_a_pending_task_of_a_drained_node_is_shut_down_and_comes_back_with_the_node(cluster: MiniCluster) -> None:
    cluster.service("big", 3, cpus=3)
    cluster.run(0.1)
    cluster.service(replicas=None, cpus=3, restart=RestartPolicy(max_attempts=1))
    cluster.run(0.1)
    cluster.drain("n1")
    cluster.run(1.0)
    assert [task.status.state for task in cluster.tasks() if task.node_id == "n1"] == [TaskState.SHUTDOWN]
    cluster.remove_service("big")
    cluster.activate("n1")
    cluster.run(5.0)
    assert len(cluster.running()) == 3


def test_reservations_limit_the_spread_and_the_rest_waits_for_a_new_node(cluster: MiniCluster) -> None:
    cluster.service("ballast", cpus=3, constraints=("node.hostname == n1",))
    cluster.run(0.1)
    cluster.service(replicas=11, cpus=1)
    cluster.run(0.1)
    assert cluster.spread() == {"n1": 1, "n2": 4, "n3": 4}
    cluster.add_node("n4")
    cluster.run(1.0)
    assert len(cluster.on("n4")) == 2


def test_a_task_that_has_ended_holds_no_reservation(cluster: MiniCluster) -> None:
    """Neither the scheduler counts it, nor the enforcer, which looks at every node after an election."""
    cluster.programs["once"] = Program(ends=0.2, code=0)
    cluster.service("once", 3, cpus=3, restart=RestartPolicy(condition=RestartCondition.NONE))
    cluster.run(0.1)
    cluster.service(replicas=3, cpus=3)
    cluster.run(1.0)
    running = cluster.running()
    assert len(running) == 3
    cluster.lead()
    cluster.run(5.0)
    assert cluster.running() == running
