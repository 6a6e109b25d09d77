"""The scenarios of tests/raft/README.md that are easier to write in Python than as golden scripts."""

import random

import pytest
from msgspec.structs import replace

from swarmtui.raft import log_changes
from swarmtui.raft.configuration import Configuration, Member, encode_configuration
from swarmtui.raft.effects import HardState, InstallSnapshot, Narrate, Send, Write, WriteChunk
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import (
    CampaignAsked,
    Proposed,
    Reachable,
    Received,
    Tick,
    Unreachable,
    Written,
)
from swarmtui.raft.log import Restored
from swarmtui.raft.messages import (
    AppendReply,
    SnapshotReply,
    VoteReply,
    VoteRequest,
)
from tests.raft.helpers import append, chunk, install, mark_of, noop, with_log
from tests.raft.script import Script

HOP_S = 0.04  # the message delay in S02
ROUNDS_MAX = 6


def sent(effects, kind) -> list:
    return [effect.message for effect in effects if isinstance(effect, Send) and isinstance(effect.message, kind)]


# ---- elections ----


@pytest.mark.parametrize("seed", range(30))
def test_S02_split_votes_end_within_a_few_rounds(seed):
    """Two of three voters start with equal timers on a slow network. Random timers soon elect one of them."""
    rng, script = random.Random(seed), Script()
    script.run("cluster 3 election_timeout_s=0.2")
    for id in ("n1", "n2", "n3"):
        script.run(f"crash {id}")
    for id in ("n1", "n2"):
        script.draws[id].extend([0.0, 0.5, *(rng.random() for _ in range(50))])
        script.run(f"start {id}")
    while not any(script.core(id).role.kind == "leader" for id in script.up):
        script.run(f"pass {HOP_S}")
        script.run("sync")
        for path in list(script.paths):  # one hop per step: replies wait for the next
            waiting, script.paths[path] = list(script.paths[path]), type(script.paths[path])()
            for message in waiting:
                script._deliver(message)
        assert script.core("n1").term <= 1 + ROUNDS_MAX


def test_S07_grant_of_a_stranger_counts_for_nothing(make_cluster):
    """A candidate with two of five votes does not win through grants from a learner or a non-member."""
    cluster = make_cluster(5)
    core = cluster.cores["n1"]
    learner = Member("n6", "n6", "127.0.0.1:7106")
    with_learner = Configuration(core.members.current.voters, learners=(learner,))
    log_changes.append(core, [Entry(2, 1, EntryKind.CONFIGURATION, encode_configuration(with_learner))])
    cluster.down = set(cluster.cores) - {"n1"}
    cluster.feed("n1", CampaignAsked())
    for voter in ("n2", "n3"):
        cluster.feed("n1", Received(grant(voter, pre=True)))
    assert core.role.kind == "candidate"
    for voter in ("n2", "n6", "n9"):
        cluster.feed("n1", Received(grant(voter)))
    assert core.role.kind == "candidate"
    cluster.feed("n1", Received(grant("n3")))
    assert core.role.kind == "leader"


def grant(voter: str, *, pre: bool = False) -> VoteReply:
    return VoteReply(cluster="c", source=voter, target="n1", term=2, granted=True, pre=pre)


def test_S10_pre_vote_grant_binds_and_resets_nothing(cluster):
    """Granting a pre-vote changes no term, vote or timer (hashicorp/raft#609), so a second one can be granted too."""
    core = cluster.cores["n1"]
    core.feed(Tick(), 0.3)
    core.drain()
    before, timer = core.status(0.3), core.role.timer.expires_at
    for asker in ("n2", "n3"):
        ask = VoteRequest(cluster="c", source=asker, target="n1", term=2, last_index=1, last_term=1, pre=True)
        core.feed(Received(ask), 0.3)
        effects = core.drain()
        assert [(reply.target, reply.granted) for reply in sent(effects, VoteReply)] == [(asker, True)]
        assert not [effect for effect in effects if isinstance(effect, Write)]
    assert core.status(0.3) == before
    assert core.role.timer.expires_at == timer


# ---- replication ----


def test_S22_conflict_below_the_commit_index_stops_the_node(cluster):
    """An AppendEntries that conflicts with a committed entry raises an invariant violation instead of truncating."""
    cluster.elect()
    cluster.run(0.2)
    core = next(core for id, core in cluster.cores.items() if id != cluster.leader)
    bad = append(source=cluster.leader, target=core.node_id, previous_index=2, previous_term=1, term=core.term)
    with pytest.raises(InvariantViolation, match="committed entries agree with the leader's: index=2 here=2 leader=1"):
        core.feed(Received(bad), cluster.now)
    with pytest.raises(InvariantViolation, match="committed entries are never truncated: after=1 commit=2"):
        log_changes.truncate(core, 1)


def test_S24_acknowledgement_from_an_earlier_session_is_ignored(cluster):
    """A late acknowledgement from before a peer was removed and added again must not raise matchIndex
    (raft-rejoin-bug).
    """
    leader = cluster.cores[cluster.elect()]
    cluster.run(0.2)
    peer, silent = [id for id in cluster.cores if id != leader.node_id]
    cluster.down.update({peer, silent})
    cluster.feed(leader.node_id, Proposed(1, leader.term, (b"x",)))
    index, former = leader.log.last, leader.progress[peer].session
    for members in ([leader.node_id, silent], list(cluster.cores)):
        leader.role.replication.set_peers(members)  # drop the peer and add it again
    cluster.settle()
    progress = leader.progress[peer]
    assert progress.session != former
    late = AppendReply(
        cluster="c",
        source=peer,
        target=leader.node_id,
        term=leader.term,
        session=former,
        accepted=True,
        match=index,
        previous_index=index,
    )
    cluster.feed(leader.node_id, Received(late))
    assert progress.match == 0
    assert leader.log.commit == index - 1
    cluster.feed(leader.node_id, Received(replace(late, session=progress.session)))
    assert progress.match == index


def test_S26_report_of_an_overwritten_write_makes_nothing_durable(cluster):
    """Entry (2, t2) is overwritten by (2, t3) and then by (2, t2). Only the third write makes it durable (etcd's ABA
    race).
    """
    core = cluster.cores["n1"]

    def hears(term: int, source: str, *entries: Entry) -> int:
        core.feed(Received(append(term=term, source=source, entries=entries)), 0.0)
        return next(effect.sequence for effect in core.drain() if isinstance(effect, Write))

    first = hears(2, "n2", noop(2, 2))
    hears(3, "n3", noop(2, 3))
    third = hears(4, "n2", noop(2, 2))
    core.feed(Written(first), 0.0)
    assert core.log.durable == 1
    assert not sent(core.drain(), AppendReply)
    core.feed(Written(third), 0.0)
    assert core.log.durable == 2
    assert [reply.match for reply in sent(core.drain(), AppendReply)] == [2]


# ---- snapshots ----


def test_S32_snapshot_keeps_what_agrees_behind_it(cluster):
    """If the log matches the snapshot's last entry, the later entries stay (hashicorp/raft#697)."""
    with_log(cluster, 2, 2, 2)
    effect = install(cluster, mark_of(3, 2))
    assert [entry.index for entry in effect.kept] == [4]
    log = cluster.cores["n1"].log
    assert (log.base, log.last, log.commit, log.durable) == (3, 4, 3, 4)


def test_S32_snapshot_discards_a_log_that_conflicts(cluster):
    """If the entry at the snapshot's index has another term, the whole log is discarded."""
    with_log(cluster, 1, 1, 1)
    assert install(cluster, mark_of(3, 2)).kept == ()
    log = cluster.cores["n1"].log
    assert (log.base, log.last, log.commit, log.durable) == (3, 3, 3, 3)


def test_S33_snapshot_below_the_commit_index_is_acknowledged_unread(cluster):
    with_log(cluster, 2, 2)
    core = cluster.cores["n1"]
    core.feed(Received(append(commit=3, previous_index=3, previous_term=2)), cluster.now)
    core.drain()
    core.feed(Received(chunk(mark_of(2, 2), bytes(10))), cluster.now)
    effects = core.drain()
    assert [(reply.index, reply.installed) for reply in sent(effects, SnapshotReply)] == [(2, True)]
    assert not [effect for effect in effects if isinstance(effect, WriteChunk | InstallSnapshot)]


STEPS = ("sync n1", "deliver n1>n3 1", "sync n3", "deliver n3>n1 1")
TRANSFER_STEPS = 20  # steps until n3 has installed a snapshot of three chunks


def transfer_under_way(steps: int) -> Script:
    """Return a cluster in which n1 has been sending n3 a snapshot of three chunks for this many steps."""
    script = Script()
    for command in (
        "cluster 3 snapshot_chunk_bytes=100 keep_entries=0 keep_bytes_max=0",
        "lead n1",
        "crash n3",
        "propose n1 a b c",
        "live 0.02",
        "snapshot n1",
        "settle",
        "propose n1 d",
        "live 0.02",
        "start n3",
        "reachable n1 n3",
        "deliver n1>n3",
        "deliver n3>n1",
        *(STEPS[step % len(STEPS)] for step in range(steps)),
    ):
        script.run(command)
    return script


def crash(script: Script, seed: int) -> None:
    """Cut n3's power in the middle of its current disk operation, and restart it."""
    disk = script.disks["n3"]
    disk.rng = random.Random(seed)
    disk.take_batch()
    script.run("crash n3")
    script.run("start n3")


def newer_snapshot(script: Script, _seed: int) -> None:
    script.run("propose n1 e")
    for command in ("sync n1", "deliver n1>n2", "sync n2", "deliver n2>n1", "snapshot n1", "sync n1"):
        script.run(command)


def new_term(script: Script, _seed: int) -> None:
    for command in ("transfer n1 9 n2", "deliver n1>n2", "sync n2", "deliver n2>n1", "sync n1", "deliver n1>n2"):
        script.run(command)


@pytest.mark.parametrize("disturb", [crash, newer_snapshot, new_term])
@pytest.mark.parametrize("seed", range(2))
def test_S34_disturbed_installation_leaves_no_gap(disturb, seed):
    """After any step of a transfer, the term changes, a newer snapshot is taken or the receiver loses power.

    The receiver's log never starts beyond its snapshot, even after another restart, and it catches up in the end.
    """
    for steps in range(TRANSFER_STEPS):
        script = transfer_under_way(steps)
        disturb(script, seed)
        no_gap(script)
        for command in STEPS * 2:
            script.run(command)
            no_gap(script)
        script.run("crash n3")
        script.run("start n3")
        no_gap(script)
        script.run("live 1.0")
        assert script.machines["n3"].state() == script.machines["n1"].state()
        assert script.core("n3").applied == script.core("n1").applied >= 6


def test_a_transfer_that_pauses_during_a_compaction_needs_no_second_snapshot():
    for steps in range(TRANSFER_STEPS):
        script = transfer_under_way(steps)
        outgoing = script.core("n1").progress["n3"].outgoing
        if outgoing is None:
            break
        script.run("drop n3>n1")  # a reply that is on its way could end the transfer
        for command in ("cut n1>n3 n3>n1", "live 0.6", "snapshot n1", "live 0.3", "uncut n1>n3 n3>n1", "live 1.0"):
            script.run(command)
        assert script.core("n3").snapshot == outgoing.mark != script.core("n1").snapshot
        assert script.machines["n3"].state() == script.machines["n1"].state()
    assert steps >= 3 * len(STEPS), "it has paused at each chunk"


def no_gap(script: Script) -> None:
    core, disk = script.core("n3"), script.disks["n3"]
    snapshot = core.snapshot.index if core.snapshot is not None else 0
    assert core.log.first <= snapshot + 1
    assert disk.base <= (disk.newest.index if disk.newest is not None else 0)


# ---- foreign and stale peers ----


@pytest.mark.parametrize(
    "broken",
    [{"cluster": "another"}, {"target": "n2"}, {"source": "n1"}, {"term": 0}],
    ids=["another cluster", "another addressee", "ourselves", "no term"],
)
def test_S58_foreign_message_is_dropped_without_affecting_the_term(cluster, broken):
    """A message for another cluster or node is dropped and reported, without affecting the term."""
    message = append(source="n3", term=99)
    cluster.feed("n1", Received(replace(message, **broken)))
    assert cluster.cores["n1"].term == 1
    assert any(isinstance(e, Narrate) and e.what == "dropped" for e in cluster.effects["n1"])


def test_S57_voter_that_lost_acknowledged_entries_is_reported_and_caught_up(cluster):
    """A follower's disk is restored to an older state. The leader detects the loss, reports it and resends the
    entries.
    """
    leader = cluster.elect()
    victim = next(id for id in cluster.cores if id != leader)
    term = cluster.cores[leader].term
    cluster.feed(leader, Proposed(1, term, (b"one",)))
    image = cluster.cores[victim]
    old = Restored(
        HardState(image.term, image.vote, image.log.commit),
        None,
        image.members.current,
        tuple(image.entries(1, image.log.last)),
    )
    cluster.feed(leader, Proposed(2, term, (b"two", b"three")))
    last = cluster.cores[leader].log.last
    assert cluster.cores[victim].log.durable == last
    cluster.down.add(victim)
    sessions = {progress.session for progress in cluster.cores[leader].progress.values()}
    cluster.feed(leader, Unreachable(victim))
    cluster.cores[victim] = cluster.make(victim, old)
    cluster.down.clear()
    cluster.feed(leader, Reachable(victim))
    cluster.run(1)
    assert cluster.leader == leader
    assert cluster.cores[victim].log.durable == last
    assert cluster.cores[leader].progress[victim].session not in sessions, "a late answer of before would count"
    (told,) = [effect for effect in cluster.emitted(leader, Narrate) if effect.what == "acknowledged entries are gone"]
    assert (told.operands["of"], told.why.rule) == (victim, "entries-gone")
    assert told.why.operands == {"acknowledged": last, "kept": last - 2}
    cluster.feed(leader, Proposed(3, term, (b"four",)))
    assert cluster.cores[victim].log.durable == last + 1
