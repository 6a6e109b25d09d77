"""The leader role: appends proposals, advances commitIndex (sections 5.3 and 5.4) and confirms reads.

A leader that loses contact with a quorum steps down (dissertation 6.2). `replication` sends the entries to each peer.
"""

from collections.abc import Collection, Mapping

from swarmtui.raft import log_changes
from swarmtui.raft.effects import Accepted, ReadRefused, Refused, Role
from swarmtui.raft.entries import ENTRY_BYTES_MAX, Entry, EntryKind
from swarmtui.raft.inputs import Proposed
from swarmtui.raft.membership import LeaderMembership
from swarmtui.raft.messages import AnyMessage, AppendReply, ReadReply, ReadRequest, SnapshotReply
from swarmtui.raft.notes import Note
from swarmtui.raft.progress import Progress
from swarmtui.raft.reads import Read, ReadRounds
from swarmtui.raft.reasons import Why
from swarmtui.raft.replication import Replication
from swarmtui.raft.state import RaftState
from swarmtui.raft.transfer import Transfer

NEVER = float("-inf")


class Leader:
    """The leader of the current term.

    `first_index` is the no-op entry appended on election; committing it commits all earlier entries (section 8).
    `silent_since` is when this node was elected or last woke from sleep. A peer's silence before then is not counted.
    """

    kind = Role.LEADER

    def __init__(self, core: RaftState, votes: Mapping[str, bool]) -> None:
        self.core = core
        self.leader = core.node_id
        self.since = self.silent_since = core.now
        self.first_index = core.log.last + 1
        self.replication = Replication(core)
        self.progress = self.replication.progress
        self.reads = ReadRounds()
        self.transfer = Transfer(core, self.replication)
        self.membership = LeaderMembership(core, self.replication, self.transfer, self.reads, self.first_index)
        self.heartbeat_at = core.now + core.options.heartbeat_s
        self.contact_check_at = core.now + core.options.silence_s
        self.is_unheard = False  # whether the latest report said that contact with a majority was lost
        self._unheard_since = NEVER
        self._unheard_before_s = 0.0  # the total of the earlier times without contact
        self.notice_at: float | None = None
        self.notice_commit = 0
        self.on_members_changed()
        for peer, progress in self.progress.items():
            progress.heard_at = core.now if votes.get(peer) else None
        log_changes.append(core, [Entry(self.first_index, core.ballot.term, EntryKind.NOOP)])

    def on_members_changed(self) -> None:
        """Update the tracked peers after a configuration change."""
        self.replication.set_peers(self.core.members.ids)
        self.membership.on_members_changed()

    # ---- proposals ----

    def propose(self, proposal: Proposed) -> None:
        """Append the proposed entries to the log, or refuse them. `flush` replicates them."""
        core = self.core
        why = self._why_not_appendable(proposal)
        if why is not None:
            core.emit(Refused(proposal.ticket, why))
            return
        first = core.log.last + 1
        term = core.ballot.term
        kind = proposal.kind
        log_changes.append(core, [Entry(first + i, term, kind, payload) for i, payload in enumerate(proposal.payloads)])
        core.emit(Accepted(proposal.ticket, term, first))

    def _why_not_appendable(self, proposal: Proposed) -> Why | None:
        """Return the reason to refuse a proposal, or None if it can be appended."""
        core = self.core
        if proposal.term != core.ballot.term:
            return Why("wrong-term", asked=proposal.term, mine=core.ballot.term)
        if self.transfer.target:
            return Why("transfer", heir=core.name(self.transfer.target))
        waiting_bytes = core.log.bytes_after(core.applied)
        if waiting_bytes > core.options.uncommitted_bytes_max:
            return Why("overload", waiting_bytes=waiting_bytes, limit_bytes=core.options.uncommitted_bytes_max)
        if not proposal.payloads:
            return Why("malformed/nothing")
        if proposal.kind is EntryKind.CONFIGURATION:
            return Why("malformed/configuration")
        entry_bytes = max(map(len, proposal.payloads))
        if entry_bytes > ENTRY_BYTES_MAX:
            return Why("malformed/entry", entry_bytes=entry_bytes, limit_bytes=ENTRY_BYTES_MAX)
        quorum = core.members.quorum
        reachable = self.reachable_voters()
        if not quorum.is_reached_by(reachable):
            names = sorted(core.name(id) for id in reachable)
            return Why("no-quorum", answering=quorum.count_text(reachable), needed=quorum.majority_text, hears=names)
        return None

    def reachable_voters(self) -> set[str]:
        """Return the voters presumed reachable, including those that have not had time to reply to a new leader."""
        core = self.core
        oldest = core.now - core.options.election_timeout_s
        reachable = {core.node_id}
        for id in core.members.voters:
            peer = self.progress.get(id)
            if peer is not None and peer.connected:
                heard_at = self.silent_since if peer.heard_at is None else max(peer.heard_at, self.silent_since)
                if heard_at > oldest:
                    reachable.add(id)
        return reachable

    # ---- commit ----

    def on_written(self) -> None:
        """Try to advance commitIndex after a local write: the leader's copy counts only once it is durable."""
        self.advance_commit()

    def advance_commit(self) -> None:
        """Advance commitIndex to the highest index durable on a quorum, if its entry is from this term (Figure 8)."""
        core = self.core
        log = core.log
        held = {peer: progress.match for peer, progress in self.progress.items()}
        # We send an entry while we write it. If our copy in memory counted, one follower of two would commit it. A
        # crash of ours would then leave one copy, and we could elect the other follower, which lacks the entry.
        # Fails without it: tests/raft/scripts/only_durable_copies_count.txt
        held[core.node_id] = log.durable
        index = core.members.quorum.majority_value(held, 0)
        if index <= log.commit or not core.may_commit(index):
            return
        core.commits.record_commit(log.commit, index, held)
        log_changes.commit_to(core, index)
        if self.notice_at is None:
            self._schedule_commit_notice()
        if index >= self.membership.due_at:
            self.membership.on_commit()

    def _schedule_commit_notice(self) -> None:
        """Schedule an empty AppendEntries for followers that do not otherwise learn the new commitIndex."""
        self.notice_at = self.core.now + self.core.options.commit_notice_s
        self.notice_commit = self.core.log.commit

    def peers_to_keep_entries_for(self) -> list[Progress]:
        """Return the peers that respond or are being sent a snapshot."""
        is_responsive = self.replication.is_responsive
        return [progress for peer, progress in self.progress.items() if progress.outgoing or is_responsive(peer)]

    # ---- messages in the current term ----

    def receive(self, message: AnyMessage) -> None:
        if type(message) is AppendReply or type(message) is SnapshotReply:
            self._on_reply(message)
        elif type(message) is ReadRequest:
            self._add_read(Read(message.ticket, message.source))

    def _on_reply(self, message: AppendReply | SnapshotReply) -> None:
        """Handle a reply to AppendEntries or InstallSnapshot."""
        progress = self.progress.get(message.source)
        if progress is None or message.session != progress.session:
            return
        progress.heard_at = self.core.now
        progress.connected = True
        if self.is_unheard:
            self._report_contact(self.quorum_heard_at())
        round_is_news = message.round > progress.round
        if round_is_news:
            progress.round = min(message.round, self.reads.number)
        if isinstance(message, AppendReply):
            advanced = self.replication.on_append_reply(progress, message)
        else:
            advanced = self.replication.on_snapshot_reply(progress, message)
        if advanced:
            self.advance_commit()
            if self.core.role is not self:
                return
            self.transfer.advance()
            if self.membership.catching_up:
                self.membership.on_match(message.source, progress.match)
        if round_is_news:
            self._confirm_reads()

    def on_reachable(self, peer: str) -> None:
        self.replication.on_reachable(peer)

    def on_unreachable(self, peer: str) -> None:
        self.replication.on_unreachable(peer)

    # ---- time ----

    def deadline(self) -> float | None:
        due = self.contact_check_at
        if self.progress:  # a leader without peers need not wake up for heartbeats
            due = min(due, self.heartbeat_at)
        if self.notice_at is not None:
            due = min(due, self.notice_at)
        if self.transfer.target:
            due = min(due, self.transfer.gives_up_at)
        oldest = self.core.log.oldest_write_at
        return due if oldest is None else min(due, oldest + self.core.disk_patience_s)

    def tick(self) -> None:
        """Check the quorum and the disk, then send the heartbeats and commit notices that are due."""
        core = self.core
        now = core.now
        if now >= self.contact_check_at and not self._still_has_quorum():
            return
        if core.disk_is_stuck():
            core.become_follower(
                core.ballot.term, "", Why("disk-hangs", patience_ms=round(core.disk_patience_s * 1000))
            )
            return
        self.transfer.tick()
        if now >= self.heartbeat_at:
            self.heartbeat_at = now + core.options.heartbeat_s
            if self.reads.waiting and self.may_read:
                self.reads.begin(core.log.commit)  # do not wait for the previous round, which may be lost
            self.replication.heartbeat(self.reads.number)
            self._confirm_reads()
            self.membership.tick()
        if self.notice_at is not None and now >= self.notice_at:
            self.notice_at = None
            self.replication.send_commit_notice(self.notice_commit, self.reads.number)
            if core.log.commit > self.notice_commit:
                self._schedule_commit_notice()

    def quorum_heard_at(self) -> float:
        """Return the time of the last contact with a quorum. The leader counts as always in contact with itself."""
        heard: dict[str, float] = {self.core.node_id: self.core.now}
        for peer, progress in self.progress.items():
            heard_at = progress.heard_at
            heard[peer] = self.silent_since if heard_at is None else max(heard_at, self.silent_since)
        return self.core.members.quorum.majority_value(heard, NEVER)

    def contact_age(self) -> float | None:
        """Return the seconds since a quorum last replied, or None if that is an election timeout or more."""
        age = self.core.now - self.quorum_heard_at()
        return age if age < self.core.options.election_timeout_s else None

    def unheard_s(self, now: float) -> float:
        """Return for how long, in total, this leader has been out of contact with a majority."""
        if self.is_unheard:
            return self._unheard_before_s + now - self._unheard_since
        return self._unheard_before_s

    def _still_has_quorum(self) -> bool:
        """Step down and return False if no quorum has replied within an election timeout (etcd's CheckQuorum)."""
        core = self.core
        patience_s = core.options.election_timeout_s
        heard_at = self.quorum_heard_at()
        if core.now < heard_at + patience_s:  # computed as in `deadline`, so that both round the same way
            self._report_contact(heard_at)
            return True
        core.become_follower(core.ballot.term, "", self._lost_quorum_reason(patience_s))
        return False

    def _report_contact(self, heard_at: float) -> None:
        """Report when contact with a majority is lost or regained, and schedule the next check."""
        core = self.core
        options = core.options
        is_unheard = core.now >= heard_at + options.silence_s
        if is_unheard and not self.is_unheard:
            core.narrate(Note.HEARS_NO_MAJORITY, self._lost_quorum_reason(options.silence_s))
            self._unheard_since = heard_at
        elif self.is_unheard and not is_unheard:
            core.narrate(Note.HEARS_A_MAJORITY_AGAIN)
            self._unheard_before_s = self.unheard_s(core.now)
        self.is_unheard = is_unheard
        self.contact_check_at = heard_at + (options.election_timeout_s if is_unheard else options.silence_s)

    def _lost_quorum_reason(self, patience_s: float) -> Why:
        core = self.core
        heard = self.replication.responsive_voters(patience_s)
        quorum = core.members.quorum
        return Why(
            "contact-lost",
            heard=quorum.count_text(heard),
            needed=quorum.majority_text,
            patience_ms=round(patience_s * 1000),
            hears=[core.name(id) for id in heard],
        )

    def on_gap(self) -> None:
        self.silent_since = self.core.now
        self.contact_check_at = self.core.now + self.core.options.silence_s
        self.membership.on_gap()

    def end(self) -> None:
        """Refuse all unconfirmed reads on stepping down."""
        for read in self.reads.abandon():
            self._refuse_read(read, Why("leadership-lost", term=self.core.ballot.term))

    # ---- reads ----

    def request_read(self, ticket: int) -> None:
        self._add_read(Read(ticket))

    def _add_read(self, read: Read) -> None:
        """Queue a read until a quorum confirms this leader, or answer it at once if a quorum already has.

        By forwarding a read in this term, a follower confirms the leader for that one read. With three voters, that
        follower and the leader are already a quorum.
        """
        core = self.core
        waiting = self.reads.size + len(core.reads)
        if read.source and self.may_read and core.members.quorum.is_reached_by((core.node_id, read.source)):
            self._answer_read(read, core.log.commit)
        elif waiting >= core.options.reads_waiting_max:
            self._refuse_read(read, Why("too-many-reads", waiting=waiting))
        else:
            self.reads.add(read)

    def _refuse_read(self, read: Read, why: Why) -> None:
        if read.source:
            self.core.refuse_read(read.source, read.ticket, why)
        else:
            self.core.emit(ReadRefused(read.ticket, why))

    @property
    def may_read(self) -> bool:
        """Whether the no-op entry is committed. Until then commitIndex may be stale (section 8, etcd#7331)."""
        # The old leader may have committed and acknowledged entry 3, and died before telling anyone. We have that
        # entry, but our commitIndex is 2, so a read would miss an acknowledged write.
        # Fails without it: tests/raft/scripts/S45_read_before_own_commit.txt
        return self.core.log.commit >= self.first_index

    def quorum_among(self, queried_ids: Collection[str]) -> tuple[str, ...]:
        """Return the voters among `queried_ids` and this node, or () if they cannot confirm a read (`attestation`)."""
        members = self.core.members
        id = self.core.node_id
        queried_voters = tuple([voter for voter in members.voters if voter in queried_ids or voter == id])
        return queried_voters if self.may_read and members.quorum.is_reached_by(queried_voters) else ()

    def _confirm_reads(self) -> None:
        if not self.reads.asked:
            return
        core = self.core
        rounds = {peer: progress.round for peer, progress in self.progress.items()}
        rounds[core.node_id] = self.reads.number
        # A leader that is cut off does not know that it was replaced. Without a reply from a majority after the read
        # began, it would return a value that the new leader has already overwritten.
        # Fails without it: tests/raft/scripts/S46_deposed_leader_reads.txt, and the lab's scene stale-read
        for decided in self.reads.confirm(core.confirmed_round(rounds)):
            for read in decided.reads:
                self._answer_read(read, decided.index)

    def _answer_read(self, read: Read, index: int) -> None:
        core = self.core
        if not read.source:
            core.reads.add(index, read.ticket, core.applied)
        else:
            core.send(
                ReadReply(
                    cluster=core.cluster,
                    source=core.node_id,
                    target=read.source,
                    term=core.ballot.term,
                    ticket=read.ticket,
                    index=index,
                )
            )

    # ---- before each drain ----

    def flush(self) -> None:
        """Start a read round if one is needed, and send new entries to the peers."""
        if self.reads.may_begin and self.may_read:
            self.reads.begin(self.core.log.commit)
            self.replication.heartbeat(self.reads.number)
            self._confirm_reads()
        has_sent = self.replication.send_pending(self.reads.number)
        if has_sent and self.notice_at is not None and self.replication.has_sent_commit(self.core.log.commit):
            self.notice_at = None
