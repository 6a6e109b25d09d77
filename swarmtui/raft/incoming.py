"""Handles InstallSnapshot on a follower: stores the chunks, then installs the snapshot (section 7, Figure 13).

Stored chunks survive a leader change or a restart, so an interrupted transfer resumes. During installation the follower
ignores new entries but keeps replying to AppendEntries, so the leader still counts it as reachable.
"""

import zlib

from swarmtui.raft import log_changes
from swarmtui.raft.effects import InstallSnapshot, WriteChunk
from swarmtui.raft.follower import Follower
from swarmtui.raft.inputs import ChunkOutcome, ChunkWritten, SnapshotInstalled
from swarmtui.raft.messages import SnapshotChunk, SnapshotMark, SnapshotReply
from swarmtui.raft.notes import Note
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import Arriving, RaftState


def on_chunk(core: RaftState, message: SnapshotChunk) -> None:
    """Store a snapshot chunk, or tell the leader which offset to resume from."""
    mark = message.mark
    if mark.index <= core.log.commit:
        if mark.index <= core.log.durable:
            _reply(core, mark, mark.size_bytes, installed=True)
        return  # entries that are not durable yet are acknowledged later
    if core.incoming.is_installing:
        return
    arriving = core.incoming.arriving
    if arriving is None or arriving.mark != mark:
        if arriving is not None and arriving.writing_offset is not None:
            return  # a chunk of another snapshot is being written; the leader will retry
        arriving = core.incoming.arriving = Arriving(mark)
    if arriving.writing_offset is not None:
        return
    if zlib.crc32(message.data) != message.chunk_checksum:
        core.drop(message, Why("damaged-piece", offset=message.offset))
        _reply(core, mark, arriving.next_offset or 0, installed=False)
    elif arriving.next_offset is not None and message.offset != arriving.next_offset:
        _reply(core, mark, arriving.next_offset, installed=False)
    else:
        arriving.writing_offset = message.offset
        core.emit(WriteChunk(mark, message.offset, message.data))


def on_written(core: RaftState, event: ChunkWritten) -> None:
    arriving = core.incoming.arriving
    if arriving is None or arriving.mark != event.mark:
        return
    arriving.writing_offset = None
    arriving.next_offset = event.next_offset
    if event.outcome is ChunkOutcome.COMPLETE:
        core.incoming.arriving = None
        if event.mark.index > core.log.commit and isinstance(core.role, Follower):
            _install(core, event.mark)
        return
    if event.outcome is ChunkOutcome.DAMAGED:
        core.narrate(Note.SNAPSHOT_REFUSED, Why("damaged-snapshot"), index=event.mark.index)
        arriving.next_offset = 0
    _reply(core, event.mark, arriving.next_offset, installed=False)


def _install(core: RaftState, mark: SnapshotMark) -> None:
    """Install a complete snapshot, keeping later entries only if the log matches it (Figure 13, steps 6 and 7)."""
    log = core.log
    core.write_now()  # earlier changes must reach the disk first
    kept = tuple(log.between(mark.index + 1, log.last)) if log.term_at(mark.index) == mark.term else ()
    core.incoming.installing = mark
    core.narrate(Note.SNAPSHOT_RECEIVED, index=mark.index, size_bytes=mark.size_bytes, kept=len(kept))
    core.emit(InstallSnapshot(mark, kept))


def on_installed(core: RaftState, event: SnapshotInstalled) -> None:
    mark = event.mark
    if mark != core.incoming.installing:
        return
    core.incoming.installing = None
    log = core.log
    kept = log.between(mark.index + 1, log.last) if log.term_at(mark.index) == mark.term else []
    log_changes.restart_at(core, mark, kept)
    _reply(core, mark, mark.size_bytes, installed=True)


def _reply(core: RaftState, mark: SnapshotMark, next_offset: int, installed: bool) -> None:
    role = core.role
    if not isinstance(role, Follower) or not role.leader:
        return  # the sender is no longer the leader
    core.send(
        SnapshotReply(
            cluster=core.cluster,
            source=core.node_id,
            target=role.leader,
            term=core.ballot.term,
            session=role.session,
            index=mark.index,
            next_offset=next_offset,
            installed=installed,
            round=role.round,
        )
    )
