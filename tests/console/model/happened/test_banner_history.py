"""A row of "What happened" has its own time, and no later state rewords it."""

import re

import attrs
import pytest

from swarmtui.console.model.happened.rollback_banners import ROLLBACK_SHOWN_S
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import EventSeen, HostSeen, MarkSeen, NodeLost, RecordsSeen
from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.panes.nodes.node_cards import build_card
from swarmtui.console.view import View
from swarmtui.host.fault_events import fault_events
from swarmtui.host.faults import FaultTable
from swarmtui.objects.events import Event
from swarmtui.objects.faults.fault_kinds import FAULT_KINDS, FaultKind
from swarmtui.objects.records import Service, UpdateStatus
from swarmtui.objects.states import UpdateState
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import RecordsChanged
from tests.console.support.service_faults import CUT
from tests.console.support.timelines import stream_of, timeline_of


def headings(snapshot) -> list[str]:
    return [row.parts[0] for row in sorted([*snapshot.earlier_banners, snapshot.banner], key=lambda row: row.since)]


def change_faults(observed, before: FaultTable, after: FaultTable) -> None:
    for text, data in fault_events(before, after):
        observed.cluster.emit(EventSeen(Event(observed.now, "you", 1, "fault", text, data=data.as_dict())))
    observed.cluster.faults = list(after.reports())
    observed.cluster.emit_host_report()
    observed.cluster.step(1)


def what_happened(observed) -> str:
    view = View(observed.snapshot(), observed.model.log, (), observed.model.output, observed.now)
    return "\n".join("".join(text for text, _ in row) for row in WhatHappenedPane().draw(view, 100, 12))


def test_history_does_not_take_a_report_in_flight_during_a_kill_for_a_restart() -> None:
    stream = stream_of([])
    now, before = stream[-1][0] + 5, next(seen.report for _, seen in stream if isinstance(seen, HostSeen))
    killed = FaultTable(("n1",)).add_power_fault(FaultKind.KILL, "n1", now).reports()
    stream += [
        (now + 0.01, EventSeen(Event(now, "you", 1, "fault", "kill n1"))),
        (now + 0.02, HostSeen(before)),
        (now + 0.03, HostSeen(attrs.evolve(before, faults=killed))),
    ]
    snapshot = timeline_of(stream).state_at(now + 1)[0].snapshot(now + 1)
    assert [row.cause for row in (*snapshot.earlier_banners, snapshot.banner)] == ["n1 killed"]
    assert len(snapshot.faults) == 1


def test_a_later_election_is_not_blamed_on_a_dead_follower(observed) -> None:
    cluster = observed.cluster
    cluster.apply_command("pause", "n4")
    cluster.step(5)
    cluster.nodes["n1"].raft_role = "follower"
    cluster.elect([node for node in cluster.managers if node.lives])
    cluster.step(200)
    rows = observed.snapshot().earlier_banners
    assert [row.parts[0] for row in rows] == ["n4 paused → n1 still leads term 7", "election → n2 leads term 8"]


def test_the_end_of_a_drain_has_its_own_row_and_time(observed) -> None:
    began = observed.now
    observed.cluster.apply_command("drain", "n2")
    observed.cluster.step(9)
    observed.cluster.apply_command("activate", "n2")
    snapshot = observed.snapshot()
    rows = [(row.cause, row.since - began) for row in (*snapshot.earlier_banners, snapshot.banner)]
    assert rows == [("n2 drained", 0), ("n2 no longer drained", 9)]


def test_a_cut_between_services_is_listed_once_and_stays_after_healing(observed) -> None:
    whole = FaultTable(tuple(observed.cluster.nodes))
    cut = whole.add_traffic_fault(CUT, observed.now)
    change_faults(observed, whole, cut)
    assert what_happened(observed).count("ticker") == 1
    change_faults(observed, cut, cut.heal())
    assert headings(observed.snapshot()) == ["cut web ticker", "healed cut web ticker"]
    assert what_happened(observed).count("cut web ticker") == 2


def test_a_one_way_cut_is_listed_once_with_its_direction(observed) -> None:
    whole = FaultTable(tuple(observed.cluster.nodes))
    change_faults(observed, whole, whole.cut("n4", "n2", observed.now, one_way=True))
    assert "cut n4 n2 --one-way → n1 still leads" in what_happened(observed)
    assert what_happened(observed).count("n4") == 1


@pytest.mark.parametrize("report_comes_first", [False, True])
def test_healing_does_not_reword_the_row_of_the_fault(observed, report_comes_first: bool) -> None:
    cluster, table = observed.cluster, FaultTable(tuple(observed.cluster.nodes))
    for name in ("n1", "n2", "n3"):
        cluster.nodes[name].power = Power.KILLED
        before, table = table, table.add_power_fault(FaultKind.KILL, name, observed.now, order="one")
        change_faults(observed, before, table)
    for name in ("n1", "n2", "n3"):
        cluster.nodes[name].power, cluster.nodes[name].raft_role = Power.RUNNING, "follower"
    if report_comes_first:
        cluster.faults = []
        cluster.emit_host_report()
    change_faults(observed, table, table.heal())
    assert headings(observed.snapshot()) == ["n1 n2 n3 killed → no quorum"]


def test_a_paused_task_leaves_rows_after_it_resumes(observed) -> None:
    for seq, signal in enumerate(("pause", "resume")):
        data = {"signal": signal, "task": "web.1"}
        observed.cluster.emit(EventSeen(Event(observed.now, "n1", seq, "fault", "", object="task0008", data=data)))
        observed.cluster.step(1)
    assert headings(observed.snapshot()) == ["web.1 paused", "web.1 resumed"]


def test_a_node_that_down_has_stopped_has_the_time_of_the_stop(observed) -> None:
    observed.cluster.event("host", "host", "shutting down", what="shutdown")
    observed.cluster.emit(NodeLost("n2", "connection refused", refused=True))
    node = observed.snapshot().node("n2")
    assert (node.condition, node.since) == (NodeCondition.STOPPED, observed.now)


def test_the_row_of_a_rollback_stays_as_it_was_written(observed) -> None:
    web = next(one for one in observed.model.records.records_of(Service) if one.name == "web")
    began = observed.now

    def store(**changes) -> None:
        change = RecordsChanged(observed.model.records.index + 1, False, (attrs.evolve(web, **changes),))
        observed.cluster.emit(RecordsSeen("n5", change))

    store(update_status=UpdateStatus(UpdateState.ROLLBACK_STARTED, began))
    done = UpdateStatus(UpdateState.ROLLBACK_COMPLETED, began, began)
    store(update_status=done)
    row = observed.snapshot().banner
    assert (row.since, row.parts[0][:23]) == (began, "web: rollback completed")
    other_spec = next(one.spec for one in observed.model.records.records_of(Service) if one.name == "ticker")
    changed = attrs.evolve(web.spec, task_template=other_spec.task_template)
    for status in (done, UpdateStatus(UpdateState.UPDATING, began + 1), None):
        store(spec=changed, update_status=status)
        assert observed.snapshot().banner == row
    observed.cluster.step(ROLLBACK_SHOWN_S + 1)
    assert observed.snapshot().earlier_banners == (row,)


def test_a_late_status_from_a_killed_leader_does_not_revive_it(observed) -> None:
    observed.cluster.step(1)
    cluster, last = observed.cluster, observed.model.nodes["n1"].mark
    cluster.nodes["n1"].power, cluster.nodes["n1"].power_since = Power.KILLED, observed.now
    cluster.emit_host_report()  # the host reports a kill before it sends the signal
    cluster.now += 0.01
    cluster.emit(MarkSeen("n1", attrs.evolve(last, time=cluster.now)))
    assert observed.snapshot().node("n1").condition is NodeCondition.KILLED
    cluster.emit(NodeLost("n1", "connection refused", refused=True))
    cluster.now += 1
    cluster.emit(MarkSeen("n1", attrs.evolve(last, time=cluster.now, raft_role="follower")))
    assert observed.snapshot().node("n1").condition is NodeCondition.FOLLOWER


@pytest.mark.parametrize("voters_now", [("n1", "n2", "n4", "n5"), ("n1", "n2", "n3", "n4", "n5", "n6")])
def test_the_votes_that_a_leader_won_do_not_change_with_the_voters(observed, voters_now) -> None:
    won = {"role": "leader", "votes": ["n1", "n2", "n4"], "voters": ["n1", "n2", "n3", "n4", "n5"]}
    for node, data in (("n3", {"what": "vote granted", "to": "n1"}), ("n1", won)):
        observed.cluster.emit(EventSeen(Event(observed.now, node, 900, "election", "", 7, data=data)))
    for name in ("n3", "n5"):  # a demoted manager reports no vote
        observed.cluster.emit(MarkSeen(name, attrs.evolve(observed.model.nodes[name].mark, vote="")))
    snapshot = attrs.evolve(observed.snapshot(), voters=voters_now)
    assert build_card(snapshot.node("n1"), snapshot).votes == (True, True, False, True, False)  # n3 voted late


@pytest.mark.parametrize(
    "sides",
    [
        (("n1", "n2"), ("n3", "n4"), ("n5", "n6", "n7")),
        (("n1", "n2", "n6"), ("n3", "n4", "n7"), ("n5",)),
        (("n4", "n5", "n6", "n7"), ("n1", "n2", "n3")),
    ],
)
def test_the_row_of_a_partition_and_the_cards_call_the_same_nodes_cut_off(observed, sides) -> None:
    snapshot = partition(observed, sides)
    cut_off = [node.name for node in snapshot.nodes if node.cut_off]
    assert sorted(snapshot.banner.cause.removesuffix(" cut off").replace("/", "").split()) == cut_off
    assert not snapshot.sides[0].intersection(cut_off)


@pytest.mark.parametrize(("is_known", "cause"), [(True, "n5 cut off"), (False, "island n5")])
def test_another_kind_of_fault_cuts_nodes_off_only_if_its_row_says_so(observed, monkeypatch, is_known, cause) -> None:
    if is_known:
        monkeypatch.setitem(FAULT_KINDS, "island", FAULT_KINDS[FaultKind.PARTITION])
    whole = FaultTable(tuple(observed.cluster.nodes))
    ((_, data),) = fault_events(whole, whole.partition([["n5"]], observed.now))
    data.kind = "island"
    observed.cluster.emit(EventSeen(Event(observed.now, "you", 1, "fault", "island n5", data=data.as_dict())))
    assert observed.snapshot().banner.cause == cause


def partition(observed, sides):
    for number, side in enumerate(sides):
        for name in side:
            observed.cluster.nodes[name].side = number
    whole = FaultTable(tuple(observed.cluster.nodes))
    change_faults(observed, whole, whole.partition(sides, observed.now))
    return observed.snapshot()


def test_a_partition_without_a_majority_needs_healing_and_stops_no_task(observed) -> None:
    text = " ".join(partition(observed, (("n1", "n2"), ("n3", "n4"), ("n5", "n6", "n7"))).banner.parts)
    assert "no quorum" in text
    assert text.startswith("n3 n4 / n5 n6 n7 cut off")
    assert "the network must heal" in text
    assert "come back" not in text
    assert "wait" not in text


@pytest.mark.parametrize(
    ("killed", "advice"),
    [
        (("n1",), "the network must heal, or 1 manager must come back"),
        (("n1", "n2", "n4"), "the network must heal and 1 manager must come back, or 2 managers must come back"),
        (("n1", "n4", "n5"), "1 manager must come back"),
    ],
)
def test_every_way_to_restore_the_quorum_is_named(observed, killed, advice) -> None:
    observed.cluster.apply_command("partition", "n4", "n5")
    observed.cluster.step(1)
    observed.cluster.apply_command("kill", *killed)
    assert advice in observed.snapshot().banner.parts


def test_with_every_node_killed_the_lack_of_a_quorum_is_known(observed) -> None:
    for name in observed.cluster.nodes:
        observed.cluster.apply_command("kill", name)
    observed.cluster.step(1)
    assert str(observed.snapshot().headline) == "NO QUORUM"
    assert "killed → no quorum" in what_happened(observed)


def test_link_faults_are_listed_once_each_and_the_newest_first(observed) -> None:
    table = FaultTable(tuple(observed.cluster.nodes))
    for peer in ("n2", "n3", "n4"):
        before, table = table, table.add_delay_and_loss("n1", peer, observed.now, delay_ms=50)
        change_faults(observed, before, table)
    assert re.findall(r"link n1 (n\d)", what_happened(observed)) == ["n4", "n3", "n2"]
