"""The follower role: handles AppendEntries (section 5.3) and starts an election on timeout (section 5.2)."""

import attrs

from swarmtui.raft import log_changes
from swarmtui.raft.effects import ReadRefused, Role
from swarmtui.raft.entries import Entry
from swarmtui.raft.errors import require
from swarmtui.raft.messages import (
    AnyMessage,
    Append,
    AppendReply,
    ReadReply,
    ReadRequest,
    SnapshotChunk,
    TimeoutNow,
    VoteRequest,
)
from swarmtui.raft.notes import Note
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import RaftState
from swarmtui.raft.timers import ElectionTimer

NOTHING_YET = -1


@attrs.define
class Forwarded:
    """A read that is waiting for a read index from the leader."""

    ticket: int
    asked_at: float


class Follower:
    """A follower or learner.

    `verified` is the last index known to match the leader's log. commitIndex never advances past it, and the entries up
    to it are acknowledged once they are durable. `acknowledged` is the last index reported to the leader, or
    `NOTHING_YET` if nothing has been verified in this replication session (see `progress`).
    """

    def __init__(self, core: RaftState, leader: str, timer: ElectionTimer) -> None:
        self.core = core
        self.leader = leader
        self.timer = timer
        self.heard_at: float | None = None  # reset to None by a LeaderLost hint
        self.verified = 0
        self.acknowledged = NOTHING_YET
        self.session = 0
        self.round = 0
        self.reply_due = False
        self.forwarded: dict[int, Forwarded] = {}
        self.refused_pre_votes: dict[str, VoteRequest] = {}  # pre-votes refused since the leader's last message

    @property
    def kind(self) -> Role:
        return Role.FOLLOWER if self.core.is_voter else Role.LEARNER

    def deadline(self) -> float | None:
        due = self.timer.expires_at
        if self.forwarded:
            oldest = next(iter(self.forwarded.values()))
            due = min(due, oldest.asked_at + self.core.options.read_timeout_s)
        return due

    def contact_age(self) -> float | None:
        """Return the seconds since the leader's last message, or None if there was none within an election timeout."""
        if self.heard_at is None:
            return None
        age = self.core.now - self.heard_at
        return age if age < self.core.options.election_timeout_s else None

    def tick(self) -> None:
        core = self.core
        while self.forwarded:
            number, oldest = next(iter(self.forwarded.items()))
            if core.now < oldest.asked_at + core.options.read_timeout_s:
                break
            del self.forwarded[number]
            waited_ms = round(core.options.read_timeout_s * 1000)
            why = Why("leader-silent", leader=core.name(self.leader), waited_ms=waited_ms)
            core.emit(ReadRefused(oldest.ticket, why))
        if core.now >= self.timer.expires_at:
            timer_ms = round(self.timer.total_s * 1000)
            core.begin_election(Why("timer", timer_ms=timer_ms) if timer_ms else Why("only-voter"))

    def on_gap(self) -> None:
        if self.heard_at is not None:
            self.heard_at = self.core.now
        self.timer = self.core.new_timer()

    def end(self) -> None:
        """Refuse the pending reads when leaving this role."""
        self.abandon_reads(Why("leader-changed"))

    def abandon_reads(self, why: Why) -> None:
        for waiting in self.forwarded.values():
            self.core.emit(ReadRefused(waiting.ticket, why))
        self.forwarded.clear()

    def forget_leader(self) -> None:
        """Forget the leader after a LeaderLost hint. If it is still alive, its next message restores it."""
        self.leader = ""
        self.heard_at = None
        self.abandon_reads(Why("leader-gone"))

    # ---- messages in the current term ----

    def receive(self, message: AnyMessage) -> None:
        if type(message) is Append:
            self.on_append(message)
        elif type(message) is SnapshotChunk:
            self._record_contact(message.source, message.session, message.round)  # `incoming` handles the chunk
        elif type(message) is ReadReply:
            self.on_read_reply(message)
        elif type(message) is ReadRequest:
            self.core.refuse_read(message.source, message.ticket, self.core.why_not_leading())
        elif type(message) is TimeoutNow and message.source == self.leader:
            self.core.begin_election(Why("transfer-asked", by=self.core.name(message.source)), transfer=True)

    def _record_contact(self, leader: str, session: int, round_number: int) -> None:
        """Record a message from the leader and reset the election timer."""
        core = self.core
        if leader != self.leader:
            require(not self.leader, "one leader in a term", term=core.ballot.term, leader=self.leader, other=leader)
            self.leader = leader
            core.emit_role_changed(Why("leader-heard", leader=core.name(leader)))
        core.early_pre_vote = None
        self.refused_pre_votes.clear()
        self.heard_at = self.timer.started_at = core.now
        if session != self.session:
            self.session = session
            self.acknowledged = NOTHING_YET
        self.round = max(self.round, round_number)

    def on_append(self, message: Append) -> None:
        """Handle AppendEntries (Figure 2, receiver steps 2 to 5). `receiving` has already checked the term."""
        core = self.core
        log = core.log
        entries = message.entries
        self._record_contact(message.source, message.session, message.round)
        if core.incoming.is_installing:
            # Installing a snapshot can take seconds, so keep replying or the leader may lose its quorum. Earlier
            # acknowledgements stay valid: those entries are in the snapshot or are kept after it.
            self.reply_due = True
            return
        previous = message.previous_index
        if entries and not _is_well_formed(message):
            core.drop(message, Why("malformed/entries", previous=message.previous_index, first=entries[0].index))
            return
        if entries:
            waiting_bytes = log.bytes_between(core.applied, log.commit)
            limit_bytes = core.options.uncommitted_bytes_max
            if waiting_bytes > limit_bytes:
                core.drop(message, Why("overload/apply", waiting_bytes=waiting_bytes, limit_bytes=limit_bytes))
                return  # treat it as lost: the leader retries after the next heartbeat
        if previous > log.commit and log.term_at(previous) != message.previous_term:
            self._reject(message)
            return
        known = log.term_at(previous)
        require(
            known is None or known == message.previous_term,
            "committed entries agree with the leader's",
            index=previous,
            here=known,
            leader=message.previous_term,
        )
        last = previous + len(entries)
        if self.acknowledged == NOTHING_YET:
            self.acknowledged = min(previous, log.durable)
        if entries:
            self._store_entries(entries, previous)
        self.verified = max(self.verified, last)
        self._learn_commit(message.commit)
        if last <= log.durable or not entries:
            self.reply_due = True  # otherwise reply once the entries are durable

    def _learn_commit(self, index: int) -> None:
        """Advance commitIndex to min(leaderCommit, last verified index).

        Skipped during a snapshot installation, which will set commitIndex to the snapshot's index and must not lower
        it.
        """
        # Our log may end with an old leader's entry 3, while the new leader has committed another entry 3. Its
        # heartbeat after entry 2 is accepted and says commit 3, so without `verified` we would apply the wrong one.
        # Fails without it: tests/raft/scripts/S21_unverified_tail.txt
        if not self.core.incoming.is_installing:
            log_changes.commit_to(self.core, min(index, self.verified))

    def _store_entries(self, entries: tuple[Entry, ...], previous: int) -> None:
        """Append the new entries, truncating the log at the first conflict (Figure 2, steps 3 and 4)."""
        core = self.core
        log = core.log
        # A copy of the message with entry 3 may arrive after we have acknowledged entry 4. Replacing everything after
        # `previous` would delete entry 4, which the leader may have committed by counting our copy.
        # Fails without it: tests/raft/scripts/S20_stale_append.txt
        if previous != log.last:
            skip = 0
            for entry in entries:
                term = log.term_at(entry.index)
                if entry.index > log.base and term != entry.term:
                    if term is not None:
                        log_changes.truncate(core, entry.index - 1)
                    break
                skip += 1
            entries = entries[skip:]
        if entries:
            log_changes.append(core, entries)

    def _reject(self, message: Append) -> None:
        """Reject AppendEntries, with a hint of the last index at which the logs may match (section 5.3)."""
        core = self.core
        log = core.log
        at = max(log.commit, log.last_possible_match(message.previous_index, message.previous_term))
        index = message.previous_index
        asked = message.previous_term
        if local_term := log.term_at(index):
            why = Why("conflict", index=index, asked=asked, here=local_term, go_on_at=at)
        else:
            why = Why("conflict/missing", index=index, asked=asked, here=0, go_on_at=at)
        core.narrate(Note.APPEND_REFUSED, why, to=core.name(message.source))
        core.send(
            AppendReply(
                cluster=core.cluster,
                source=core.node_id,
                target=message.source,
                term=core.ballot.term,
                session=message.session,
                accepted=False,
                match=0,
                previous_index=message.previous_index,
                conflict_index=at,
                conflict_term=log.term_at(at) or 0,
                round=self.round,
            )
        )

    def on_read_reply(self, message: ReadReply) -> None:
        waiting = self.forwarded.pop(message.ticket, None)
        if waiting is None:
            return
        if message.index:
            self._learn_commit(message.index)
            self.core.reads.add(message.index, waiting.ticket, self.core.applied)
        else:
            why = message.why or Why("no-reason", by=self.core.name(message.source))
            self.core.emit(ReadRefused(waiting.ticket, why))

    # ---- local requests ----

    def request_read(self, ticket: int) -> None:
        core = self.core
        waiting = len(self.forwarded) + len(core.reads)
        if not self.leader:
            core.emit(ReadRefused(ticket, Why("no-leader")))
        elif waiting >= core.options.reads_waiting_max:
            core.emit(ReadRefused(ticket, Why("too-many-reads", waiting=waiting)))
        else:
            number = core.reads.next_number()
            self.forwarded[number] = Forwarded(ticket, core.now)
            core.send(
                ReadRequest(
                    cluster=core.cluster, source=core.node_id, target=self.leader, term=core.ballot.term, ticket=number
                )
            )

    def on_members_changed(self) -> None:
        """Do nothing: only a leader tracks its peers."""

    def on_reachable(self, peer: str) -> None:
        """Do nothing: the leader resends what was lost."""

    def on_unreachable(self, peer: str) -> None:
        """Do nothing: a lost reply is repeated at the next heartbeat."""

    # ---- before each drain ----

    def _has_unacknowledged(self) -> bool:
        """Whether entries that match the leader's log have reached the disk since the last reply."""
        return self.acknowledged != NOTHING_YET and min(self.verified, self.core.log.durable) > self.acknowledged

    def flush(self) -> None:
        """Send a single AppendEntries reply that covers everything since the previous one."""
        log = self.core.log
        if not self.leader or not (self.reply_due or self._has_unacknowledged()):
            return
        self.reply_due = False
        agreed = max(self.verified, log.commit)  # the leader has every committed entry (section 5.4)
        # The reply to a heartbeat can leave while entries are still being written. If it acknowledged them, the leader
        # could commit with our copy, and a power cut would leave the entry on less than a majority.
        # Fails without it: tests/raft/scripts/only_durable_copies_count.txt, and the lab's scene power-cut
        match = min(agreed, log.durable)
        self.acknowledged = match
        core = self.core
        core.send(
            AppendReply(
                cluster=core.cluster,
                source=core.node_id,
                target=self.leader,
                term=core.ballot.term,
                session=self.session,
                accepted=True,
                match=match,
                previous_index=agreed,  # when accepted: the last index that matches the leader's log, durable or not
                round=self.round,
            )
        )


def _is_well_formed(message: Append) -> bool:
    """Return whether the entries directly follow prevLogIndex, with terms from prevLogTerm to the leader's term."""
    entries = message.entries
    previous = message.previous_index
    return (
        entries[0].index == previous + 1
        and entries[-1].index == previous + len(entries)
        and message.previous_term <= entries[0].term
        and entries[-1].term <= message.term
    )
