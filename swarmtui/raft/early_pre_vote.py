"""Starts a pre-vote before the election timeout when the leader's port refuses connections.

This is an extension of Raft. A wrong `LeaderLost` hint is harmless: only this node forgets its leader, and a pre-vote
changes no term. Voters start in order of id, `early_rank_s` apart. Those still in contact with the leader refuse the
pre-vote, so it is retried after each delay in `early_retries_s`; then the election timer takes over. A voter that
refused and then gets its own hint grants the pre-vote without being asked again.

Three rules aim to make one leader failure cost only one term, even on slow nodes:

- Retries stop when this node grants a pre-vote or enters a new term. A candidate waits for votes until its election
  timeout (section 5.2).
- Of two simultaneous pre-candidates, only one becomes a candidate (`Candidate.break_tie`).
- A node that has just voted refuses other pre-votes (`voting`).
"""

from swarmtui.raft.candidate import Candidate
from swarmtui.raft.follower import Follower
from swarmtui.raft.inputs import LeaderLost
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import RaftState
from swarmtui.raft.timers import EarlyPreVote
from swarmtui.raft.voting import answer_pre_vote


def on_leader_lost(core: RaftState, hint: LeaderLost) -> None:
    role = core.role
    if not isinstance(role, Follower) or role.leader != hint.leader or hint.term != core.ballot.term:
        return
    left_ms = max(0.0, role.timer.expires_at - core.now) * 1000
    cause = Why("dial-refused", left_ms=round(left_ms), leader=core.name(hint.leader))
    role.forget_leader()
    core.ballot.voted_at = None  # the election we voted in is over
    if core.options.early_pre_vote and core.is_voter and core.early_pre_vote is None:
        rank_s = _position_among_voters(core, hint.leader) * core.options.early_rank_s
        core.early_pre_vote = EarlyPreVote(cause, core.now + rank_s)
    for request in role.refused_pre_votes.values():  # reconsider pre-votes from nodes that noticed the failure first
        answer_pre_vote(core, request)
    role.refused_pre_votes.clear()
    pre_vote_early(core)
    if core.role is role:
        core.emit_role_changed(cause)


def _position_among_voters(core: RaftState, leader: str) -> int:
    """Return this node's position among the voters other than `leader`, ordered by id."""
    return [id for id in core.members.voters if id != leader].index(core.node_id)


def pre_vote_early(core: RaftState) -> None:
    """Start a pre-vote without waiting for the election timeout, if one is scheduled and due."""
    early = core.early_pre_vote
    role = core.role
    if early is None or core.now < early.due_at:
        return
    if not early.schedule_next_attempt(core.options, core.now):
        core.early_pre_vote = None
    if isinstance(role, Follower | Candidate):
        core.begin_election(early.cause, timer=role.timer)
