"""How far a service is from its desired state, computed from its tasks."""

import attrs

from swarmtui.commands.cluster.waiting.services import _build_progress
from swarmtui.health.convergence import compute_convergence
from swarmtui.health.slot_progress import SlotMark
from swarmtui.health.troubles import diagnose_service
from swarmtui.health.verdict import judge_service
from swarmtui.objects.counting import recorded_replica_counts
from swarmtui.objects.records import NodeStatus, Task, TaskStatus
from swarmtui.objects.specs import (
    ContainerSpec,
    GlobalMode,
    NodeSpec,
    Placement,
    ReplicatedMode,
    RestartPolicy,
)
from swarmtui.objects.states import Availability, NodeState, RestartCondition, TaskState
from tests.health.records import NODES, TEMPLATE, WEB, task


def test_a_service_has_converged_when_all_slots_run():
    standing = compute_convergence(WEB, [task(1, TaskState.RUNNING), task(2, TaskState.RUNNING)], NODES)
    assert standing.is_converged
    assert (standing.running, standing.wanted) == (2, 2)


def test_a_scale_down_has_not_converged_before_the_leader_has_stopped_a_starting_task():
    none = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=ReplicatedMode(0)))
    assert not compute_convergence(none, [task(1, TaskState.STARTING)], NODES).is_settled
    tasks = [task(1, TaskState.RUNNING), task(2, TaskState.RUNNING), task(3, TaskState.STARTING)]
    assert not compute_convergence(WEB, tasks, NODES).is_settled


def test_a_task_on_a_down_node_is_not_counted():
    down = [attrs.evolve(NODES[0], status=NodeStatus(NodeState.DOWN)), NODES[1]]
    tasks = [
        task(1, TaskState.RUNNING, node="id1", desired=TaskState.SHUTDOWN),
        task(1, TaskState.RUNNING, node="id2"),
        task(2, TaskState.RUNNING, node="id2"),
    ]
    assert compute_convergence(WEB, tasks, down).is_converged
    assert compute_convergence(WEB, tasks, NODES).surplus == 1
    assert recorded_replica_counts(WEB, tasks[:1], {"id1"}) == (0, 2)


def test_a_slot_that_waits_for_a_replacement_has_not_ended_with_an_earlier_task():
    down = [attrs.evolve(NODES[0], status=NodeStatus(NodeState.DOWN)), NODES[1]]
    earlier = task(1, TaskState.SHUTDOWN, node="id2", desired=TaskState.SHUTDOWN, spec_version=10)
    lost = task(1, TaskState.RUNNING, node="id1", spec_version=11)
    standing = compute_convergence(WEB, [earlier, lost, task(2, TaskState.RUNNING, node="id2")], down)
    assert (standing.running, standing.ended, standing.failures) == (1, 0, ())


def test_outdated_tasks_do_not_count_as_converged():
    old = attrs.evolve(TEMPLATE, container_spec=ContainerSpec(args=("old",)))
    standing = compute_convergence(WEB, [task(1, TaskState.RUNNING, spec=old), task(2, TaskState.RUNNING)], NODES)
    assert standing.running == 1
    assert standing.slots[0].mark is SlotMark.MOVING
    assert not standing.is_settled


def test_a_change_of_constraints_alone_leaves_tasks_current():
    loose = attrs.evolve(TEMPLATE, placement=Placement(("node.role == worker",)))
    assert compute_convergence(
        WEB, [task(1, TaskState.RUNNING, spec=loose), task(2, TaskState.RUNNING)], NODES
    ).is_converged


def test_a_task_that_violates_the_new_constraints_is_outdated():
    """Otherwise `service update` would report convergence before the updater has moved the task."""
    template = attrs.evolve(TEMPLATE, placement=Placement(("node.hostname == n2",)))
    service = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, task_template=template))
    before = [task(1, TaskState.RUNNING, node="id1"), task(2, TaskState.RUNNING, node="id2")]
    standing = compute_convergence(service, before, NODES)
    assert (standing.running, standing.outdated, standing.is_converged) == (1, 1, False)
    assert [slot.mark for slot in standing.slots] == [SlotMark.MOVING, SlotMark.RUNNING]
    ended = [ended_task(1, TaskState.COMPLETE, node="id1"), ended_task(2, TaskState.COMPLETE, node="id2")]
    assert [compute_convergence(service, [each], NODES).ended for each in ended] == [0, 1]


def test_an_unplaceable_slot_settles_the_service_with_a_reason():
    pending = task(2, TaskState.PENDING, node="", status=TaskStatus(TaskState.PENDING, error="no suitable node (x)"))
    standing = compute_convergence(WEB, [task(1, TaskState.RUNNING), pending], NODES)
    assert not standing.is_converged
    assert standing.is_settled
    assert standing.stuck == ("no suitable node (x)",)
    assert standing.slots[1].mark is SlotMark.FAILED


def test_an_update_blocked_by_an_unplaceable_slot_is_settled():
    """Otherwise `up` would wait until its timeout."""
    old = attrs.evolve(TEMPLATE, container_spec=ContainerSpec(args=("old",)))
    pending = task(1, TaskState.PENDING, node="", status=TaskStatus(TaskState.PENDING, error="no suitable node (x)"))
    behind = task(2, TaskState.RUNNING, spec=old)
    standing = compute_convergence(WEB, [pending, behind], NODES)
    assert (standing.running, standing.unplaceable, standing.outdated) == (0, 1, 1)
    assert standing.is_settled
    assert not compute_convergence(WEB, [task(1, TaskState.PREPARING), behind], NODES).is_settled


def test_new_and_restarting_slots_are_marked_waiting_and_moving():
    tasks = [
        task(1, TaskState.NEW, node=""),
        task(2, TaskState.FAILED, status=TaskStatus(TaskState.FAILED, error="task: non-zero exit (1)")),
    ]
    standing = compute_convergence(WEB, tasks, NODES)
    assert [slot.mark for slot in standing.slots] == [SlotMark.WAITING, SlotMark.MOVING]
    assert standing.slots[1].text == "failed: task: non-zero exit (1)"


def test_a_global_service_has_one_slot_per_node():
    service = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=GlobalMode()))
    standing = compute_convergence(service, [task(0, TaskState.RUNNING), task(0, TaskState.READY, node="id2")], NODES)
    assert [slot.name for slot in standing.slots] == ["n1", "n2"]
    assert (standing.running, standing.wanted) == (1, 2)


def test_zero_replicas_converge_at_once():
    service = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=ReplicatedMode(0)))
    assert compute_convergence(service, [], NODES).is_converged


ONCE = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=ReplicatedMode(2)))


def ended_task(slot: int, state: TaskState, error: str = "", **changes) -> Task:
    """Return a task that has ended and will not be restarted."""
    return task(slot, state, desired=TaskState.SHUTDOWN, status=TaskStatus(state, error=error), **changes)


def test_a_completed_task_that_is_not_restarted_settles_the_service():
    standing = compute_convergence(ONCE, [ended_task(1, TaskState.COMPLETE), task(2, TaskState.RUNNING)], NODES)
    assert not standing.is_converged
    assert standing.is_settled
    assert standing.is_over
    assert standing.failure_summary == ""
    assert standing.slots[0].text == "complete, not restarted"


def test_tasks_that_failed_for_good_report_their_error():
    failed = [ended_task(slot, TaskState.FAILED, "task: non-zero exit (3): no such table") for slot in (1, 2)]
    standing = compute_convergence(ONCE, failed, NODES)
    assert standing.is_over
    assert standing.failure_summary == (
        "2 of 2 tasks failed and will not be restarted: task: non-zero exit (3): no such table"
    )
    assert [slot.mark for slot in standing.slots] == [SlotMark.FAILED] * 2


def test_a_completed_task_stays_completed_when_its_node_goes_down():
    down = [attrs.evolve(NODES[0], status=NodeStatus(NodeState.DOWN)), NODES[1]]
    assert compute_convergence(
        ONCE, [ended_task(1, TaskState.COMPLETE), ended_task(2, TaskState.COMPLETE)], down
    ).is_over


def test_an_outdated_or_removed_task_does_not_count_as_ended():
    old = attrs.evolve(TEMPLATE, container_spec=ContainerSpec(args=("old",)))
    leaving = task(2, TaskState.FAILED, desired=TaskState.REMOVE)
    standing = compute_convergence(ONCE, [ended_task(1, TaskState.COMPLETE, spec=old), leaving], NODES)
    assert standing.ended == 0
    assert not standing.is_settled


def test_the_newest_task_is_chosen_by_log_index_not_by_time():
    """After the clock is set back, an old failed task has the later timestamp."""
    old = ended_task(1, TaskState.FAILED, "old", created_at=5_000.0, spec_version=11)
    new = ended_task(1, TaskState.COMPLETE, created_at=1_400.0, spec_version=12)
    assert (
        compute_convergence(
            attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=ReplicatedMode(1))), [old, new], NODES
        ).failures
        == ()
    )


def test_a_failed_task_with_a_replacement_does_not_count_as_ended():
    waiting = task(1, TaskState.ASSIGNED, desired=TaskState.READY, spec_version=2)
    standing = compute_convergence(ONCE, [ended_task(1, TaskState.FAILED), waiting], NODES)
    assert standing.ended == 0


def test_update_progress_shows_how_many_tasks_are_serving():
    """ "0 of 2 ready" would look like an outage."""
    old = attrs.evolve(TEMPLATE, container_spec=ContainerSpec(args=("old",)))
    standing = compute_convergence(WEB, [task(slot, TaskState.RUNNING, spec=old) for slot in (1, 2)], NODES)
    progress = _build_progress(WEB, standing, done=False, has_converged=False, why_stale="", wait_reason="")
    assert (progress.running, progress.wanted, progress.word, progress.text) == (0, 2, "updated", "2 serving")


def test_an_old_task_serves_while_its_successor_finds_no_node():
    old = attrs.evolve(TEMPLATE, container_spec=ContainerSpec(args=("old",)))
    new = task(1, TaskState.PENDING, node="", status=TaskStatus(TaskState.PENDING, error="no suitable node"))
    standing = compute_convergence(WEB, [new, *(task(slot, TaskState.RUNNING, spec=old) for slot in (1, 2))], NODES)
    assert (standing.serving_count, standing.is_settled) == (2, True)


def test_a_task_that_is_never_restarted_has_failed_with_its_node():
    once = attrs.evolve(TEMPLATE, restart_policy=RestartPolicy(RestartCondition.NONE))
    web = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, task_template=once))
    down = attrs.evolve(NODES[0], status=NodeStatus(NodeState.DOWN))
    drained = attrs.evolve(NODES[0], spec=NodeSpec("n1", availability=Availability.DRAIN))
    successor = task(1, TaskState.RUNNING, node="id2", spec=once)
    for node, state, why in ((down, TaskState.RUNNING, "n1 is down"), (drained, TaskState.SHUTDOWN, "n1 is drained")):
        lost = task(1, state, desired=TaskState.SHUTDOWN, spec=once)
        assert compute_convergence(web, [lost], [node]).failures == (why,)
        assert diagnose_service(web, [lost], compute_convergence(web, [lost], [node]), 0).see.endswith(
            "swarmtui start web"
        )
        assert compute_convergence(web, [lost, successor], [node, NODES[1]]).failures == ()


def test_up_restarts_a_service_with_a_task_that_failed_for_good():
    for state, names in ((TaskState.FAILED, ("web",)), (TaskState.COMPLETE, ())):
        tasks = (task(1, TaskState.RUNNING), task(2, state, desired=TaskState.SHUTDOWN))
        assert judge_service(WEB, tasks, NODES).has_ended == bool(names)


def test_a_global_service_has_not_failed_on_a_node_where_it_is_not_to_run():
    template = attrs.evolve(TEMPLATE, placement=Placement(constraints=("node.labels.zone != c",)))
    service = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=GlobalMode(), task_template=template))
    tasks = [task(0, TaskState.RUNNING, spec=template), ended_task(0, TaskState.SHUTDOWN, node="id2", spec=template)]
    others = {
        "drained": [attrs.evolve(NODES[1], spec=NodeSpec("n2", availability=Availability.DRAIN))],
        "paused": [attrs.evolve(NODES[1], spec=NodeSpec("n2", availability=Availability.PAUSE))],
        "down": [attrs.evolve(NODES[1], status=NodeStatus(NodeState.DOWN))],
        "no fit": [attrs.evolve(NODES[1], spec=NodeSpec("n2", labels={"zone": "c"}))],
        "removed": [],
    }
    for case, other in others.items():
        standing = compute_convergence(service, tasks, [NODES[0], *other])
        assert (standing.is_converged, standing.wanted, standing.failure_summary) == (True, 1, ""), case


def test_a_global_update_is_stuck_when_only_paused_nodes_are_left():
    agent = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=GlobalMode()))
    nodes = [NODES[0], attrs.evolve(NODES[1], spec=NodeSpec("n2", availability=Availability.PAUSE))]
    old = attrs.evolve(TEMPLATE, container_spec=ContainerSpec(args=("old",)))
    skipped = task(0, TaskState.RUNNING, node="id2", spec=old)
    assert not compute_convergence(agent, [task(0, TaskState.RUNNING, spec=old), skipped], nodes).is_settled
    standing = compute_convergence(agent, [task(0, TaskState.RUNNING), skipped], nodes)
    assert standing.stuck == ("n2 keeps its old task while its availability is pause",)
    assert (standing.is_settled, standing.running, standing.serving_count) == (True, 1, 2)
    replicas = [task(1, TaskState.RUNNING), attrs.evolve(skipped, slot=2)]
    assert compute_convergence(WEB, replicas, nodes).stuck == ()  # a replica moves to another node


def test_a_global_task_that_waits_for_its_own_node_is_not_stuck():
    """A stopping node keeps a pending replacement until it is marked down, which needs a quorum."""
    agent = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=GlobalMode()))
    waiting = task(0, TaskState.PENDING, status=TaskStatus(TaskState.PENDING, error="no suitable node"))
    stopping = attrs.evolve(NODES[0], status=NodeStatus(NodeState.DISCONNECTED))
    assert compute_convergence(agent, [waiting], [stopping]).stuck == ()
    assert compute_convergence(agent, [waiting], NODES).stuck == ("no suitable node",)


def test_a_task_that_is_still_starting_must_stop_before_a_scale_down_is_over():
    tasks = [
        task(1, TaskState.RUNNING),
        task(2, TaskState.RUNNING),
        task(3, TaskState.STARTING, desired=TaskState.REMOVE),
    ]
    assert not compute_convergence(WEB, tasks, NODES).is_converged


def crashed(slot: int, **changes) -> Task:
    status = TaskStatus(TaskState.FAILED, timestamp=100.0, error=f"slot {slot}")
    return task(slot, TaskState.FAILED, desired=TaskState.SHUTDOWN, status=status, **changes)


def test_failed_tasks_of_removed_slots_are_no_trouble():
    tasks = [task(1, TaskState.RUNNING), task(2, TaskState.RUNNING), crashed(3), crashed(4), crashed(5)]
    standing = compute_convergence(WEB, tasks, NODES)
    assert (standing.is_converged, len(standing.slots), diagnose_service(WEB, tasks, standing, 101.0)) == (
        True,
        2,
        None,
    )


def test_a_removed_slot_has_not_failed_before_a_scale_up_fills_it():
    template = attrs.evolve(TEMPLATE, restart_policy=RestartPolicy())
    service = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, task_template=template))
    tasks = [task(1, TaskState.RUNNING, spec=template), crashed(2, spec=template)]
    standing = compute_convergence(service, tasks, NODES)
    assert (standing.is_settled, standing.failures) == (False, ())


def test_failures_are_reported_only_for_as_many_slots_as_are_missing():
    template = attrs.evolve(TEMPLATE, restart_policy=RestartPolicy(max_attempts=1))
    service = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, task_template=template))
    ended = [crashed(slot, spec=template, spec_version=created) for slot, created in ((2, 9), (3, 5))]
    assert compute_convergence(service, [task(1, TaskState.RUNNING, spec=template), *ended], NODES).failures == (
        "slot 2",
    )
