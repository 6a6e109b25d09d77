"""Copies the state of a Raft core, its messages and its reasons into the data of a step."""

from collections.abc import Iterable

from swarmtui.raft import messages as raft
from swarmtui.raft.candidate import Candidate
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Effect, Narrate, Refused, RoleChanged
from swarmtui.raft.leader import Leader
from swarmtui.raft.log import Log
from swarmtui.raft.notes import REFUSALS, Note
from swarmtui.raft.reasons import Why
from swarmtui.steps.step import Members, Message, MessageKind, NodeState
from swarmtui.util.natural_order import natural_sort_key

TERMS_MAX = 12  # how many of a log's last terms a state has
ENTRY_TERMS_MAX = 4  # how many of a message's entries it has the terms of
_NOTES_WITH_REASON = (*REFUSALS, Note.DROPPED, Note.PRE_VOTE_ASKED_AGAIN)


def log_terms(log: Log) -> tuple[tuple[int, int], ...]:
    """Return the first index and the term of the log's last few terms, oldest first."""
    newest_first: list[tuple[int, int]] = []
    last = log.last
    while last >= max(1, log.base) and len(newest_first) < TERMS_MAX:
        term = log.term_at(last)
        assert term is not None
        last = max(log.base - 1, log.last_possible_match(last, term - 1))
        newest_first.append((last + 1, term))
    return tuple(reversed(newest_first))


def members_of(configuration: Configuration) -> Members:
    return Members(_names(configuration.voters), _names(configuration.outgoing), _names(configuration.learners))


def _names(members: Iterable[Member]) -> tuple[str, ...]:
    return tuple(sorted((member.name for member in members), key=natural_sort_key))


def state_of(
    core: RaftCore, terms: tuple[tuple[int, int], ...], members: Members, elected_by: tuple[str, ...]
) -> NodeState:
    """Return the core's state. The caller passes the parts that rarely change, so that it can reuse them."""
    log = core.log
    role = core.role
    names = core.members.names
    vote = core.ballot.vote
    leader = role.leader
    votes: tuple[str, ...] = ()
    progress: tuple[tuple[str, int, int], ...] = ()
    if isinstance(role, Leader):
        votes = elected_by
        progress = tuple([(names.get(id, id), peer.next, peer.match) for id, peer in role.progress.items()])
    elif isinstance(role, Candidate):
        granted = (core.name(id) for id, is_granted in role.votes.items() if is_granted)
        votes = tuple(dict.fromkeys((core.name(core.node_id), *granted)))
    return NodeState(
        str(role.kind),
        core.ballot.term,
        names.get(vote, vote),
        names.get(leader, leader),
        log.base + 1,
        log.last,
        log.durable,
        log.commit,
        core.applied,
        terms,
        members,
        votes,
        progress,
        core.snapshot.index if core.snapshot else 0,
    )


def message_of(message: raft.AnyMessage, source: str, target: str) -> Message:
    """Copy a message, whose ends have these names."""
    copy = Message("", source, target, message.term, message.serial)
    match message:
        case raft.Append():
            copy.kind = MessageKind.APPEND
            copy.index = message.previous_index
            copy.log_term = message.previous_term
            copy.commit = message.commit
            copy.entry_count = len(message.entries)
            copy.entry_terms = tuple([entry.term for entry in message.entries[:ENTRY_TERMS_MAX]])
        case raft.AppendReply():
            copy.kind = MessageKind.APPEND_REPLY
            copy.is_accepted = message.accepted
            copy.index = message.match if message.accepted else message.conflict_index
            copy.log_term = message.conflict_term
        case raft.VoteRequest():
            copy.kind = MessageKind.PRE_VOTE if message.pre else MessageKind.REQUEST_VOTE
            copy.index = message.last_index
            copy.log_term = message.last_term
        case raft.VoteReply():
            copy.kind = MessageKind.PRE_VOTE_REPLY if message.pre else MessageKind.VOTE_REPLY
            copy.is_accepted = message.granted
            copy.why = str(message.why or "")
        case raft.SnapshotChunk():
            copy.kind = MessageKind.SNAPSHOT
            copy.index = message.mark.index
            copy.log_term = message.mark.term
        case raft.SnapshotReply():
            copy.kind = MessageKind.SNAPSHOT_REPLY
            copy.index = message.index
            copy.is_accepted = message.installed
        case raft.TimeoutNow():
            copy.kind = MessageKind.TIMEOUT_NOW
        case raft.ReadRequest():
            copy.kind = MessageKind.READ
        case raft.ReadReply():
            copy.kind = MessageKind.READ_REPLY
            copy.index = message.index
            copy.is_accepted = bool(message.index)
            copy.why = str(message.why or "")
        case raft.RemovedNotice():
            copy.kind = MessageKind.REMOVED
            copy.index = message.index
    return copy


def reason_in(effects: Iterable[Effect]) -> Why | None:
    """Return why a core refused its input or, if it did not, why it first changed its role."""
    role_change = None
    for effect in effects:
        if type(effect) is Refused or (type(effect) is Narrate and effect.what in _NOTES_WITH_REASON):
            return effect.why
        if type(effect) is RoleChanged:
            role_change = role_change or effect.why
    return role_change
