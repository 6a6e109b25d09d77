"""Regression tests for states that the console must not misreport."""

import attrs
import pytest

from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.model.happened.election_outlook import find_minority_leader
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import HostSeen, MarkSeen, NodeLost, RecordsSeen
from swarmtui.console.model.services import ServiceState
from swarmtui.console.panes.bars.badge import health_badge
from swarmtui.explain.services import explain_service
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.objects.records import Cluster
from swarmtui.objects.states import TaskState
from swarmtui.wire.node_calls import RecordsChanged

WHY = "task: non-zero exit (1): KeyError: 'database'"


def cut_off(observed, *names: str) -> None:
    """Partition these nodes off without an election, so that only the host reports it."""
    cluster = observed.cluster
    for name in names:
        cluster.nodes[name].side = 1
    cluster._fault("partition", f"partition {' '.join(names)}", list(cluster.nodes))
    cluster.emit_host_report()


def test_a_leader_cut_off_with_a_minority_is_doubted_at_once(observed) -> None:
    for name, left in (("n3", 2.3), ("n4", 3.1), ("n5", 3.9)):
        observed.cluster.nodes[name].timer = left
    observed.cluster.emit_marks()
    cut_off(observed, "n1", "n2")
    snapshot = observed.snapshot()
    assert snapshot.quorum.health is QuorumHealth.NO_LEADER
    assert snapshot.leadership.name == ""
    assert snapshot.leadership.claims == (("n1", 7),)
    assert snapshot.node("n1").condition is NodeCondition.DOUBTED
    assert snapshot.banner.parts[:2] == (
        "n1 n2 cut off → n1 is in the minority: it cannot commit",
        "election expected in 2 to 4 s",
    )


def test_a_follower_that_is_heard_again_counts_before_the_host_reports_the_healed_link(observed) -> None:
    cluster = observed.cluster
    cut_off(observed, "n4", "n5")
    for heard in (("n1id", "n2id", "n3id"), ("n1id", "n2id", "n4id")):
        cluster.now += 0.1
        cluster.emit(MarkSeen("n1", attrs.evolve(cluster.mark(cluster.nodes["n1"]), heard=heard)))
    assert observed.snapshot().node("n1").condition is NodeCondition.LEADER
    cluster.now += 0.1
    cluster.emit_host_report()  # the link was cut again
    assert observed.snapshot().node("n1").condition is NodeCondition.DOUBTED


def test_a_follower_in_a_pre_vote_still_counts(observed) -> None:
    cluster = observed.cluster
    cluster.now += 0.1
    cluster.emit(MarkSeen("n2", attrs.evolve(cluster.mark(cluster.nodes["n2"]), raft_role="pre-candidate")))
    assert observed.snapshot().node("n2").condition is NodeCondition.PRE_CANDIDATE
    assert observed.snapshot().quorum.health is QuorumHealth.HEALTHY


def test_a_leader_that_reports_no_quorum_is_not_shown_as_leader(observed) -> None:
    cluster = observed.cluster
    mark = attrs.evolve(cluster.mark(cluster.nodes["n1"]), heard=("n1id", "n2id"), holds_quorum=False)
    observed.model.apply_observation(MarkSeen("n1", mark), observed.now)
    minority_leader = find_minority_leader(observed.model.assessment(observed.now))
    assert minority_leader.description == "n1 reaches 2 of 5 managers: it cannot commit"
    assert observed.snapshot().quorum.health is QuorumHealth.NO_LEADER


def test_a_leader_with_a_full_disk_is_not_shown_as_healthy(observed) -> None:
    mark = observed.cluster.mark(observed.cluster.nodes["n1"])
    observed.cluster.emit(MarkSeen("n1", attrs.evolve(mark, refuses_writes=True)))
    assert health_badge(observed.snapshot()) == (" ✗ WRITES REFUSED ", "bad-fill")


def test_a_manager_promoted_again_is_counted_under_its_new_member_id(observed) -> None:
    """A node that is promoted again gets a new Raft member ID."""
    cluster = observed.cluster
    mark = attrs.evolve(cluster.mark(cluster.nodes["n1"]), heard=("n1id", "n2id.1", "n3id", "n4id", "n5id"))
    observed.model.apply_observation(MarkSeen("n1", mark), observed.now)
    assert observed.snapshot().quorum.up == 5


def test_a_crash_loop_is_reported_even_while_the_task_runs(observed) -> None:
    for _ in range(9):
        observed.cluster.step(4.0)
        task = next(
            task
            for task in observed.cluster.tasks.values()
            if task.service_name == "ticker" and not task.status.state.is_terminal
        )
        observed.cluster.change(task, TaskState.FAILED, WHY)
        observed.cluster.place("ticker", 1, "n7", observed.now)
        observed.cluster.emit_records(reset=True)
        for ended in [t for t in observed.cluster.tasks.values() if t.status.state is TaskState.FAILED][:-3]:
            del observed.cluster.tasks[ended.id]  # the managers keep only the last few
    observed.cluster.step(4.0)
    snapshot = observed.snapshot()
    ticker = snapshot.service("ticker")
    assert (ticker.running, ticker.wanted, ticker.state) == (1, 1, ServiceState.IN_TROUBLE)
    assert ticker.text == "crashing: 4 restarts in 16 s: KeyError: 'database'"
    assert ticker.text in str(explain_service(snapshot.facts.services[ticker.id], snapshot.facts))
    assert health_badge(snapshot) == (" ✗ ticker CRASHING ", "bad-fill")
    observed.cluster.step(61.0)
    assert health_badge(observed.snapshot()) == (" ● HEALTHY ", "good-fill")


def test_the_badge_is_not_healthy_while_a_service_lacks_tasks(observed) -> None:
    observed.cluster.scale("ticker", 2)
    observed.cluster.emit_records()
    assert health_badge(observed.snapshot()) == (" ◐ ticker 1/2 ", "warn-fill")
    observed.cluster.scale("web", 9)
    observed.cluster.emit_records()
    assert health_badge(observed.snapshot()) == (" ◐ 2 SERVICES INCOMPLETE ", "warn-fill")


def test_a_lost_quorum_is_worse_than_a_crashing_service(observed) -> None:
    for name in ("n1", "n2", "n3"):
        observed.cluster.apply_command("kill", name)
    assert health_badge(observed.snapshot())[0] == " ✗ NO QUORUM "


def test_service_colours_do_not_change_when_services_are_added(observed) -> None:
    before = {service.name: service.ink for service in observed.snapshot().services}
    cluster, model = observed.cluster, observed.cluster.services[1]
    for name in ("aaa", "fff", "www"):
        cluster.services = (*cluster.services, attrs.evolve(model, id=name, spec=attrs.evolve(model.spec, name=name)))
        cluster.emit_records()
    after = {service.name: service.ink for service in observed.snapshot().services}
    assert before.items() <= after.items()
    assert len(set(after.values())) == 7


@pytest.mark.parametrize("is_noted", [True, False])
def test_services_stopped_with_down_are_neither_lost_nor_starting(observed, is_noted: bool) -> None:
    cluster = observed.cluster
    if is_noted:
        settings = Cluster(id="c", name="demo", shutting_down=True)
        observed.model.apply_observation(RecordsSeen("n1", RecordsChanged(200, False, (settings,))), observed.now)
    else:  # without a quorum only the host knows
        cluster.event("host", "host", "shutting down, within 12 s")
    for name in cluster.nodes:
        observed.model.apply_observation(NodeLost(name, "connection refused", refused=True), observed.now)
    observed.model.apply_observation(HostSeen(None, "nobody listens"), observed.now)
    snapshot = observed.snapshot()
    assert snapshot.connection is ConnectionState.DOWN
    assert {service.text for service in snapshot.services} == {"stopped with swarmtui down"}
    assert not any(task.is_lost or task.is_running for task in snapshot.tasks)
    assert {node.condition for node in snapshot.nodes} == {NodeCondition.STOPPED}


def test_a_task_on_a_paused_node_does_not_count_as_running(observed) -> None:
    observed.cluster.apply_command("pause", "n4")
    snapshot = observed.snapshot()
    assert snapshot.service("web").text == "paused with n4"
    assert (snapshot.service("web").running, snapshot.service("web").wanted) == (4, 5)


def test_a_task_that_waits_for_its_turn_is_not_stuck(observed) -> None:
    task = observed.cluster.place("web", 6, "", observed.now, TaskState.PENDING)
    status = attrs.evolve(task.status, message="pending task scheduling")
    observed.cluster.tasks[task.id] = attrs.evolve(task, status=status)
    observed.cluster.scale("web", 6)
    observed.cluster.emit_records()
    assert observed.snapshot().service("web").state is ServiceState.STARTING


def test_the_tasks_of_a_dead_node_wait_for_a_leader_or_for_their_node(observed) -> None:
    for name in ("n1", "n2"):
        observed.cluster.apply_command("kill", name)
        observed.cluster.step(2.0)
        observed.snapshot()
    observed.cluster.apply_command("kill", "n3")
    parts = observed.snapshot().banner.parts
    assert "1 task waits for a leader, agent waits for n3" in parts
    assert len([task for task in observed.snapshot().node("n3").tasks if task.is_lost]) == 2
