"""Sends AppendEntries and InstallSnapshot from the leader and handles the replies (sections 5.3 and 7)."""

import zlib
from collections.abc import Collection

from swarmtui.raft.effects import ReadChunk
from swarmtui.raft.entries import Entry
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import ChunkRead
from swarmtui.raft.messages import Append, AppendReply, SnapshotChunk, SnapshotReply
from swarmtui.raft.notes import Note
from swarmtui.raft.progress import Progress, ProgressState
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import RaftState

PROBE = ProgressState.PROBE
REPLICATE = ProgressState.REPLICATE
SNAPSHOT = ProgressState.SNAPSHOT


class Replication:
    """Replicates the log to every peer in `progress`. Session numbers are never reused within a term."""

    def __init__(self, core: RaftState) -> None:
        self.core = core
        self.progress: dict[str, Progress] = {}
        self._session = 0
        self._round = 0

    def set_peers(self, members: Collection[str]) -> None:
        """Track exactly these members. A new peer's nextIndex starts just after our last entry (Figure 2)."""
        core = self.core
        for peer in [peer for peer in self.progress if peer not in members]:
            del self.progress[peer]
        for peer in members:
            if peer != core.node_id and peer not in self.progress:
                self._session += 1
                connected = peer not in core.unreachable
                self.progress[peer] = Progress(self._session, core.log.last + 1, connected=connected)

    def responsive_voters(self, within_s: float | None = None) -> tuple[str, ...]:
        """Return the voters that replied within `within_s`, by default an election timeout."""
        return tuple(id for id in self.core.members.voters if self.is_responsive(id, within_s))

    def is_responsive(self, id: str, within_s: float | None = None) -> bool:
        """Return whether a member is connected and replied within `within_s`. Always true for the leader."""
        core = self.core
        peer = self.progress.get(id)
        if peer is None or not peer.connected or peer.heard_at is None:
            return id == core.node_id
        return peer.heard_at > core.now - (core.options.election_timeout_s if within_s is None else within_s)

    # ---- sending ----

    def send_pending(self, round_number: int) -> bool:
        """Send each peer as many entries as its window allows. Return whether anything was sent."""
        self._round = round_number
        last = self.core.log.last
        options = self.core.options
        has_sent = False
        for peer, progress in self.progress.items():
            while (progress.next <= last or progress.state is PROBE) and progress.may_send(options):
                if not self._send_entries(peer, progress):
                    break
                has_sent = True
        return has_sent

    def has_sent_commit(self, commit: int) -> bool:
        """Return whether every replicating peer has been sent this commitIndex."""
        return not any(_needs_commit_notice(progress, commit) for progress in self.progress.values())

    def _send_entries(self, peer: str, progress: Progress) -> bool:
        """Send one batch starting at nextIndex. If it has been compacted, try a snapshot and return False."""
        core = self.core
        log = core.log
        previous_term = log.term_at(progress.next - 1)
        if previous_term is None:
            return self._begin_snapshot(peer, progress)
        before = progress.next - 1
        entries = log.batch(progress.next, core.options.append_bytes_max)
        self._send_append(peer, progress, before, previous_term, entries)
        progress.record_sent(before + len(entries), log.bytes_between(before, before + len(entries)))
        return True

    def _send_append(self, peer: str, progress: Progress, previous: int, term: int, entries: tuple[Entry, ...]) -> None:
        core = self.core
        progress.commit_sent = core.log.commit
        core.send(
            Append(
                cluster=core.cluster,
                source=core.node_id,
                target=peer,
                term=core.ballot.term,
                session=progress.session,
                previous_index=previous,
                previous_term=term,
                commit=core.log.commit,
                round=self._round,
                entries=entries,
            )
        )

    def _send_empty_append(self, peer: str, progress: Progress) -> None:
        """Send a heartbeat. Its prevLogIndex is the last entry sent, so the peer rejects it if entries were lost."""
        log = self.core.log
        previous = progress.match if progress.state is SNAPSHOT else progress.next - 1
        term = log.term_at(previous)
        if term is None:
            previous = 0  # every log matches at index 0, so the peer accepts this but confirms no entry
            term = 0
        self._send_append(peer, progress, previous, term, ())

    def heartbeat(self, round_number: int) -> None:
        """Send every peer a heartbeat with the latest read round, regardless of flow control."""
        self._round = round_number
        now = self.core.now
        patience = self.core.options.election_timeout_s / 2
        log = self.core.log
        for peer, progress in self.progress.items():
            if progress.state is REPLICATE and log.term_at(progress.next - 1) is None:
                # The entries in flight have been compacted, so a heartbeat could not detect their loss.
                progress.probe(progress.match + 1)
            self._send_empty_append(peer, progress)
            if progress.state is PROBE:
                progress.paused = True  # the heartbeat serves as the probe
            outgoing = progress.outgoing
            if outgoing is not None and progress.connected and now - outgoing.asked_at >= patience:
                self._read_chunk(peer, progress)  # the chunk or its reply was lost

    def send_commit_notice(self, commit: int, round_number: int) -> None:
        """Send an empty AppendEntries to the peers that have not been sent this commitIndex."""
        self._round = round_number
        for peer, progress in self.progress.items():
            if _needs_commit_notice(progress, commit):
                self._send_empty_append(peer, progress)

    # ---- replies ----

    def on_append_reply(self, progress: Progress, message: AppendReply) -> bool:
        """Update nextIndex and matchIndex from an AppendEntries reply. Return whether matchIndex advanced."""
        log = self.core.log
        if not message.accepted:
            self._on_rejection(progress, message)
            return False
        if max(message.match, message.previous_index) > log.last:
            self.core.drop(message, Why("impossible-match", match=message.match, last=log.last))
            return False
        if progress.state is SNAPSHOT:
            # Resume once the peer has reached our log, even if the last InstallSnapshot reply was lost (etcd#10308).
            if message.match >= log.base:
                progress.replicate(message.match + 1)
        elif progress.state is PROBE:
            progress.replicate(message.previous_index + 1)
        return progress.acknowledge(message.match)

    def _on_rejection(self, progress: Progress, message: AppendReply) -> None:
        """Lower nextIndex to where the logs may match, skipping whole terms (section 5.3). Ignore stale replies."""
        log = self.core.log
        at = message.previous_index
        is_late = at != progress.next - 1 if progress.state is PROBE else at <= progress.match
        if progress.state is SNAPSHOT or is_late:
            return
        if at <= progress.match:
            self._reset_progress(progress, message)
            return
        if progress.state is REPLICATE and not progress.take_probe_restart(
            self.core.now, self.core.options.heartbeat_s
        ):
            return  # probing for every reordered message would resend too much; the next heartbeat retries
        progress.probe(log.last_possible_match(min(message.conflict_index, at), message.conflict_term) + 1)

    def _reset_progress(self, progress: Progress, message: AppendReply) -> None:
        """Restart replication in a new session for a peer that has lost acknowledged entries.

        This happens if its disk was restored from an older copy. A delayed reply can look the same, which only costs a
        probe.
        """
        core = self.core
        peer = message.source
        kept = core.log.last_possible_match(min(message.conflict_index, message.previous_index), message.conflict_term)
        why = Why("entries-gone", acknowledged=progress.match, kept=kept)
        core.narrate(Note.ACKNOWLEDGED_ENTRIES_ARE_GONE, why, of=core.name(peer))
        self._session += 1
        self.progress[peer] = Progress(
            self._session, kept + 1, connected=progress.connected, heard_at=progress.heard_at, round=progress.round
        )

    def on_reachable(self, peer: str) -> None:
        """Resume replication from the last acknowledged position after a reconnect."""
        progress = self.progress.get(peer)
        if progress is None:
            return
        progress.connected = True
        if progress.outgoing is not None:
            self._read_chunk(peer, progress)
        elif progress.match:
            progress.probe(progress.match + 1)
        else:
            progress.paused = False

    def on_unreachable(self, peer: str) -> None:
        """Pause replication until the next heartbeat or reconnect, since messages in flight may be lost."""
        progress = self.progress.get(peer)
        if progress is None:
            return
        progress.connected = False
        if progress.state is REPLICATE:
            progress.probe(progress.match + 1 if progress.match else progress.next)
        progress.paused = True

    # ---- snapshots ----

    def _begin_snapshot(self, peer: str, progress: Progress) -> bool:
        core = self.core
        if not progress.connected:
            progress.paused = True
            return False
        if core.snapshot is None:
            raise InvariantViolation("what was compacted is in a snapshot", next=progress.next, base=core.log.base)
        core.narrate(Note.SNAPSHOT_BEGUN, to=core.name(peer), index=core.snapshot.index, needs=progress.next)
        progress.begin_snapshot(core.snapshot, core.now)
        self._read_chunk(peer, progress)
        return False

    def _read_chunk(self, peer: str, progress: Progress) -> None:
        outgoing = progress.outgoing
        if outgoing is None or outgoing.offset >= outgoing.mark.size_bytes:
            return
        outgoing.asked_at = self.core.now
        self.core.emit(ReadChunk(peer, outgoing.mark, outgoing.offset, self.core.options.snapshot_chunk_bytes))

    def on_chunk_read(self, event: ChunkRead) -> None:
        core = self.core
        progress = self.progress.get(event.peer)
        outgoing = progress.outgoing if progress is not None else None
        if progress is None or outgoing is None or outgoing.mark != event.mark or outgoing.offset != event.offset:
            return
        if event.missing or not event.data:
            progress.probe(progress.match + 1)  # the snapshot was deleted: use a newer one, or the log
            if core.snapshot == event.mark:
                progress.paused = True
            return
        core.send(
            SnapshotChunk(
                cluster=core.cluster,
                source=core.node_id,
                target=event.peer,
                term=core.ballot.term,
                session=progress.session,
                mark=event.mark,
                offset=event.offset,
                data=event.data,
                chunk_checksum=zlib.crc32(event.data),
                round=self._round,
            )
        )

    def on_snapshot_reply(self, progress: Progress, message: SnapshotReply) -> bool:
        """Handle an InstallSnapshot reply. Return whether matchIndex advanced."""
        outgoing = progress.outgoing
        if outgoing is None or outgoing.mark.index != message.index:
            return False
        if message.installed:
            progress.replicate(message.index + 1)
            return progress.acknowledge(message.index)
        if message.next_offset != outgoing.offset:
            outgoing.offset = min(message.next_offset, outgoing.mark.size_bytes)
            self._read_chunk(message.source, progress)
        return False


def _needs_commit_notice(progress: Progress, commit: int) -> bool:
    """Return whether a replicating peer has not yet been sent this commitIndex."""
    return progress.state is REPLICATE and progress.commit_sent < commit
