"""Early pre-vote: a refused dial to the leader starts an election early, and can never do harm.

The hint clears the contact to that leader on this node alone; nobody clears it because another said so. What follows is a
pre-vote, which binds nothing. The first comes after rank x 2 ms; while the others still hear the leader they refuse, and it
is repeated after each pause of `early_retries_s`; after the last the election timer takes over. Who refused one, and then
gets a hint of its own, grants it at once without being asked again.

One death should cost one term, however slow the nodes are:

- The attempts end when this node grants a pre-vote or enters a new term. A candidate waits for its votes until its election
  timer runs out, as in the paper (section 5.2).
- Of two that ask at the same moment only one becomes a candidate (`Candidate.meet_rival`).
- A node that has just voted refuses the pre-votes of others (`voting.py`).
"""

from __future__ import annotations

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
    core.ballot.voted_at = None  # the candidate that we voted for was elected and is gone, or was not elected
    if core.options.early_pre_vote and core.is_voter and core.early_pre_vote is None:
        rank_s = _rank(core, hint.leader) * core.options.early_rank_s
        core.early_pre_vote = EarlyPreVote(cause, core.now + rank_s)
    for request in role.turned_away.values():  # they knew before we did: what we refused a moment ago holds no more
        answer_pre_vote(core, request)
    role.turned_away.clear()
    pre_vote_early(core)
    if core.role is role:
        core.announce(cause)


def _rank(core: RaftState, leader: str) -> int:
    """Our place among the voters that are left, by id."""
    return [id for id in core.members.voters if id != leader].index(core.node_id)


def pre_vote_early(core: RaftState) -> None:
    """Ask for an early pre-vote if the next attempt is due."""
    early, role = core.early_pre_vote, core.role
    if early is None or core.now < early.due_at:
        return
    if not early.next_attempt(core.options, core.now):
        core.early_pre_vote = None
    if isinstance(role, Follower | Candidate):
        core.begin_election(early.cause, timer=role.timer)
