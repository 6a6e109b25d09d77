"""Explanations of terms without a winner, missing votes and waiting tasks."""

import attrs
import pytest

from swarmtui.explain import rules
from swarmtui.explain.cluster import explain_cluster
from swarmtui.explain.elections import describe_leaderless_terms, explain_term
from swarmtui.explain.events import explain_event
from swarmtui.explain.facts import ReportedRaftState
from swarmtui.explain.tasks import _describe_node_timeout
from swarmtui.host.faults import FaultTable
from swarmtui.objects.events import Event
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.raft.effects import Role
from swarmtui.raft.reasons import Why
from tests.explain.facts import TIMER, VOTERS, became, election, facts, narrated

PORT_CLOSED = Why("dial-refused", left_ms=655, leader="n1")
TABLE = FaultTable(VOTERS)
KILLED, PAUSED = (TABLE.add_power_fault(kind, "n1", 0) for kind in (FaultKind.KILL, FaultKind.PAUSE))
PARTED = TABLE.partition([["n1"]], 0)


def fault(table: FaultTable, action: str = "begin", time: float = 0.0) -> Event:
    one = table.faults[-1]
    data = {"action": action, "id": one.id, "kind": one.kind.value, "nodes": list(one.nodes)}
    return Event(time, "you", 1, "fault", one.text, data=data)


def candidacy(term: int, voters: str, why: Why) -> list[Event]:
    """Return the events of n4 getting these votes and then starting a pre-vote for the next term."""
    return [
        became("n4", Role.CANDIDATE, why, term),
        *(narrated(name, "vote granted", term=term, to="n4") for name in voters.split()),
        became("n4", Role.PRE_CANDIDATE, why, term),
    ]


def won_after(*events: Event):
    return attrs.evolve(facts([*events, *election()], n5=ReportedRaftState("leader", 7)), leader="n5")


@pytest.mark.parametrize(
    ("voters", "why", "cause", "rule"),
    [
        ("n2 n3", PORT_CLOSED, "n4 started over before its votes arrived", rules.EARLY),
        ("n2 n3", TIMER, "n4's timer ran out before its votes arrived", rules.ELECTION),
        ("n2", TIMER, "too few voted for n4", rules.MAJORITY),
    ],
)
def test_lost_terms_are_named_with_their_cause(voters, why, cause, rule):
    known = won_after(*candidacy(5, voters, why), *candidacy(6, voters, why))
    assert f"terms 5 to 6 had no winner: {cause}." in explain_cluster(known).answer[1]
    assert explain_term(5, known).answer[0].startswith(f"Nobody won term 5: {cause}.")
    assert explain_term(5, known).rules == [rule]


def test_a_lost_term_names_a_killed_or_overtaken_candidate():
    votes = [
        became("n1", Role.CANDIDATE, term=6),
        *(narrated(n, "vote granted", term=6, to="n1") for n in ("n2", "n3")),
    ]
    assert (
        describe_leaderless_terms(7, won_after(*votes, fault(KILLED)))
        == "term 6 had no winner: the candidate n1 was killed"
    )
    assert describe_leaderless_terms(7, won_after(*votes)).endswith("the next term began before n1's votes arrived")


def test_a_term_whose_leader_only_a_follower_reported_is_not_lost():
    follows = became("n2", Role.FOLLOWER, Why("leader-heard", leader="n1"), 6, leader="n1")
    assert describe_leaderless_terms(7, won_after(narrated("n2", "vote granted", term=6, to="n1"), follows)) == ""


@pytest.mark.parametrize(
    ("events", "text"),
    [
        ([fault(KILLED)], "it was killed"),
        ([fault(PAUSED), fault(PAUSED, "end", 1e6)], "it was paused"),
        ([fault(PARTED)], "it was cut off from n5"),
        ([fault(TABLE.cut("n1", "n5", 0))], "it was cut off from n5"),
        ([fault(TABLE.partition([["n4"]], 0))], "no vote is known: it is not responding"),
        ([fault(KILLED), fault(KILLED, "end")], "no vote is known: it is not responding"),
        ([fault(KILLED, time=1e6)], "no vote is known: it is not responding"),
    ],
)
def test_a_missing_vote_names_the_fault_that_was_in_force(events, text):
    assert explain_term(7, won_after(*events)).rows[0] == ("n1", "-", text)


@pytest.mark.parametrize("reason", ["genesis", "only-voter", "dial-refused", "rival"])
def test_swarmtuis_own_rules_cite_no_paper(reason):
    assert not rules.BY_REASON[reason].source
    assert "swarmtui's own" in rules.BY_REASON[reason].text


@pytest.mark.parametrize(
    ("table", "fault_after_s", "now_after_s", "text"),
    [
        (PARTED, -1, 6.5, "a new leader gives n1 6 s to report"),
        (PARTED, 2, 3, "n1 is marked down after 3 s of silence"),
        (KILLED, -1, 0.5, "n1 is marked down once the leader finds its port closed"),
    ],
)
def test_the_timeout_that_applies_to_a_lost_node_is_named(table, fault_after_s, now_after_s, text):
    known = won_after()
    won_at = known.events[-1].time
    events = [*known.events, fault(table, time=won_at + fault_after_s)]
    assert _describe_node_timeout("n1", attrs.evolve(known, events=events, now=won_at + now_after_s)) == text


@pytest.mark.parametrize("action", ["begin", "end"])
def test_a_change_of_pace_does_not_hide_the_fault_before_it(action):
    began = election()[0].time - 2
    partition, pace = fault(PARTED, time=began), fault(PARTED.with_pace(20, 0), action, began + 1)
    known = won_after(partition, pace)
    assert partition.text in explain_cluster(known).answer[0]
    assert explain_event(partition, known).rows
