"""Tests the pictures that the model builds from observations."""

import ast
from pathlib import Path

import attrs
import pytest

import swarmtui.console.model
from swarmtui.console.actions.risk import predict
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import HostSeen, NodeLost
from swarmtui.health.managers.partitions import largest_side_size
from swarmtui.health.managers.quorum import QuorumHealth, QuorumState
from swarmtui.objects.older_wording import abbreviate
from swarmtui.objects.records import Service, UpdateStatus
from swarmtui.objects.states import TaskState, UpdateState
from swarmtui.util.durations import format_age, format_duration
from tests.console.support.scenes import project_header


def test_the_model_imports_no_ui_async_or_io_library() -> None:
    forbidden = {"textual", "trio", "asyncio", "rich", "random", "socket", "threading"}
    for file in Path(swarmtui.console.model.__file__).parent.glob("*.py"):
        for node in ast.walk(ast.parse(file.read_text())):
            names = [node.module or ""] if isinstance(node, ast.ImportFrom) else []
            names += [alias.name for alias in node.names] if isinstance(node, ast.Import) else []
            assert not {name.partition(".")[0] for name in names} & forbidden, file.name


@pytest.mark.parametrize(
    ("voters", "up", "held", "word", "sentence"),
    [
        (5, 5, True, "HEALTHY", "5 of 5 up, 3 needed: 2 may fail"),
        (5, 4, True, "DEGRADED", "4 of 5 up, 3 needed: 1 may fail"),
        (5, 3, True, "AT RISK", "3 of 5 up, 3 needed: one more failure stops writes"),
        (5, 4, False, "NO LEADER", "4 of 5 up, 3 needed: no writes"),
        (5, 2, False, "NO QUORUM", "2 of 5 up, 3 needed: no writes"),
        (3, 3, True, "HEALTHY", "3 of 3 up, 2 needed: 1 may fail"),
        (3, 2, True, "AT RISK", "2 of 3 up, 2 needed: one more failure stops writes"),
        (7, 5, True, "DEGRADED", "5 of 7 up, 4 needed: 1 may fail"),
        (1, 1, True, "HEALTHY", "1 of 1 up, 1 needed: one more failure stops writes"),
    ],
)
def test_each_quorum_state_has_its_label_and_sentence(
    voters: int, up: int, held: bool, word: str, sentence: str
) -> None:
    quorum = QuorumState(voters, up, held)
    assert (quorum.health_label, quorum.description) == (word, sentence)


def test_a_cut_counts_only_the_largest_side() -> None:
    pairs = {frozenset((one, other)) for one in ("n1", "n2") for other in ("n3", "n4", "n5")}
    assert largest_side_size(["n1", "n2", "n3", "n4", "n5"], pairs) == 3
    assert largest_side_size(["n1", "n2", "n3"], pairs) == 2
    assert largest_side_size([], pairs) == 0


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.0831, "83 ms"), (0.0001, "1 ms"), (0.61, "0.6 s"), (9.96, "10 s"), (31, "31 s"), (185, "3m05s")],
)
def test_measured_durations_are_rounded(seconds: float, text: str) -> None:
    assert format_duration(seconds) == text


@pytest.mark.parametrize(("seconds", "text"), [(4, "4s"), (134, "2m14s"), (11_520, "3h12m"), (442_800, "5d03h")])
def test_elapsed_times_use_at_most_two_units(seconds: float, text: str) -> None:
    assert format_age(seconds) == text


def test_a_healthy_cluster_says_who_leads_and_that_services_run(observed) -> None:
    snapshot = observed.snapshot()
    assert snapshot.quorum.health is QuorumHealth.HEALTHY
    assert (snapshot.leadership.name, snapshot.leadership.term) == ("n1", 7)
    assert [service.name for service in snapshot.services] == ["agent", "flaky", "ticker", "web"]
    assert not any(service.is_below_desired for service in snapshot.services)
    assert snapshot.connection is ConnectionState.LIVE


def test_killing_the_leader_is_summed_up_in_measured_figures(observed) -> None:
    observed.cluster.apply_command("kill", "n1")
    observed.cluster.step(1.0, writes=1)
    snapshot = observed.snapshot()
    assert snapshot.node("n1").condition is NodeCondition.KILLED
    assert (snapshot.leadership.name, snapshot.leadership.term) == ("n3", 8)
    assert snapshot.banner.parts == (
        "n1 killed → n3 leads term 8 after 83 ms",
        "writes stopped for 96 ms",
        "web.1 moved from n1 to n5",
        "1 task replaced in 0.6 s, agent waits for n1",
    )
    assert snapshot.banner.settled
    assert [fault.text for fault in snapshot.faults] == ["n1 killed"]


def test_a_global_service_loses_its_last_replica_with_its_last_node(observed) -> None:
    prediction = predict(
        Invocation(("kill", *(f"n{number}" for number in range(1, 8)))), observed.model, observed.snapshot()
    )
    assert prediction is not None
    assert prediction.effect.last_replicas == ("agent", "flaky", "ticker", "web")


def test_a_follower_that_dies_stops_no_writes(observed) -> None:
    observed.cluster.apply_command("kill", "n4")
    observed.cluster.step(1.0, writes=1)
    assert observed.snapshot().banner.parts == (
        "n4 killed → n1 still leads term 7",
        "writes continued",
        "web.4 moved from n4 to n5",
        "1 task replaced in 0.6 s, agent waits for n4",
    )


def test_losing_the_quorum_says_what_is_needed_and_that_tasks_go_on(observed) -> None:
    for name in ("n1", "n2", "n3"):
        observed.cluster.apply_command("kill", name)
        observed.cluster.step(2.0)
    snapshot = observed.snapshot()
    assert snapshot.quorum.health is QuorumHealth.NO_QUORUM
    assert snapshot.quorum.description == "2 of 5 up, 3 needed: no writes"
    assert "running tasks keep running" in snapshot.banner.parts
    assert snapshot.banner.ink == "bad"


def test_healing_is_summed_up_in_the_banner(observed) -> None:
    observed.cluster.apply_command("kill", "n4")
    observed.cluster.step(2.0)
    observed.snapshot()
    observed.cluster.apply_command("start", "n4")
    observed.cluster.step(0.3)
    assert observed.snapshot().banner.parts == ("n4 started → back after 0.3 s",)
    observed.cluster.apply_command("partition", "n5")
    observed.cluster.step(1.0)
    observed.cluster.apply_command("heal")
    observed.cluster.step(0.2)
    observed.snapshot()
    assert observed.snapshot().banner.parts[0] == "network healed → reconnected after 0.2 s"


def test_in_a_partition_both_sides_are_seen(observed) -> None:
    observed.cluster.apply_command("partition", "n1", "n2")
    observed.cluster.step(0.5, writes=2)
    snapshot = observed.snapshot()
    assert (snapshot.leadership.name, snapshot.leadership.term) == ("n3", 8)
    assert snapshot.leadership.claims == (("n1", 7),)
    assert snapshot.node("n1").condition is NodeCondition.DOUBTED
    assert [node.name for node in snapshot.nodes if node.cut_off] == ["n1", "n2"]
    assert snapshot.quorum.health_label == "AT RISK"


def test_a_silent_node_is_not_shown_as_dead(observed) -> None:
    observed.cluster.silent.add("n4")
    for _ in range(6):
        observed.cluster.step(0.6)
    assert observed.snapshot().node("n4").condition is NodeCondition.SILENT
    observed.model.apply_observation(NodeLost("n4", "timed out"), observed.now)
    assert observed.snapshot().node("n4").condition is NodeCondition.SILENT


def test_a_refused_dial_is_evidence_of_death_without_a_host(observed) -> None:
    observed.model.apply_observation(HostSeen(None, "gone"), observed.now)
    observed.model.apply_observation(NodeLost("n4", "connection refused", refused=True), observed.now)
    assert observed.snapshot().node("n4").condition is NodeCondition.DOWN


def test_a_node_that_was_just_started_is_no_longer_down(observed) -> None:
    observed.cluster.apply_command("kill", "n4")
    member = observed.cluster.nodes["n4"]
    observed.cluster.now += 1.0
    member.power, member.power_since = type(member.power).RUNNING, observed.cluster.now
    observed.cluster.emit_host_report()  # the host has started the node, which has not responded yet
    assert observed.snapshot().node("n4").condition is NodeCondition.ASKING


def test_a_node_that_is_heard_again_is_no_longer_called_killed(observed) -> None:
    observed.cluster.apply_command("kill", "n4")
    member = observed.cluster.nodes["n4"]
    observed.cluster.now += 1.0
    member.power = type(member.power).RUNNING  # the node responds before the host reports it
    observed.cluster.emit_marks()
    assert observed.snapshot().node("n4").condition is NodeCondition.FOLLOWER


def test_the_snapshot_is_stale_when_all_nodes_are_silent(observed) -> None:
    last_heard = observed.now
    observed.cluster.silent.update(observed.cluster.nodes)
    for _ in range(10):
        observed.cluster.step(1.0)
    snapshot = observed.snapshot()
    assert snapshot.connection is ConnectionState.STALE
    assert snapshot.connection_since == pytest.approx(last_heard)
    assert snapshot.quorum.health is QuorumHealth.UNKNOWN
    assert snapshot.services  # the last known state is still shown


def test_tasks_on_a_dead_node_are_lost_since_its_death(observed) -> None:
    died = observed.now
    observed.cluster.apply_command("kill", "n4")
    observed.cluster.step(3.0)
    lost = [task for task in observed.snapshot().tasks if task.node == "n4" and task.is_lost]
    assert {task.service for task in lost} == {"agent", "web"}
    assert {task.since for task in lost} == {died}


def test_replaced_tasks_on_a_paused_node_are_unknown_rather_than_stopping(observed) -> None:
    """The managers have replaced the tasks, but the paused node cannot have stopped them."""
    observed.cluster.apply_command("pause", "n4")
    observed.cluster.step(4.0)
    observed.cluster.count_down("n4")
    snapshot = observed.snapshot()
    left = [task for task in snapshot.tasks if task.node == "n4"]
    assert [(task.name, task.is_unknown, task.since) for task in left] == [
        ("agent.n4", True, 0.0),
        ("web.4", True, 0.0),
    ]
    assert snapshot.service("web").text == "+1 unreachable on n4"
    assert [task.name for task in snapshot.node("n4").tasks] == ["agent.n4", "web.4"]  # still listed on their node
    observed.cluster.apply_command("heal")
    assert observed.snapshot().service("web").text == "1 stopping"


def test_an_update_that_was_paused_says_so(observed) -> None:
    web = observed.model.records.records_of(Service)[-1]
    message = "update paused due to failure or early termination of task web.1: task: non-zero exit (1)"
    paused = attrs.evolve(web, update_status=UpdateStatus(UpdateState.PAUSED, message=message))
    observed.cluster.services = (paused,)
    observed.cluster.emit_records(reset=True)
    snapshot = observed.snapshot()
    assert str(snapshot.headline) == "web UPDATE PAUSED"
    assert snapshot.service("web").text == "update paused at 5/5: web.1: exit 1"


def test_a_service_whose_tasks_completed_is_complete(observed) -> None:
    observed.cluster.end_without_restart("ticker", TaskState.COMPLETE)
    observed.cluster.emit_records()
    snapshot = observed.snapshot()
    assert snapshot.service("ticker").text == "complete"
    assert not any(service.is_below_desired for service in snapshot.services)
    assert "3 running · 1 complete" in project_header(observed)


def test_a_task_shut_down_before_assignment_does_not_count_as_stopping(observed) -> None:
    task = observed.cluster.place("web", 6, "", observed.now, TaskState.PENDING)
    observed.cluster.tasks[task.id] = attrs.evolve(task, desired_state=TaskState.SHUTDOWN)
    observed.cluster.emit_records()
    assert observed.snapshot().service("web").text == "running"


@pytest.mark.parametrize(
    ("error", "short"),
    [
        ("task: non-zero exit (1): flaky: the dice said 1", "exit 1: flaky: the dice said 1"),
        ("task: non-zero exit (-9)", "exit -9"),
        ("no suitable node (1 node not ready)", "no node fits: 1 node not ready"),
    ],
)
def test_errors_are_shortened_to_their_reason(error: str, short: str) -> None:
    assert abbreviate(error) == short


def test_the_banner_says_all_nodes_when_the_last_one_dies(observed) -> None:
    observed.model.apply_observation(HostSeen(None, "gone"), observed.now)
    for name in observed.cluster.nodes:
        observed.cluster.now += 0.5  # longer than SAME_STEP_S
        observed.model.apply_observation(NodeLost(name, "connection refused", refused=True), observed.now)
        observed.snapshot()
    assert observed.snapshot().banner.parts[0].startswith("all nodes ended → ")
