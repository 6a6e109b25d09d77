"""What the reports of five managers, a to e, say about the way to the leader."""

from types import SimpleNamespace

from swarmtui.client.routing.survey import Contact, ManagerReports


def report(name: str, role: str, leader: str, heard: str, term: int = 1) -> SimpleNamespace:
    return SimpleNamespace(
        node_id=name,
        raft_role=role,
        leader_id=leader,
        heard=tuple(heard),
        holds_quorum=role == "leader" and len(heard) >= 3,
        voters=tuple("abcde"),
        term=term,
        applied=0,
        timer_left_s=1.0,
    )


def followers(names: str, leader: str) -> list[SimpleNamespace]:
    return [report(name, "follower", leader, name + leader) for name in names]


def survey(*reports: SimpleNamespace, relay: str = "") -> ManagerReports:
    return ManagerReports({report.node_id: report for report in reports}, relay)


def test_a_confirmed_read_counts_for_more_than_naming_a_leader_or_hearing_many_managers():
    found = survey(report("b", "pre-candidate", "", "bcde"), *followers("cd", "a"), relay="d")
    assert found.ranked() == ["d", "c", "b"]
    assert found.leader == ""


def test_the_later_of_two_leaders_is_chosen():
    assert survey(report("a", "leader", "a", "abc"), report("e", "leader", "e", "cde", term=2)).leader == "e"


def test_an_election_is_due_if_followers_have_not_noticed_that_their_leader_is_cut_off():
    found = survey(report("a", "leader", "a", "ab"), *followers("bcde", "a"))
    assert found.is_election_due
    assert found.may_have_quorum


def test_a_leader_in_a_minority_means_no_quorum_and_no_election():
    found = survey(report("a", "leader", "a", "ab"), *followers("b", "a"))
    assert not found.is_election_due
    assert not found.may_have_quorum


def test_followers_without_a_leader_may_have_a_quorum_until_they_have_asked_for_votes():
    assert survey(*followers("cde", "")).may_have_quorum
    assert not survey(*followers("de", "")).may_have_quorum
    assert not survey(*(report(name, "pre-candidate", "", name) for name in "abcde")).may_have_quorum


def test_a_demoted_manager_is_never_chosen():
    found = survey(report("a", "", "", ""))
    assert found.best_manager == ""
    assert found.best_contact is Contact.SILENT
    assert not found.may_have_quorum
