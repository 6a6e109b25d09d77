"""Determining the leader and the quorum from the reports of any subset of the managers."""

import random

import pytest

from swarmtui.health.managers.assessment import assess_quorum
from swarmtui.wire.node_calls import NodeReport

VOTERS = ("a", "b", "c", "d", "e")


def report(name: str, *, leader: str = "", term: int = 2, heard: str = "", voters=VOTERS) -> NodeReport:
    """Build a report from a manager that follows `leader` (possibly itself) and can reach `heard`."""
    holds = leader == name and len(heard) > len(voters) // 2
    return NodeReport(
        node_id=name, name=name, address="", pid=1, role="manager",
        raft_role="leader" if leader == name else "follower",
        term=term, leader_id=leader, vote="", first=1, last=1, commit=1, applied=1, snapshot=0,
        voters=tuple((id, id) for id in voters), heard=tuple(heard or name), holds_quorum=holds, timer_left_s=None,
        timer_total_s=None, leader_since=None, peers=(), started_at=0.0, election_timeout_s=0.5,
    )  # fmt: skip


def test_any_report_from_a_healthy_cluster_identifies_the_leader():
    everybody = [
        report("a", leader="a", heard="abcde"),
        *(report(name, leader="a", heard="a" + name) for name in "bcde"),
    ]
    dice = random.Random(7)
    for _ in range(200):
        answered = dice.sample(everybody, dice.randint(0, 5))
        found = assess_quorum(answered, VOTERS, ())
        if answered:
            assert (found.leader, found.term, found.quorum.held) == ("a", 2, True)
            assert found.quorum.reachable >= found.quorum.needed
        else:
            assert not found.quorum.known


@pytest.mark.parametrize(
    ("off", "known"), [("", False), ("e", False), ("de", True), ("cde", True)], ids=["none", "one", "two", "three"]
)
def test_no_leader_is_certain_only_if_the_silent_managers_are_a_minority(off, known):
    found = assess_quorum([report("a"), report("b")] if off != "e" else [report("a")], VOTERS, off)
    assert (found.leader, found.quorum.known) == ("", known)


def test_a_leader_that_reports_a_lost_majority_is_not_the_leader():
    found = assess_quorum([report("a", leader="a", heard="ab"), report("b", leader="a")], VOTERS, ())
    assert (found.leader, found.quorum.held, found.quorum.known) == ("", False, False)


def test_a_followers_leader_is_ignored_if_it_or_a_majority_is_off():
    follower = report("b", leader="a")
    assert assess_quorum([follower], VOTERS, "a").leader == ""
    assert assess_quorum([follower], VOTERS, "cde").leader == ""
    assert assess_quorum([follower], VOTERS, "de").leader == "a"


def test_the_leader_of_the_later_term_wins():
    found = assess_quorum([report("b", leader="a"), report("c", leader="d", term=3)], VOTERS, ())
    assert (found.leader, found.term) == ("d", 3)


def test_without_a_report_the_quorum_is_unknown_while_any_manager_may_answer():
    """After --force-new-cluster, the manifest still lists the old managers, and the last one is the only voter."""
    assert not assess_quorum([], VOTERS, "abcd").quorum.known
    assert assess_quorum([], VOTERS, "abcd", refusing="e").quorum.known


@pytest.mark.parametrize(("cut_off", "leader", "reachable"), [("a", "", 4), ("b", "a", 4), ("ab", "", 3)])
@pytest.mark.parametrize("answering", ["abcde", "bcde"])
def test_a_known_cut_counts_before_the_managers_have_noticed_it(cut_off, leader, reachable, answering):
    reports = [report(name, leader="a", heard="abcde" if name == "a" else "a" + name) for name in answering]
    cuts = {frozenset((one, other)) for one in cut_off for other in VOTERS if other not in cut_off}
    found = assess_quorum(reports, VOTERS, (), cuts=cuts)
    assert (found.leader, found.quorum.held) == (leader, bool(leader))
    assert found.quorum.reachable == reachable or "a" not in answering
