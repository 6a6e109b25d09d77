"""The basics on a small cluster: election, replication, commit and the loss of a leader."""

from swarmtui.raft.effects import Accepted, Narrate, Refused, RoleChanged
from swarmtui.raft.entries import EntryKind
from swarmtui.raft.inputs import CampaignAsked, LeaderLost, Proposed, ReadAsked, TransferAsked
from swarmtui.raft.options import RaftOptions


def test_genesis_elects_the_first_manager_at_once(cluster):
    cluster.feed("n1", CampaignAsked())
    assert cluster.leader == "n1"
    assert cluster.cores["n1"].log.commit == 2
    cluster.run(0.02)
    assert all(core.log.commit == 2 and core.role.leader == "n1" for core in cluster.cores.values())


def test_timer_elects_a_leader_and_its_noop_is_committed_everywhere(cluster):
    leader = cluster.elect()
    cluster.run(0.2)
    for id in cluster.cores:
        assert [entry.kind for entry in cluster.applied[id]] == [EntryKind.CONFIGURATION, EntryKind.NOOP]
    assert cluster.emitted(leader, RoleChanged)[-1].cause.startswith("timer ran out (")


def test_proposals_are_applied_in_order_everywhere(cluster):
    leader = cluster.elect()
    term = cluster.cores[leader].term
    for ticket in range(20):
        cluster.feed(leader, Proposed(ticket, term, (b"%d" % ticket,)))
    cluster.run(0.05)
    assert [effect.first_index for effect in cluster.emitted(leader, Accepted)] == list(range(3, 23))
    for id in cluster.cores:
        assert [entry.data for entry in cluster.applied[id][2:]] == [b"%d" % i for i in range(20)]


def test_followers_learn_a_commit_from_the_next_append_or_a_delayed_notice(cluster):
    leader = cluster.elect()
    cluster.run(0.2)
    core = cluster.cores[leader]
    followers = [id for id in cluster.cores if id != leader]
    notice_s = core.options.commit_notice_s
    for ticket in (1, 2, 3):
        cluster.feed(leader, Proposed(ticket, core.term, (b"x",)))
        assert core.role.notice_at == cluster.now + notice_s, "of the newest alone: all before it are told"
        cluster.run(notice_s * 0.6)
    assert {cluster.cores[id].log.commit for id in followers} == {core.log.commit - 1}
    cluster.run(notice_s * 0.5)
    assert {cluster.cores[id].log.commit for id in followers} == {core.log.commit}
    assert core.role.notice_at is None


def test_follower_and_wrong_term_are_refused_by_rule(cluster):
    leader = cluster.elect()
    other = next(id for id in cluster.cores if id != leader)
    cluster.feed(other, Proposed(1, 2, (b"x",)))
    cluster.feed(leader, Proposed(2, 1, (b"x",)))
    assert cluster.emitted(other, Refused)[0].rule == "not-leader"
    assert cluster.emitted(leader, Refused)[0].rule == "wrong-term"


def test_refused_connections_elect_a_leader_within_milliseconds(cluster):
    leader = cluster.elect()
    cluster.run(0.3)
    cluster.down.add(leader)
    lost_at, term = cluster.now, cluster.cores[leader].term
    for id in cluster.cores:
        if id != leader:
            cluster.feed(id, LeaderLost(leader, term))
    cluster.run(1, until=lambda: bool(cluster.leader))
    assert cluster.now - lost_at < 0.01
    assert "connection to leader refused," in cluster.emitted(cluster.leader, RoleChanged)[-1].cause


def test_false_hint_changes_nothing(cluster):
    leader = cluster.elect()
    cluster.run(0.3)
    term = cluster.cores[leader].term
    follower = next(id for id in cluster.cores if id != leader)
    cluster.feed(follower, LeaderLost(leader, term))
    cluster.run(2)
    assert cluster.leader == leader
    assert {core.term for core in cluster.cores.values()} == {term}


def test_transfer_hands_over_at_once(cluster):
    leader = cluster.elect()
    cluster.run(0.3)
    target = next(id for id in cluster.cores if id != leader)
    cluster.feed(leader, TransferAsked(7, target))
    assert cluster.leader == target
    assert cluster.emitted(target, RoleChanged)[-1].cause == "leadership transfer"


def test_reads_are_ready_on_every_manager(cluster):
    from swarmtui.raft.effects import ReadReady

    cluster.elect()
    cluster.run(0.3)
    for id in cluster.cores:
        cluster.feed(id, ReadAsked(5))
        assert cluster.emitted(id, ReadReady)[0].ticket == 5


def test_leader_without_quorum_refuses_then_steps_down(cluster):
    leader = cluster.elect()
    cluster.run(0.3)
    others = [id for id in cluster.cores if id != leader]
    cluster.down.update(others)
    cluster.run(1.0, until=lambda: not cluster.leader)
    assert not cluster.leader
    assert "lost contact with a quorum: 1 of 3" in cluster.emitted(leader, RoleChanged)[-1].cause


def test_leader_reports_lost_and_regained_contact_with_a_majority(make_cluster):
    """With a long election timeout, an isolated leader keeps its role for seconds but must not look healthy."""
    cluster = make_cluster(5, options=RaftOptions(heartbeat_s=0.5, election_timeout_s=3.0))
    leader = cluster.elect()
    cluster.run(2)
    core = cluster.cores[leader]
    healthy = core.status(cluster.now)
    assert (healthy.holds_quorum, len(healthy.heard)) == (True, 5)

    def told() -> list[str]:
        return [str(note) for note in cluster.emitted(leader, Narrate) if "majority" in note.what]

    follower = next(id for id in cluster.cores if id != leader)
    cluster.isolate(leader, follower)
    began = cluster.now
    cluster.run(2, until=lambda: bool(told()))
    assert cluster.now - began <= 2 * 0.5
    assert told() == ["hears no majority: lost contact with a quorum: 2 of 5 voters heard within 1000 ms, 3 needed"]
    cut_off = core.status(cluster.now)
    assert (cut_off.role, cut_off.holds_quorum, cut_off.heard) == ("leader", False, tuple(sorted((leader, follower))))
    cluster.cut.clear()
    cluster.run(2)
    assert told()[1:] == ["hears a majority again"]
    assert core.status(cluster.now).holds_quorum
    assert cluster.leader == leader
