"""Quorum reads: what each member attests, and which attestations allow a read."""

import pytest

from swarmtui.raft.attestation import Attestation, attest, is_read_linearizable
from swarmtui.raft.changes import AddLearner, AddVoter, Demote, Remove
from swarmtui.raft.configuration import Member
from swarmtui.raft.effects import Send
from swarmtui.raft.inputs import CampaignAsked, Proposed
from swarmtui.raft.messages import AppendReply

N4 = Member("n4", "n4", "a4")
LEADER = Attestation("n1", 5, "n1", commit=9, quorum=("n1", "n2"))
WITNESS = Attestation("n2", 5, "n1", commit=0, quorum=())


def attestations_from(cluster, *ids: str) -> list[Attestation]:
    return [attest(cluster.cores[id], ids) for id in ids]


# ---- sufficient attestations ----


def test_the_leader_and_a_voter_of_three_are_enough():
    assert is_read_linearizable(9, [LEADER, WITNESS])
    assert is_read_linearizable(9, [WITNESS, LEADER])


def test_a_voter_with_a_lower_term_counts():
    assert is_read_linearizable(9, [LEADER, Attestation("n2", 3, leader="", commit=0, quorum=())])


@pytest.mark.parametrize(
    ("applied", "attestations"),
    [
        (9, []),
        (9, [LEADER]),
        (9, [WITNESS, Attestation("n3", 5, "n1", commit=0, quorum=())]),
        (9, [LEADER, Attestation("n3", 5, "n1", commit=0, quorum=())]),
        (8, [LEADER, WITNESS]),
        (9, [LEADER, Attestation("n2", 6, leader="", commit=0, quorum=())]),
        (9, [LEADER, Attestation("n2", 6, "n2", commit=12, quorum=())]),
        (9, [LEADER, Attestation("n2", 6, "n2", commit=12, quorum=("n1", "n2"))]),
        (12, [LEADER, Attestation("n2", 6, "n2", commit=12, quorum=("n2", "n3"))]),
    ],
    ids=[
        "nobody",
        "the leader alone",
        "no leader",
        "somebody whom the leader did not count",
        "state behind the commit",
        "a later term",
        "a later leader that may not be read from",
        "state behind the later leader's commit",
        "a later leader without its quorum",
    ],
)
def test_insufficient_attestations_allow_no_read(applied, attestations):
    assert not is_read_linearizable(applied, attestations)


def test_the_leader_of_the_later_term_decides():
    later = Attestation("n2", 6, "n2", commit=12, quorum=("n1", "n2"))
    assert is_read_linearizable(12, [LEADER, later])


def test_all_of_the_quorum_must_have_answered():
    leader = Attestation("n1", 5, "n1", commit=9, quorum=("n1", "n2", "n3"))
    assert not is_read_linearizable(9, [leader, WITNESS])
    assert not is_read_linearizable(9, [leader, WITNESS, Attestation("n3", 6, leader="", commit=0, quorum=())])
    assert is_read_linearizable(9, [leader, WITNESS, Attestation("n3", 5, leader="", commit=0, quorum=())])


# ---- what members attest ----


def test_members_attest_their_term_and_leader(led_by_n1):
    cluster = led_by_n1(3)
    leader, voter = attestations_from(cluster, "n1", "n2")
    term, commit = cluster.cores["n1"].term, cluster.cores["n1"].log.commit
    assert leader == Attestation("n1", term, "n1", commit, ("n1", "n2"))
    assert voter == Attestation("n2", term, "n1", commit=0, quorum=())


@pytest.mark.parametrize(
    ("count", "changes", "asked", "quorum"),
    [
        (1, (), "", "n1"),
        (3, (), "", ""),
        (3, (), "n9", ""),
        (3, (), "n2 n3", "n1 n2 n3"),
        (4, (), "n2", ""),
        (5, (), "n2", ""),
        (5, (), "n2 n4", "n1 n2 n4"),
        (3, (AddLearner(N4),), "n4", ""),
        (3, (AddLearner(N4),), "n3 n4", "n1 n3"),
        (3, (Demote("n3"),), "n3", ""),
        (3, (Demote("n3"),), "n2", "n1 n2"),
        (4, (Remove("n4"),), "n2 n4", "n1 n2"),
        (5, (Remove("n4"), Remove("n5")), "n2", ""),
        (5, (Remove("n4"), Remove("n5")), "n4 n5", ""),
        (5, (Remove("n4"), Remove("n5")), "n2 n4", "n1 n2 n4"),
        (3, (AddVoter(N4),), "n4", ""),
    ],
    ids=[
        "the only voter",
        "nobody beside it",
        "a stranger",
        "more than are needed",
        "two of four",
        "two of five",
        "three of five",
        "a learner",
        "a voter and a learner",
        "a voter that is being demoted",
        "a voter that stays of two",
        "a removed member",
        "a majority of one half",
        "a majority of the other half",
        "majorities of both halves",
        "a learner that shall vote",
    ],
)
def test_a_leader_names_a_quorum_only_from_its_current_voters(led_by_n1, count, changes, asked, quorum):
    """The leader is isolated, so the change is in effect but not committed."""
    cluster = led_by_n1(count)
    cluster.isolate("n1")
    if changes:
        cluster.change_members(*changes)
    said = attest(cluster.cores["n1"], asked.split())
    assert said.quorum == tuple(quorum.split())
    assert said.commit == (cluster.cores["n1"].log.commit if quorum else 0)


def test_a_leader_that_leaves_does_not_count_itself(led_by_n1):
    """A leader that is being removed leads until that is committed, but is not part of its own quorum."""
    cluster = led_by_n1(3)
    core = cluster.cores["n1"]
    cluster.isolate("n1")
    core.members.quorum = type(core.members.quorum)(("n2", "n3"))
    core.members.voters = ("n2", "n3")
    assert attest(core, ("n1", "n2")).quorum == ()
    assert attest(core, ("n1", "n2", "n3")).quorum == ("n2", "n3")


def test_a_leader_allows_no_read_before_its_no_op_commits(make_cluster):
    cluster = make_cluster(3)
    carry_out = cluster.carry_out

    def without_acknowledgements(id, effect):
        if not (isinstance(effect, Send) and isinstance(effect.message, AppendReply)):
            carry_out(id, effect)

    cluster.carry_out = without_acknowledgements
    cluster.feed("n1", CampaignAsked())
    assert cluster.leader == "n1"
    assert attestations_from(cluster, "n1", "n2")[0] == Attestation(
        "n1", cluster.cores["n1"].term, "n1", commit=0, quorum=()
    )
    assert not is_read_linearizable(100, attestations_from(cluster, "n1", "n2"))
    cluster.carry_out = carry_out
    cluster.run(0.5)
    assert is_read_linearizable(cluster.cores["n1"].applied, attestations_from(cluster, "n1", "n2"))


def test_a_deposed_leader_is_exposed_by_any_other_voter(led_by_n1):
    cluster = led_by_n1(3)
    cluster.down = {"n1"}  # paused, so no time passes for it
    successor = cluster.elect()
    cluster.run(0.5)
    old = cluster.cores["n1"]
    assert old.role.kind == "leader"
    applied = cluster.cores[successor].applied
    for voter in ("n2", "n3"):
        assert not is_read_linearizable(old.applied, attestations_from(cluster, "n1", voter))
        assert is_read_linearizable(applied, attestations_from(cluster, successor, "n2", "n3"))


def test_a_follower_that_lags_serves_nothing(led_by_n1):
    cluster = led_by_n1(3)
    core = cluster.cores["n1"]
    cluster.cut = {("n1", "n3")}
    cluster.feed("n1", Proposed(7, core.term, (b"a",)))
    assert not is_read_linearizable(cluster.cores["n3"].applied, attestations_from(cluster, "n1", "n3"))
    assert is_read_linearizable(core.applied, attestations_from(cluster, "n1", "n3"))


def test_a_leader_that_is_cut_off_serves_a_read_only_if_the_client_reaches_a_majority(led_by_n1):
    cluster = led_by_n1(3)
    cluster.isolate("n1")
    applied = cluster.cores["n1"].applied
    assert not is_read_linearizable(applied, attestations_from(cluster, "n1"))
    assert is_read_linearizable(applied, attestations_from(cluster, "n1", "n2"))
