"""Membership changes on the leader, and their effect on the members that leave."""

import pytest
from msgspec.structs import replace

from swarmtui.raft import log_changes
from swarmtui.raft.changes import AddLearner, AddVoter, Demote, Move, Remove, leave_joint
from swarmtui.raft.configuration import Configuration, Member, encode_configuration
from swarmtui.raft.effects import (
    Accepted,
    Expelled,
    HardState,
    MembersChanged,
    Narrate,
    Refused,
    Role,
    RoleChanged,
    Send,
)
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import MembersAsked, Proposed, Received, Tick, Unreachable
from swarmtui.raft.log import Restored
from swarmtui.raft.messages import Append, ReadReply, ReadRequest, RemovedNotice, TimeoutNow, VoteRequest


def member(number: int) -> Member:
    return Member(f"n{number}", f"n{number}", f"127.0.0.1:{7100 + number}")


N4, N5 = member(4), member(5)


def refused(answer) -> tuple[str, str]:
    assert isinstance(answer, Refused)
    return answer.rule, answer.reason


# ---- promotion ----


def test_voter_that_joins_is_caught_up_and_promoted_by_itself(led_by_n1):
    cluster = led_by_n1(3)
    cluster.join(N4)
    accepted = cluster.change_members(AddVoter(N4))
    assert (accepted.term, accepted.first_index) == (2, 3)
    cluster.run(0.3)
    assert [cluster.voters(id) for id in ("n1", "n4")] == ["n1 n2 n3 n4"] * 2
    assert cluster.cores["n1"].members.current.promotions == ()
    changes = [(told.index, str(told.configuration), told.committed) for told in cluster.emitted("n4", MembersChanged)]
    assert changes[-3:] == [
        (4, "voters n1 n2 n3 n4", False),
        (3, "voters n1 n2 n3 learners n4+", True),
        (4, "voters n1 n2 n3 n4", True),
    ]
    roles = [(told.role, told.cause) for told in cluster.emitted("n4", RoleChanged)]
    assert roles[-2:] == [(Role.LEARNER, "heard from leader n1"), (Role.FOLLOWER, "promoted to voter")]


def test_new_leader_goes_on_with_a_promotion(led_by_n1):
    """The request is in the log, so the next leader completes it."""
    cluster = led_by_n1(3)
    cluster.change_members(AddVoter(N4))
    cluster.run(0.3)
    assert cluster.voters("n1") == "n1 n2 n3"
    cluster.down.add("n1")
    cluster.run(3, until=lambda: bool(cluster.leader))
    cluster.join(N4)
    cluster.run(1)
    assert cluster.voters(cluster.leader) == "n1 n2 n3 n4"


def test_several_learners_that_are_ready_together_go_through_a_joint_configuration(led_by_n1):
    cluster = led_by_n1(3)
    cluster.change_members(AddVoter(N4), AddVoter(N5))
    cluster.run(0.1)
    leader = cluster.cores["n1"]
    for id in ("n4", "n5"):
        leader.role.membership.catching_up[id].ready = True
        leader.role.progress[id].heard_at = cluster.now
        cluster.join(member(int(id[1:])))
    cluster.run(1)
    assert cluster.voters("n5") == "n1 n2 n3 n4 n5"
    texts = [str(told.configuration) for told in cluster.emitted("n1", MembersChanged) if not told.committed]
    assert texts == [
        "voters n1 n2 n3 learners n4+ n5+",
        "voters n1 n2 n3 n4 n5 outgoing n1 n2 n3",
        "voters n1 n2 n3 n4 n5",
    ]


def test_replacement_is_one_request_and_never_weakens_the_cluster(led_by_n1):
    cluster = led_by_n1(3)
    cluster.join(N4)
    cluster.change_members(AddVoter(N4), Remove("n3"))
    cluster.run(0.5)
    seen = [str(told.configuration) for told in cluster.emitted("n1", MembersChanged) if told.committed]
    assert seen == [
        "voters n1 n2 n3 learners n4+(for n3)",
        "voters n1 n2 n4 outgoing n1 n2 n3",
        "voters n1 n2 n4",
    ]
    assert [told.reason for told in cluster.emitted("n3", Expelled)] == [
        "n1 reports that this node was removed at index 5"
    ]


def test_replaced_leader_hands_over_when_its_replacement_is_ready(led_by_n1):
    cluster = led_by_n1(3)
    cluster.join(N4)
    assert isinstance(cluster.change_members(AddVoter(N4), Remove("n1")), Accepted)
    cluster.run(2)
    assert cluster.leader in ("n2", "n3")
    assert cluster.voters(cluster.leader) == "n2 n3 n4"
    assert cluster.emitted("n1", Expelled)
    assert any(told.what == "promotion waits" for told in cluster.emitted("n1", Narrate))


def test_only_voter_is_replaced(led_by_n1):
    """With no voter to hand over to, it leads through the joint configuration and then steps down."""
    one = led_by_n1(1)
    one.join(member(2))
    assert isinstance(one.change_members(AddVoter(member(2)), Remove("n1")), Accepted)
    one.run(1)
    assert (one.leader, one.voters("n2")) == ("n2", "n2")
    assert one.emitted("n1", Expelled)


def test_an_outgoing_voter_is_barred_only_once_the_final_configuration_commits(make_cluster):
    """This must hold after a restart too, or the only electable voter could be expelled (simulator seed 500200068)."""
    cluster = make_cluster(1)
    one, two, three = member(1), member(2), member(3)
    joint = Configuration((two,), outgoing=(one,), learners=(three,), removed=("n1",))
    entries = tuple(
        Entry(index, 1, EntryKind.CONFIGURATION, encode_configuration(known))
        for index, known in enumerate((Configuration((one,)), joint, leave_joint(joint)), start=1)
    )
    for commit, barred in ((2, set()), (3, {"n1"})):
        core = cluster.make("n3", Restored(HardState(1, "", commit), None, Configuration((one,)), entries))
        assert core.own_membership.barred == barred, f"with {commit} committed"


def test_learner_that_does_not_keep_up_stays_one_and_tries_again(led_by_n1):
    cluster = led_by_n1(3, catch_up_rounds_max=3)
    cluster.change_members(AddVoter(N4))
    leader = cluster.cores["n1"]
    rounds = leader.role.membership
    catch_up = rounds.catching_up["n4"]
    for number in (1, 2, 3):
        assert (catch_up.number, catch_up.pause_until) == (number, None)
        catch_up.began_at -= 0.6
        rounds.on_match("n4", leader.log.last)
    assert catch_up.pause_until == leader.now + leader.options.catch_up_pause_s
    leader.drain()
    status = leader.status(leader.now).peers["n4"]
    assert (status.votes, status.catch_up.pauses_s) == (False, 5.0)
    cluster.join(N4)
    cluster.run(4.9)
    assert cluster.voters("n4") == "n1 n2 n3", "it has everything, and waits"
    cluster.run(0.3)
    assert cluster.voters("n4") == "n1 n2 n3 n4"


def test_silent_learner_is_given_up_once_and_promoted_when_it_comes(led_by_n1):
    cluster = led_by_n1(3)
    cluster.change_members(AddVoter(N4))
    cluster.run(20)
    given_up = [told for told in cluster.emitted("n1", Narrate) if told.what == "catching up given up"]
    assert [str(told) for told in given_up] == [
        "catching up given up (n4): no answer for 5000 ms; it stays a learner for now"
    ]
    assert cluster.voters("n1") == "n1 n2 n3"
    cluster.join(N4)
    cluster.run(6)
    assert cluster.voters("n4") == "n1 n2 n3 n4"


def test_promotion_waits_for_a_quorum_of_the_voters_then(led_by_n1):
    """Two of three voters reply. With n4, three of four are needed, but n4 has gone silent since it caught up."""
    cluster = led_by_n1(3)
    cluster.change_members(AddVoter(N4))
    cluster.down.add("n3")
    cluster.run(0.7)
    leader = cluster.cores["n1"]
    leader.role.membership.catching_up["n4"].ready = True
    leader.role.membership.advance()
    cluster.settle()
    assert str([told for told in cluster.emitted("n1", Narrate) if told.what == "promotion waits"][-1]) == (
        "promotion waits for n4: after this change a majority is 3 of 4 voters (n1 n2 n3 n4), "
        "and 2 of them answer: n1 n2"
    )
    cluster.run(0.1)
    assert not leader.role.membership.catching_up["n4"].ready


# ---- catching up is visible ----


def test_status_shows_rounds_and_lag(led_by_n1):
    from tests.raft.script_status import status_line

    cluster = led_by_n1(3)
    cluster.change_members(AddVoter(N4))
    status = cluster.cores["n1"].status(cluster.now)
    assert (status.peers["n4"].votes, status.peers["n4"].lag) == (False, 3)
    assert (status.peers["n4"].catch_up.round, status.peers["n4"].catch_up.target) == (1, 3)
    assert "n4 probe match 0 next 4 learner round 1 to 3" in status_line(status)
    assert status.peers["n2"].catch_up is None


# ---- refusals ----


def test_S38_no_change_before_an_entry_of_the_own_term(led_by_n1):
    cluster = led_by_n1(3)
    cluster.isolate("n2")
    cluster.down.add("n1")
    core = cluster.cores["n2"]
    core.become_follower(5, "", "test")
    core.become_leader("test", {})
    answer = MembersAsked(7, 5, (Remove("n3"),))
    cluster.feed("n2", answer)
    assert refused(cluster.emitted("n2", Refused)[-1]) == (
        "own-term",
        "the leader's first entry (index 3) is not committed yet",
    )


def test_S44_second_change_is_refused_while_the_first_is_in_flight(led_by_n1):
    cluster = led_by_n1(3)
    cluster.isolate("n1")
    cluster.change_members(AddLearner(N4))
    assert refused(cluster.change_members(AddLearner(N5))) == ("in-flight", "the change at index 3 is not committed")


def test_joint_configuration_is_a_change_in_flight(led_by_n1):
    five = led_by_n1(5)
    five.isolate("n1")
    five.change_members(Remove("n4"), Remove("n5"))
    assert refused(five.change_members(AddLearner(member(6))))[0] == "in-flight"


@pytest.mark.parametrize(
    ("change", "rule", "reason"),
    [
        (Remove("n9"), "members", "n9 is not a member"),
        (AddVoter(member(2)), "members", "n2 is already a voter"),
    ],
)
def test_an_invalid_change_is_refused_by_the_leader(led_by_n1, change, rule, reason):
    assert refused(led_by_n1(3).change_members(change)) == (rule, reason)


def test_only_the_leader_of_that_term_changes_members(led_by_n1):
    cluster = led_by_n1(3)
    cluster.feed("n2", MembersAsked(1, 2, (Remove("n3"),)))
    assert refused(cluster.emitted("n2", Refused)[-1]) == ("not-leader", "n2 is not the leader, the leader is n1")
    cluster.feed("n1", MembersAsked(1, 1, (Remove("n3"),)))
    assert refused(cluster.emitted("n1", Refused)[-1]) == (
        "wrong-term",
        "the request is for term 1, but this node leads term 2",
    )


def test_members_are_not_changed_by_a_proposal(led_by_n1):
    cluster = led_by_n1(3)
    wanted = encode_configuration(Configuration((member(1),)))
    cluster.feed("n1", Proposed(1, 2, (wanted,), EntryKind.CONFIGURATION))
    assert cluster.emitted("n1", Refused)[-1].rule == "malformed"


def test_change_during_a_transfer_is_refused(led_by_n1):
    cluster = led_by_n1(3)
    cluster.cores["n1"].role.transfer.target = "n2"
    assert refused(cluster.change_members(AddLearner(N4))) == ("transfer", "leadership is being transferred to n2")


# ---- the guard ----


def test_removing_a_living_voter_beside_a_dead_one_is_refused_with_the_arithmetic(led_by_n1):
    cluster = led_by_n1(3)
    cluster.down.add("n3")
    cluster.run(0.7)
    assert refused(cluster.change_members(Remove("n2"))) == (
        "quorum",
        "after this change a majority is 2 of 2 voters (n1 n3), and 1 of them answer: n1",
    )
    assert isinstance(cluster.change_members(Remove("n3")), Accepted), "the dead one may go"
    cluster.run(0.1)
    assert cluster.voters("n2") == "n1 n2"


def test_both_halves_of_a_joint_change_must_be_reachable(led_by_n1):
    five = led_by_n1(5)
    five.down.update({"n4", "n5"})
    five.run(0.7)
    assert isinstance(five.change_members(Remove("n4"), Remove("n5")), Accepted)
    five.run(0.3)
    assert five.voters("n3") == "n1 n2 n3"
    other = led_by_n1(5)
    other.feed("n1", Unreachable("n4"))
    other.feed("n1", Unreachable("n5"))
    assert refused(other.change_members(Remove("n2"), Demote("n3"))) == (
        "quorum",
        "after this change a majority is 2 of 3 voters (n1 n4 n5), and 1 of them answer: n1",
    )


def test_S43_one_of_two_voters_is_removed_while_down(led_by_n1):
    """The leader alone is the new quorum, so the removal succeeds, unless the leader has already stepped down."""
    duo = led_by_n1(2)
    duo.down.add("n2")
    assert isinstance(duo.change_members(Remove("n2")), Accepted)
    duo.run(0.1)
    assert duo.cores["n1"].log.commit == 3
    late = led_by_n1(2)
    late.down.add("n2")
    late.run(1)
    late.feed("n1", MembersAsked(1, late.cores["n1"].term, (Remove("n2"),)))
    assert late.emitted("n1", Refused)[-1].rule == "not-leader"


# ---- leaving ----


def test_leader_that_would_leave_hands_over_first(led_by_n1):
    cluster = led_by_n1(3)
    assert refused(cluster.change_members(Remove("n1"))) == (
        "leader-leaves",
        "n1 is the leader and must first transfer leadership to n3; retry there",
    )
    cluster.run(0.3)
    assert cluster.leader == "n3"
    assert isinstance(cluster.change_members(Remove("n1")), Accepted)
    cluster.run(0.1)
    assert cluster.voters("n2") == "n2 n3"
    assert cluster.emitted("n1", Expelled)


def test_leader_without_a_successor_cannot_leave(led_by_n1):
    duo = led_by_n1(2)
    duo.down.add("n2")
    duo.feed("n1", Unreachable("n2"))
    assert refused(duo.change_members(Demote("n1")))[0] == "quorum"
    assert refused(led_by_n1(1).change_members(Remove("n1"))) == ("members", "a configuration needs at least one voter")


def test_demoted_voter_follows_as_a_learner_and_can_be_promoted_again(led_by_n1):
    cluster = led_by_n1(3)
    cluster.change_members(Demote("n3"))
    cluster.run(0.2)
    assert cluster.cores["n3"].role.kind is Role.LEARNER
    assert [told.cause for told in cluster.emitted("n3", RoleChanged)][-1] == "no longer a voter"
    cluster.change_members(AddVoter(member(3)))
    cluster.run(0.3)
    assert cluster.cores["n3"].role.kind is Role.FOLLOWER
    assert cluster.voters("n3") == "n1 n2 n3"


def test_address_changes_everywhere_and_identity_stays(led_by_n1):
    cluster = led_by_n1(3)
    cluster.change_members(Move(Member("n2", "second", "10.0.0.2:1")))
    cluster.run(0.1)
    for core in cluster.cores.values():
        assert core.members.current.member("n2") == Member("n2", "second", "10.0.0.2:1")
        assert core.name("n2") == "second"


def test_S14_removed_node_learns_of_its_removal_and_stops_campaigning(led_by_n1):
    cluster = led_by_n1(3)
    cluster.isolate("n3")
    cluster.change_members(Remove("n3"))
    cluster.run(0.2)
    term = cluster.cores["n1"].term
    assert not cluster.emitted("n3", Expelled), "the notice was lost"
    cluster.cut = set()
    cluster.run(3)
    assert [effect.reason for effect in cluster.emitted("n3", Expelled)] == [
        "n1 reports that this node was removed at index 3"
    ]
    assert cluster.cores["n3"].role.kind is Role.FOLLOWER, "it believes to be a voter, and stands no more"
    assert cluster.cores["n3"].status(cluster.now).expelled
    asked = len([effect for effect in cluster.emitted("n3", Send) if isinstance(effect.message, VoteRequest)])
    cluster.run(5)
    assert asked == len([effect for effect in cluster.emitted("n3", Send) if isinstance(effect.message, VoteRequest)])
    assert (cluster.leader, cluster.cores["n1"].term) == ("n1", term), "nobody was disturbed"


def test_a_removed_nodes_request_gets_a_removed_notice(led_by_n1):
    cluster = led_by_n1(3)
    cluster.isolate("n3")
    cluster.change_members(Remove("n3"))
    cluster.run(0.2)
    cluster.cut = set()
    request = VoteRequest(cluster="c", source="n3", target="n2", term=99, last_index=9, last_term=9)
    cluster.feed("n2", Received(request))
    assert cluster.cores["n2"].term == 2
    notice = cluster.emitted("n2", Send)[-1].message
    assert notice == RemovedNotice(cluster="c", source="n2", target="n3", term=2, index=3)


def test_uncommitted_removal_bars_nobody(led_by_n1):
    """A new leader may still revert it."""
    cluster = led_by_n1(3)
    cluster.isolate("n1")
    cluster.change_members(Remove("n3"))
    assert not cluster.cores["n1"].own_membership.barred
    request = VoteRequest(cluster="c", source="n3", target="n1", term=99, last_index=9, last_term=9, transfer=True)
    cluster.feed("n1", Received(request))
    assert cluster.cores["n1"].term == 99
    assert not cluster.emitted("n1", Expelled)


def test_removal_is_committed_before_the_change_behind_it_is(cluster):
    """A lagging follower receives both changes at once, with only the first committed."""
    first = Configuration((member(1), member(2)), removed=("n3",))
    second = Configuration((member(1), member(2)), learners=(N4,), removed=("n3",))
    entries = tuple(
        Entry(index, 2, EntryKind.CONFIGURATION, encode_configuration(known))
        for index, known in enumerate((first, second), start=2)
    )
    append = Append(
        cluster="c", source="n2", target="n1", term=2, session=1, previous_index=1, previous_term=1, commit=2,
        entries=entries,
    )  # fmt: skip
    core = cluster.cores["n1"]
    cluster.feed("n1", Received(append))
    assert (core.log.commit, core.members.index) == (2, 3)
    assert core.own_membership.barred == {"n3"}
    told = [(one.index, one.committed) for one in cluster.emitted("n1", MembersChanged)]
    assert told == [(3, False), (2, True)]
    cluster.feed("n1", Received(VoteRequest(cluster="c", source="n3", target="n1", term=99, last_index=9, last_term=9)))
    assert isinstance(cluster.emitted("n1", Send)[-1].message, RemovedNotice)
    assert core.term == 2
    cluster.feed("n1", Received(replace(append, previous_index=3, previous_term=2, commit=3, entries=())))
    told = [(one.index, one.committed) for one in cluster.emitted("n1", MembersChanged)]
    assert told == [(3, False), (2, True), (3, True)]


def test_removed_node_knows_it_at_its_next_start(led_by_n1):
    cluster = led_by_n1(3)
    gone = Configuration((member(1), member(2)), removed=("n3",))
    entry = Entry(2, 2, EntryKind.CONFIGURATION, encode_configuration(gone))
    core = cluster.make(
        "n3", Restored(HardState(2, "", 2), None, Configuration((member(1),)), (Entry(1, 1, EntryKind.NOOP), entry))
    )
    (expelled,) = [effect for effect in core.drain() if isinstance(effect, Expelled)]
    assert expelled.reason == "removed from the cluster by the configuration at index 2"


def test_S41_leader_that_leaves_with_a_joint_configuration_leads_until_that_is_committed(led_by_n1):
    """It is elected during a change that removes it. It completes the change, steps down and hands over."""
    five = led_by_n1(5)
    five.isolate("n1", "n2")
    five.change_members(Remove("n2"), Remove("n3"))
    five.down.add("n1")
    five.cut = set()
    core = five.cores["n2"]
    core.begin_election("test", transfer=True)
    five.run(0.5)
    assert "n2" in [told.leader for told in five.emitted("n4", RoleChanged)]
    assert (Role.LEARNER, "removed from the voters") in [
        (told.role, told.cause) for told in five.emitted("n2", RoleChanged)
    ]
    assert five.emitted("n2", Expelled)
    assert five.leader in ("n4", "n5")
    assert five.voters(five.leader) == "n1 n4 n5"
    assert [told.cause for told in five.emitted(five.leader, RoleChanged)][-2] == "leadership transfer"


def test_S41_leader_that_leaves_does_not_count_itself(led_by_n1):
    """n1 leads the voters n2 and n3, and needs both for a commit."""
    cluster = led_by_n1(3)
    cluster.down.add("n3")
    leader = cluster.cores["n1"]
    without = Configuration((member(2), member(3)), removed=("n1",))
    log_changes.append(leader, [Entry(3, leader.term, EntryKind.CONFIGURATION, encode_configuration(without))])
    cluster.settle()
    cluster.run(0.2)
    assert leader.role.progress["n2"].match == leader.log.durable == 3
    assert leader.log.commit == 2
    cluster.down.clear()
    cluster.run(0.2)
    assert leader.log.commit == 3


# ---- joint configurations ----


@pytest.mark.parametrize("down", [{"n2", "n3"}, {"n3", "n4", "n5"}], ids=["new half lost", "old half lost"])
def test_S39_joint_configuration_commits_in_both_halves(led_by_n1, down):
    """The new voters are n1, n2 and n3, and the outgoing ones all five."""
    five = led_by_n1(5)
    five.isolate("n1")
    five.change_members(Remove("n4"), Remove("n5"))
    assert five.voters("n1") == "n1 n2 n3 / n1 n2 n3 n4 n5"
    five.cut = set()
    five.down.update(down)
    five.run(0.2)
    assert five.cores["n1"].log.commit == 2
    assert five.voters("n1") == "n1 n2 n3 / n1 n2 n3 n4 n5"
    five.down.clear()
    five.run(0.3)
    assert five.voters("n2") == "n1 n2 n3"


@pytest.mark.parametrize("down", [{"n2", "n3"}, {"n3", "n4", "n5"}], ids=["new half lost", "old half lost"])
def test_S39_joint_configuration_elects_in_both_halves(led_by_n1, down):
    """The new voters are n1, n2 and n3, and the outgoing ones all five. All nodes know this, and none leads."""
    five = led_by_n1(5)
    five.cores["n1"].role.membership.advance = lambda: None
    five.change_members(Remove("n4"), Remove("n5"))
    five.run(0.2)
    assert {five.voters(id) for id in five.cores} == {"n1 n2 n3 / n1 n2 n3 n4 n5"}
    five.cut = {(a, b) for a in five.cores for b in five.cores}
    five.run(3, until=lambda: not five.leader)
    five.cut = set()
    five.down.update(down)
    five.run(5)
    assert not five.leader
    five.down.clear()
    five.run(3)
    assert five.voters(five.leader) == "n1 n2 n3"


@pytest.mark.parametrize("stage", ["only the leader has it", "a follower has it", "committed"])
def test_S39_leader_fails_at_each_stage_of_a_joint_change(led_by_n1, stage):
    """B03: the next leader either leaves the joint configuration or never had it."""
    five = led_by_n1(5)
    five.isolate("n1", *{"only the leader has it": (), "a follower has it": ("n3",), "committed": ("n2", "n3")}[stage])
    leader = five.cores["n1"]
    leader.role.membership.advance = lambda: None  # it fails before it leaves the joint configuration
    five.change_members(Demote("n4"), Remove("n5"))
    assert leader.log.commit == (3 if stage == "committed" else 2)
    five.down.add("n1")
    five.cut = set()
    five.run(5, until=lambda: bool(five.leader))
    five.run(1)
    final = five.voters(five.leader)
    assert final == ("n1 n2 n3 n4 n5" if stage == "only the leader has it" else "n1 n2 n3")
    assert all(five.voters(id) == final for id in ("n2", "n3"))


def test_leaving_a_joint_configuration_is_idempotent(led_by_n1):
    five = led_by_n1(5)
    five.change_members(Remove("n4"), Remove("n5"))
    five.run(0.3)
    leader = five.cores["n1"]
    last = leader.log.last
    for _ in range(3):
        leader.role.membership.advance()
        leader.role.membership.on_commit()
    five.run(0.3)
    assert leader.log.last == last


def test_only_log_with_a_configuration_without_its_node_can_still_be_elected(led_by_n1):
    """Dissertation 4.2.2: one of two voters appends its own removal, which only it has, so only it can win an
    election.
    """
    duo = led_by_n1(2)
    alone = Configuration((member(2),), removed=("n1",))
    core = duo.cores["n1"]
    log_changes.append(
        core, [Entry(core.log.last + 1, core.term, EntryKind.CONFIGURATION, encode_configuration(alone))]
    )
    duo.isolate("n1")
    duo.settle()
    duo.run(2)
    duo.cut = set()
    duo.run(3)
    assert duo.voters("n2") == "n2"
    assert duo.leader == "n2"
    assert duo.emitted("n1", Expelled)


# ---- a configuration in force on append ----


def test_S16_configuration_that_is_not_applied_decides_who_campaigns(led_by_n1):
    """After a restart, a node whose demotion is committed but not yet applied does not campaign."""
    cluster = led_by_n1(3)
    learner = Configuration((member(1), member(2)), learners=(member(3),))
    entries = (Entry(1, 1, EntryKind.NOOP), Entry(2, 2, EntryKind.CONFIGURATION, encode_configuration(learner)))
    everybody = Configuration((member(1), member(2), member(3)))
    core = cluster.make("n3", Restored(HardState(2, "", 2), None, everybody, entries))
    assert (core.applied, core.role.kind) == (0, Role.LEARNER)
    core.feed(Tick(), cluster.now + 5)
    assert core.term == 2
    assert not [effect for effect in core.drain() if isinstance(effect, Send)]


def test_S40_reverted_change_is_reported(led_by_n1):
    cluster = led_by_n1(3)
    cluster.isolate("n1")
    cluster.change_members(Demote("n2"))
    cluster.run(3, until=lambda: cluster.leader in ("n2", "n3"))
    cluster.cut = set()
    cluster.run(0.5)
    told = [(told.index, str(told.configuration)) for told in cluster.emitted("n1", MembersChanged)]
    assert told == [(3, "voters n1 n3 learners n2"), (1, "voters n1 n2 n3")]


@pytest.mark.parametrize("case", ["learner", "removed", "old term"])
def test_S50_timeout_now_is_ignored_by_non_voters_and_for_old_terms(led_by_n1, case):
    cluster = led_by_n1(3)
    target, term = "n3", cluster.cores["n1"].term
    if case == "learner":
        cluster.change_members(Demote("n3"))
    elif case == "removed":
        cluster.change_members(Remove("n3"))
    else:
        term -= 1
    cluster.run(0.2)
    cluster.feed(target, Received(TimeoutNow(cluster="c", source="n1", target=target, term=term)))
    assert cluster.cores[target].term == 2
    assert cluster.cores[target].role.kind in (Role.LEARNER, Role.FOLLOWER)


def test_two_uncommitted_configurations_stop_the_node(led_by_n1):
    cluster = led_by_n1(3)
    core = cluster.cores["n2"]
    one, two = Configuration((member(1), member(2))), Configuration((member(1),))
    log_changes.append(
        core,
        [
            Entry(core.log.last + 1, 2, EntryKind.CONFIGURATION, encode_configuration(one)),
            Entry(core.log.last + 2, 2, EntryKind.CONFIGURATION, encode_configuration(two)),
        ],
    )
    with pytest.raises(InvariantViolation, match="one change of members at a time"):
        core.drain()


# ---- follower reads ----

FIVE_TO_THREE = (Remove("n4"), Remove("n5"))


@pytest.mark.parametrize(
    ("count", "changes", "asker", "at_once"),
    [
        (3, (), "n2", True),
        (3, (), "n9", False),
        (3, (AddLearner(N4),), "n4", False),
        (3, (AddLearner(N4),), "n3", True),
        (3, (Demote("n3"),), "n3", False),
        (3, (Demote("n3"),), "n2", True),
        (4, (), "n2", False),
        (4, (Remove("n4"),), "n2", True),
        (5, FIVE_TO_THREE, "n2", False),
        (5, FIVE_TO_THREE, "n4", False),
        (1, (AddLearner(N4),), "n4", True),
    ],
    ids=[
        "voter of three",
        "stranger",
        "learner beside three",
        "voter beside a learner",
        "voter that is being demoted",
        "voter that stays of two",
        "voter of four",
        "voter of four that become three",
        "voter of both halves, a majority of one",
        "voter of the outgoing half",
        "learner of an only voter",
    ],
)
def test_follower_read_needs_no_round_if_follower_and_leader_are_a_quorum(led_by_n1, count, changes, asker, at_once):
    """The leader is isolated, so no read round completes, and the change is in effect but not committed."""
    cluster = led_by_n1(count)
    leader = cluster.cores["n1"]
    cluster.isolate("n1")
    if changes:
        cluster.change_members(*changes)
    question = ReadRequest(cluster="c", source=asker, target="n1", term=leader.term, ticket=7)
    cluster.feed("n1", Received(question))
    answers = [e.message for e in cluster.emitted("n1", Send) if isinstance(e.message, ReadReply)]
    assert [answer.index for answer in answers] == ([leader.log.commit] if at_once else [])
