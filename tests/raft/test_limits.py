"""Invalid messages from peers, the limits on requests, compaction and snapshot installation."""

import pytest

from swarmtui.raft.effects import (
    Apply,
    Compact,
    Narrate,
    ReadReady,
    ReadRefused,
    Refused,
    Send,
)
from swarmtui.raft.entries import ENTRY_BYTES_MAX
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import (
    Applied,
    ChunkOutcome,
    ChunkWritten,
    Proposed,
    ReadAsked,
    Received,
    SnapshotInstalled,
    SnapshotTaken,
    Written,
)
from swarmtui.raft.messages import AppendReply, ReadReply, ReadRequest, SnapshotMark
from swarmtui.raft.options import InvalidOptions, RaftOptions
from tests.raft.helpers import append, chunk, install, mark_of, noop, with_log

KIB = 1024


def narrations(cluster, id: str) -> list[str]:
    return [str(effect) for effect in cluster.effects[id] if isinstance(effect, Narrate)]


# ---- messages of a peer ----


def test_second_leader_of_a_term_stops_the_node(cluster):
    cluster.elect()
    leader = cluster.cores[cluster.leader]
    other = next(id for id in cluster.cores if id != cluster.leader)
    with pytest.raises(InvariantViolation, match="one leader in a term"):
        leader.feed(Received(append(source=other, target=leader.node_id, term=leader.term)), cluster.now)


@pytest.mark.parametrize(
    "entries",
    [(noop(3, 2),), (noop(2, 2), noop(4, 2)), (noop(2, 9),), (noop(2, 0),)],
    ids=["gap before", "gap within", "term of the future", "term falls"],
)
def test_entries_that_do_not_follow_one_another_are_dropped(cluster, entries):
    cluster.feed("n1", Received(append(entries=entries)))
    assert cluster.cores["n1"].log.last == 1
    assert any("entries are not consecutive" in line for line in narrations(cluster, "n1"))


def test_acknowledgement_beyond_the_log_is_dropped(cluster):
    leader = cluster.cores[cluster.elect()]
    cluster.run(0.2)
    peer, progress = next(iter(leader.progress.items()))
    lie = AppendReply(
        cluster="c",
        source=peer,
        target=leader.node_id,
        term=leader.term,
        session=progress.session,
        accepted=True,
        match=50,
        previous_index=50,
    )
    cluster.feed(leader.node_id, Received(lie))
    assert progress.match == 2
    assert any(
        "acknowledges 50, but the leader's log ends at 2" in line for line in narrations(cluster, leader.node_id)
    )


# ---- limits on requests ----


def test_leader_refuses_overload_and_malformed_proposals(make_cluster):
    """The backlog includes entries that are committed but not yet applied."""
    cluster = make_cluster(3, options=RaftOptions(uncommitted_bytes_max=1000))
    leader = cluster.cores[cluster.elect()]
    cluster.run(0.2)
    leader.feed(Proposed(1, leader.term, (bytes(2000),)), cluster.now)
    leader.feed(Proposed(2, leader.term, (b"x",)), cluster.now)
    leader.feed(Proposed(3, leader.term, ()), cluster.now)
    cluster.settle()
    leader.feed(Proposed(4, leader.term, (bytes(ENTRY_BYTES_MAX + 1),)), cluster.now)
    leader.feed(Proposed(5, leader.term, ()), cluster.now)
    cluster.settle()
    refused = {e.ticket: e.rule for e in cluster.effects[leader.node_id] if isinstance(e, Refused)}
    assert refused == {2: "overload", 3: "overload", 4: "malformed", 5: "malformed"}
    assert leader.log.commit == 3


def test_reads_that_wait_are_bounded(make_cluster):
    cluster = make_cluster(3, options=RaftOptions(reads_waiting_max=2))
    leader = cluster.elect()
    cluster.run(0.2)
    follower = next(id for id in cluster.cores if id != leader)
    for id in (leader, follower):
        core = cluster.cores[id]
        for ticket in range(3):
            core.feed(ReadAsked(ticket), cluster.now)
        assert [str(e.reason) for e in core.drain() if isinstance(e, ReadRefused)] == ["2 reads are already pending"]


def test_reads_that_wait_to_be_applied_are_bounded(make_cluster):
    """The state machine hangs, while the leader keeps confirming reads."""
    cluster = make_cluster(3, options=RaftOptions(reads_waiting_max=2))
    leader = cluster.elect()
    cluster.run(0.2)
    follower = next(id for id in cluster.cores if id != leader)
    carry_out = cluster.carry_out
    cluster.carry_out = lambda id, effect: None if isinstance(effect, Apply) else carry_out(id, effect)
    cluster.feed(leader, Proposed(1, cluster.cores[leader].term, (b"x",)))
    cluster.run(0.3)
    for id in (leader, follower):
        for ticket in range(5):
            cluster.feed(id, ReadAsked(ticket))
        refused = [(e.ticket, e.reason) for e in cluster.effects[id] if isinstance(e, ReadRefused)]
        assert refused == [(ticket, "2 reads are already pending") for ticket in (2, 3, 4)]


def test_read_that_the_leader_does_not_answer_is_refused(cluster):
    leader = cluster.elect()
    cluster.run(0.2)
    follower = next(id for id in cluster.cores if id != leader)
    cluster.cut.add((follower, leader))
    cluster.feed(follower, ReadAsked(7))
    cluster.run(1.1)
    refused = [e for e in cluster.effects[follower] if isinstance(e, ReadRefused)]
    assert [(e.ticket, e.reason) for e in refused] == [(7, f"leader {leader} did not answer in time")]


def test_report_of_a_write_that_was_never_issued_stops_the_node(cluster):
    with pytest.raises(InvariantViolation, match="only issued writes complete"):
        cluster.cores["n1"].feed(Written(5), 0.0)
    with pytest.raises(InvariantViolation, match="applied <= handed"):
        cluster.cores["n1"].feed(Applied(5), 0.0)


def test_options_that_contradict_each_other_are_refused():
    with pytest.raises(InvalidOptions, match=r"election_timeout 0\.15 s must be at least twice heartbeat 0\.1 s"):
        RaftOptions(election_timeout_s=0.15)


# ---- flow control ----


def test_the_bytes_in_flight_to_a_returning_follower_are_bounded(make_cluster):
    """Copying an 8 MiB window in one turn of the leader's event loop would stop all writes for 50 ms."""
    cluster = make_cluster(3)
    leader = cluster.cores[cluster.elect()]
    away = next(id for id in cluster.cores if id != leader.node_id)
    cluster.isolate(away)
    cluster.run(0.2)
    write(cluster, 30, 1_000_000)
    under_way: list[int] = []
    carry_out = cluster.carry_out

    def carry_out_and_look(id, effect):
        if isinstance(effect, Send) and effect.message.target == away:
            under_way.append(leader.progress[away].in_flight_bytes)
        carry_out(id, effect)

    cluster.carry_out = carry_out_and_look
    cluster.cut.clear()
    cluster.run(1.0)
    assert cluster.cores[away].log.commit == leader.log.commit >= 30
    assert 2_000_000 < max(under_way) < 3_300_000


# ---- compaction ----


def write(cluster, count: int, size: int = 10) -> None:
    leader = cluster.cores[cluster.leader]
    for ticket in range(count):
        cluster.feed(leader.node_id, Proposed(ticket, leader.term, (bytes(size),)))


def snapshot(cluster, id: str, size_bytes: int = 10) -> SnapshotMark:
    core = cluster.cores[id]
    mark = SnapshotMark(core.applied, core.term_at(core.applied), core.configuration_at(core.applied), size_bytes, "")
    cluster.feed(id, SnapshotTaken(mark))
    return mark


@pytest.mark.parametrize(
    ("options", "down", "base"),
    [
        ({"keep_entries": 0}, False, 22),
        ({"keep_entries": 5}, False, 17),
        ({"keep_entries": 0}, True, 2),
        ({"keep_entries": 0, "keep_bytes_max": 100}, True, 19),
    ],
    ids=["nothing", "some entries", "what a peer in contact needs", "no more than the limit"],
)
def test_compaction_keeps_recent_and_needed_entries_within_the_limit(make_cluster, options, down, base):
    cluster = make_cluster(3, options=RaftOptions(**options))
    leader = cluster.elect()
    cluster.run(0.2)
    if down:  # it has only just gone silent, so it still counts as reachable
        cluster.down.add(next(id for id in cluster.cores if id != leader))
    write(cluster, 20)
    log = cluster.cores[leader].log
    before, first = log.between(log.first, log.last), log.first
    snapshot(cluster, leader)
    assert log.base == base
    (compact,) = [effect for effect in cluster.effects[leader] if isinstance(effect, Compact)]
    assert compact.index == (base if base > 2 else 2)
    dropped = before[: log.first - first]
    assert compact.forgotten[: len(dropped)] == dropped, "to end many is left to whoever has the time"
    assert bool(compact.forgotten) == bool(dropped)


@pytest.mark.parametrize(
    ("written_kib", "silent_s", "is_installed", "kept"),
    [
        pytest.param(100, 0, False, "all", id="more than the usual limit"),
        pytest.param(100, 0, True, "all", id="more than the usual limit, after the transfer"),
        pytest.param(100, 0.6, False, "all", id="it pauses"),
        pytest.param(100, 10, False, "all", id="it pauses for long"),
        pytest.param(100, 1, True, "none", id="it no longer answers after the transfer"),
        pytest.param(250, 0, False, "none", id="more than it could ever follow"),
        pytest.param(250, 1, False, "none", id="it pauses beyond the limit"),
        pytest.param(250, 0, True, "the limit", id="the entries beyond the limit are on their way"),
    ],
)
def test_a_peer_that_gets_a_snapshot_can_continue_from_it(make_cluster, written_kib, silent_s, is_installed, kept):
    """Otherwise it would need another snapshot, during which as much is written again."""
    cluster = make_cluster(3, options=RaftOptions(keep_entries=0, keep_bytes_max=64 * KIB))
    leader = cluster.cores[cluster.elect()]
    peer = next(iter(leader.progress))
    cluster.down.add(peer)
    write(cluster, 5)
    cluster.run(1.0)
    sent = snapshot(cluster, leader.node_id, 30 * KIB)
    cluster.down.clear()
    cluster.run(0.3)
    progress = leader.progress[peer]
    assert progress.outgoing.mark == sent
    cluster.down.add(peer)
    if is_installed:
        progress.replicate(sent.index + 1)
        progress.acknowledge(sent.index)

    write(cluster, written_kib, KIB)
    cluster.run(silent_s)
    at_limit = leader.log.oldest_index_within_bytes(leader.applied, 8 * 30 * KIB)
    latest = snapshot(cluster, leader.node_id, 30 * KIB)
    assert leader.log.base == {"all": sent.index, "the limit": at_limit, "none": latest.index}[kept]

    if kept == "none":  # later entries are of no use to it either
        write(cluster, 1)
        latest = snapshot(cluster, leader.node_id, 30 * KIB)
        assert leader.log.base == latest.index


def test_compaction_keeps_no_entries_on_a_full_disk(make_cluster):
    cluster = make_cluster(3, options=RaftOptions(keep_entries=500))
    core = cluster.cores[cluster.elect()]
    write(cluster, 20)
    mark = SnapshotMark(core.applied, core.term, core.configuration_at(core.applied), 10, "")
    cluster.feed(core.node_id, SnapshotTaken(mark, is_disk_full=True))
    assert core.log.base == mark.index > 20


def test_every_snapshot_lets_the_disk_discard_what_is_older(make_cluster):
    """Older snapshots must be deleted even if no entry is dropped."""
    cluster = make_cluster(3, options=RaftOptions(keep_entries=500))
    leader = cluster.elect()
    for _ in range(3):
        write(cluster, 1)
        snapshot(cluster, leader)
    assert cluster.cores[leader].log.base == 0
    assert [e.index for e in cluster.effects[leader] if isinstance(e, Compact)] == [0, 0, 0]


# ---- snapshots ----


def test_S35_snapshot_brings_its_members(cluster):
    """See openraft#1808, which kept the old configuration."""
    install(cluster, mark_of(9, 2, voters=5))
    assert len(cluster.cores["n1"].members.voters) == 5


def test_appends_wait_while_a_snapshot_is_installed(cluster):
    core = cluster.cores["n1"]
    mark = mark_of(5, 2)
    core.feed(Received(chunk(mark, bytes(10))), cluster.now)
    core.drain()
    core.feed(ChunkWritten(mark, 10, ChunkOutcome.COMPLETE), cluster.now)
    core.feed(Received(append(entries=(noop(2, 2),))), cluster.now)
    core.drain()
    assert core.log.last == 1
    core.feed(SnapshotInstalled(mark), cluster.now)
    assert (core.log.base, core.log.last, core.applied) == (5, 5, 5)


def test_a_follower_replies_while_installing_a_snapshot(cluster):
    """Installing may take seconds, and the leader may need this node for its quorum."""
    core = cluster.cores["n1"]
    with_log(cluster, 2, 2)  # 2 and 3, verified and durable
    mark = mark_of(5, 2)
    core.feed(Received(chunk(mark, bytes(10))), cluster.now)
    core.drain()
    core.feed(ChunkWritten(mark, 10, ChunkOutcome.COMPLETE), cluster.now)
    core.drain()
    for number, entries in ((7, ()), (8, (noop(4, 2),))):
        core.feed(Received(append(previous_index=3, previous_term=2, round=number, entries=entries)), cluster.now)
        (answer,) = [e.message for e in core.drain() if isinstance(e, Send)]
        assert (answer.accepted, answer.match, answer.previous_index, answer.round) == (True, 3, 3, number)
        assert core.log.last == 3
    core.feed(SnapshotInstalled(mark), cluster.now)
    assert (core.log.base, core.log.last, core.applied) == (5, 5, 5)


def test_the_answer_to_a_read_commits_nothing_while_a_snapshot_is_installed(cluster):
    """The snapshot ends before the read index in the reply. Found by simulator seed 2000136."""
    core = cluster.cores["n1"]
    with_log(cluster, 2, 2, 2)  # 2, 3 and 4, verified
    core.feed(ReadAsked(7), cluster.now)
    question = next(e.message for e in core.drain() if isinstance(e, Send) and isinstance(e.message, ReadRequest))
    mark = mark_of(3, 2)
    core.feed(Received(chunk(mark, bytes(10))), cluster.now)
    core.drain()
    core.feed(ChunkWritten(mark, 10, ChunkOutcome.COMPLETE), cluster.now)
    core.drain()
    answer = ReadReply(cluster="c", source="n2", target="n1", term=2, ticket=question.ticket, index=4)
    core.feed(Received(answer), cluster.now)
    core.drain()
    core.feed(SnapshotInstalled(mark), cluster.now)
    core.drain()
    assert (core.log.base, core.log.commit, core.log.last) == (3, 3, 4)
    core.feed(Received(append(previous_index=4, previous_term=2, commit=4)), cluster.now)
    handed = next(e for e in core.drain() if isinstance(e, Apply))
    core.feed(Applied(handed.entries[-1].index), cluster.now)
    assert [e.ticket for e in core.drain() if isinstance(e, ReadReady)] == [7]
