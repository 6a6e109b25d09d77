"""Validates incoming messages and applies the term rules (section 5.1) before the current role sees them.

Cluster, recipient and sender are checked first, so that a foreign or removed node cannot affect our term. RequestVote
is handled separately, because its term is ignored while we are in contact with a leader.
"""

from collections.abc import Callable
from typing import Any

from swarmtui.raft.candidate import Candidate
from swarmtui.raft.errors import require
from swarmtui.raft.follower import Follower
from swarmtui.raft.incoming import on_chunk
from swarmtui.raft.messages import AnyMessage, Append, AppendReply, RemovedNotice, SnapshotChunk, VoteReply, VoteRequest
from swarmtui.raft.notes import Note
from swarmtui.raft.own_membership import on_removed_notice, on_removed_sender
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import RaftState
from swarmtui.raft.voting import answer_vote_request


def receive(core: RaftState, message: AnyMessage) -> None:
    """Handle a message: adopt a higher term, reject a lower one, and pass the message to the current role."""
    why = why_drop_message(core, message)
    if why is not None:
        core.drop(message, why)
        return
    if message.source in core.own_membership.barred:
        on_removed_sender(core, message)
        return
    if core.unreachable:
        core.unreachable.discard(message.source)
    apart = _TERM_EXEMPT.get(type(message))
    if apart is not None:
        apart(core, message)
    else:
        current_term = core.ballot.term
        if message.term > current_term:
            _adopt_term(core, message)
        elif message.term < current_term:
            _answer_stale_leader(core, message)
            return
        if not isinstance(core.role, Follower) and isinstance(message, _LEADER_MESSAGES):
            require(
                isinstance(core.role, Candidate), "one leader in a term", term=core.ballot.term, other=message.source
            )
            core.become_follower(
                core.ballot.term, message.source, Why("leader-heard", leader=core.name(message.source))
            )
        core.role.receive(message)
        if type(message) is SnapshotChunk:
            on_chunk(core, message)


def why_drop_message(core: RaftState, message: AnyMessage) -> Why | None:
    """Return why a message must be dropped regardless of its term, or None if it is valid for this node."""
    if message.cluster != core.cluster:
        return Why("another-cluster", cluster=message.cluster, mine=core.cluster)
    if message.target != core.node_id:
        return Why("another-addressee", target=message.target, mine=core.node_id)
    if message.source == core.node_id or message.term < 1:
        return Why("malformed/message", sender=message.source, term=message.term)
    return None


def _adopt_term(core: RaftState, message: AnyMessage) -> None:
    core.become_follower(
        message.term, "", Why("newer-term", seen=message.term, of=core.name(message.source), mine=core.ballot.term)
    )


def _on_vote_reply(core: RaftState, message: VoteReply) -> None:
    """Handle a RequestVote reply. A granted pre-vote carries a future term, which must not be adopted."""
    if message.term > core.ballot.term and not (message.pre and message.granted):
        _adopt_term(core, message)
    if isinstance(core.role, Candidate):
        core.role.on_vote_reply(message)


def _answer_stale_leader(core: RaftState, message: AnyMessage) -> None:
    """Reply to a stale leader with our term, so that it steps down.

    This also lets a node rejoin after a failed election has left it in a higher term than the leader.
    """
    if isinstance(message, _LEADER_MESSAGES):
        why = Why("old-term/leader", asked=message.term, mine=core.ballot.term)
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
                previous_index=0,
            )
        )


_LEADER_MESSAGES = (Append, SnapshotChunk)

_TERM_EXEMPT: dict[type, Callable[[RaftState, Any], None]] = {
    VoteRequest: answer_vote_request,
    VoteReply: _on_vote_reply,
    RemovedNotice: on_removed_notice,
}
"""Handlers for the messages that are exempt from the usual term rules."""
