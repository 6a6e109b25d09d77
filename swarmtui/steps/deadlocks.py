"""Says why no leader can be elected: a majority is lost, or a vote is split."""

from collections.abc import Collection, Mapping, Sequence

from swarmtui.steps.step import NodeState, Role


def newest_state(states: Mapping[str, NodeState]) -> NodeState | None:
    """Return the state with the most up-to-date log, whose members are the cluster's."""
    return max(states.values(), key=lambda state: (state.term_at(state.last), state.last), default=None)


def lost_majority(states: Mapping[str, NodeState], running: Collection[str], sides: Sequence[Collection[str]]) -> str:
    """Say that too few voters can reach each other, or return ""."""
    newest = newest_state(states)
    if newest is None:
        return ""
    members = newest.members
    working = [name for name in members.voters if name in running]
    largest_group = max((sum(name in side for name in working) for side in sides), default=len(working))
    if largest_group >= members.majority:
        return ""
    state = "up" if largest_group == len(working) else "connected"
    return f"majority lost: {largest_group} of {len(members.voters)} {state}, needs {members.majority}"


def split_vote(states: Mapping[str, NodeState], running: Collection[str]) -> str:
    """Say that several nodes have votes in the newest term and none of them can still win it, or return ""."""
    term = max((state.term for state in states.values()), default=0)
    votes = {name: state.vote for name, state in states.items() if state.term == term and state.vote}
    rivals = sorted({vote for vote in votes.values() if vote in states})
    if len(rivals) < 2 or any(state.role == Role.LEADER and state.term == term for state in states.values()):
        return ""
    members = states[rivals[0]].members
    undecided = sum(name in running and name not in votes for name in members.voters)
    counts = {rival: list(votes.values()).count(rival) for rival in rivals}
    if max(counts.values()) + undecided >= members.majority:
        return ""
    return f"split vote: nobody can get {members.majority} votes in term {term}"
