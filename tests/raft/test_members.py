"""A configuration takes effect when appended and is reverted by truncation. Learners never count."""

import pytest

from swarmtui.raft import log_changes
from swarmtui.raft.changes import AddLearner
from swarmtui.raft.configuration import Configuration, Member, encode_configuration
from swarmtui.raft.effects import Accepted, Narrate, Role
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import Proposed, Received, Tick
from swarmtui.raft.members import Members
from swarmtui.raft.messages import SnapshotMark, TimeoutNow, VoteRequest

NEW = Member("n4", "n4", "127.0.0.1:7104")


def members(*numbers: int) -> tuple[Member, ...]:
    return tuple(Member(f"n{i}", f"n{i}", f"127.0.0.1:{7100 + i}") for i in numbers)


def entry(index: int, configuration: Configuration) -> Entry:
    return Entry(index, 1, EntryKind.CONFIGURATION, encode_configuration(configuration))


def test_stack_follows_the_log():
    one, two, three = (Configuration(members(*range(1, count))) for count in (2, 3, 4))
    stack = Members(one, 0)
    stack.append([Entry(1, 1, EntryKind.NOOP), entry(2, two), entry(4, three)])
    assert (stack.index, stack.current) == (4, three)
    assert [stack.configuration_at(index) for index in range(5)] == [one, one, two, two, three]
    assert stack.truncate(3)
    assert (stack.index, stack.current) == (2, two)
    assert not stack.truncate(2)
    stack.compact(3)
    assert stack.configuration_at(5) == two
    stack.restart_at(three, 9, [])
    assert (stack.index, stack.current) == (9, three)


def test_learner_receives_and_never_counts(cluster):
    cluster.elect()
    cluster.run(0.3)
    cluster.join(NEW)
    assert isinstance(cluster.change_members(AddLearner(NEW)), Accepted)
    cluster.run(0.3)
    learner = cluster.cores["n4"]
    assert learner.role.kind is Role.LEARNER
    assert learner.log.commit == cluster.cores[cluster.leader].log.commit == 3
    cluster.down.update({"n1", "n2", "n3"} - {cluster.leader})
    leader = cluster.cores[cluster.leader]
    cluster.feed(leader.node_id, Proposed(1, leader.term, (b"x",)))
    cluster.run(0.05)
    assert leader.log.commit == 3, "a leader and a learner are no quorum of three voters"


def test_learner_never_campaigns_and_ignores_timeout_now(cluster):
    cluster.elect()
    cluster.join(NEW)
    cluster.change_members(AddLearner(NEW))
    cluster.run(0.3)
    leader, learner = cluster.leader, cluster.cores["n4"]
    cluster.feed("n4", Received(TimeoutNow(cluster="c", source=leader, target="n4", term=learner.term)))
    cluster.down.update({"n1", "n2", "n3"})
    cluster.run(3)
    assert learner.role.kind is Role.LEARNER
    assert learner.term == 2


def test_a_node_that_believes_it_is_no_voter_still_grants_votes(cluster):
    """B04: a node votes regardless of whether it believes itself to be a voter."""
    cluster.join(NEW)
    request = VoteRequest(cluster="c", source="n1", target="n4", term=5, last_index=3, last_term=4)
    cluster.feed("n4", Received(request))
    assert cluster.cores["n4"].vote == "n1"


def test_uncommitted_change_is_taken_back_with_its_entry(cluster):
    """Scenario S40."""
    leader = cluster.elect()
    cluster.run(0.3)
    others = {"n1", "n2", "n3"} - {leader}
    cluster.cut = {(leader, other) for other in others} | {(other, leader) for other in others}
    cluster.change_members(AddLearner(NEW))
    assert cluster.cores[leader].members.current.learners == (NEW,)
    cluster.run(3, until=lambda: cluster.leader in others)
    cluster.cut = set()
    cluster.run(0.5)
    assert cluster.cores[leader].role.kind is Role.FOLLOWER
    assert cluster.cores[leader].members.current.learners == ()
    assert cluster.cores[leader].members.index == 1


def test_messages_from_a_removed_member_are_ignored(cluster):
    cluster.elect()
    core = cluster.cores["n1"]
    log_changes.append(
        core,
        [
            Entry(
                core.log.last + 1,
                core.term,
                EntryKind.CONFIGURATION,
                encode_configuration(Configuration(members(1, 2), removed=("n3",))),
            )
        ],
    )
    log_changes.commit_to(core, core.log.last)
    term = core.term
    cluster.feed("n1", Received(VoteRequest(cluster="c", source="n3", target="n1", term=99, last_index=9, last_term=9)))
    assert core.term == term


def test_a_lost_leader_hint_starts_no_pre_vote_on_a_learner(cluster):
    from swarmtui.raft.inputs import LeaderLost

    cluster.elect()
    cluster.join(NEW)
    cluster.change_members(AddLearner(NEW))
    cluster.run(0.3)
    cluster.feed("n4", LeaderLost(cluster.leader, 2))
    assert cluster.cores["n4"].early_pre_vote is None
    cluster.feed("n4", Tick())


@pytest.mark.parametrize(
    ("voters", "told"), [(None, []), (members(1, 2), ["members changed to voters n1 n2 at index 57: from a snapshot"])]
)
def test_a_snapshot_is_reported_as_a_change_of_members_only_if_they_differ(led_by_n1, voters, told):
    core = led_by_n1(3).cores["n2"]
    configuration = Configuration(voters) if voters else core.members.current
    log_changes.restart_at(core, SnapshotMark(57, core.term, configuration, 10, ""), ())
    assert [str(effect) for effect in core.drain() if isinstance(effect, Narrate)] == told
