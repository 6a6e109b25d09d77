"""Log operations that also keep the cluster configuration up to date."""

from collections.abc import Sequence

from swarmtui.raft import own_membership
from swarmtui.raft.effects import Narrate
from swarmtui.raft.entries import Entry
from swarmtui.raft.messages import SnapshotMark
from swarmtui.raft.notes import Note, Topic
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import RaftState

TRUNCATED_REPORTED_MAX = 10  # maximum number of truncated entries included in the event


def append(core: RaftState, entries: Sequence[Entry]) -> None:
    core.log.append(entries)
    if core.members.append(entries):
        own_membership.on_changed(core)


def truncate(core: RaftState, after: int) -> None:
    last = core.log.last
    lost = tuple(core.log.between(after + 1, min(last, after + TRUNCATED_REPORTED_MAX)))
    core.emit(Narrate(Topic.RAFT, Note.TRUNCATED, core.ballot.term, last, {"after": after, "last": last}, entries=lost))
    core.log.truncate(after)
    if core.members.truncate(after):
        own_membership.on_changed(core)


def commit_to(core: RaftState, index: int) -> None:
    core.log.commit_to(index)
    if index >= core.own_membership.settles_at:
        own_membership.on_committed(core)


def restart_at(core: RaftState, mark: SnapshotMark, kept: Sequence[Entry]) -> None:
    """Reset the log, the configuration and lastApplied to an installed snapshot."""
    before = core.members.current
    core.log.restart_at(mark.index, mark.term, kept)
    core.members.restart_at(mark.configuration, mark.index, kept)
    core.snapshot = mark
    core.applied = core.handed = mark.index
    own_membership.on_changed(core, Why("snapshot"), is_news=core.members.current != before)
    core.reads.serve(core.applied)
