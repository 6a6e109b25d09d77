"""Finds the nodes whose last reported state cannot be their present one, because another node has heard more from them.

That happens if a node was killed before it could report, or has too many steps to report them.
"""

from collections.abc import Mapping

from swarmtui.steps.step import NodeState, Role


def outdated_nodes(states: Mapping[str, NodeState]) -> frozenset[str]:
    return frozenset(
        name for name, state in states.items() if any(_knows_more(other, name, state) for other in states.values())
    )


def _knows_more(other: NodeState, name: str, state: NodeState) -> bool:
    """Whether `other` has had a message that the node `name` cannot have sent up to its `state`."""
    if other.term < state.term:
        return False
    if other.leader == name and other.role != Role.LEADER:
        return _is_ahead_of_leader(other, state)
    if state.role == Role.LEADER and _has_received_more(other, state):  # a former follower
        return True
    _, match_index = other.progress_of(name) or (0, 0)
    has_vote = name in other.votes and other.role != Role.PRE_CANDIDATE
    if state.term < other.term:
        return has_vote or match_index > 0
    return match_index > state.last


def _is_ahead_of_leader(follower: NodeState, leader: NodeState) -> bool:
    if leader.term < follower.term or leader.role == Role.CANDIDATE:
        return True
    if leader.role != Role.LEADER:  # it has stepped down, or has started again without its last entries
        return False
    return _has_received_more(follower, leader)


def _has_received_more(other: NodeState, leader: NodeState) -> bool:
    """Whether `other` has more entries or commits of the leader's term. Those of other terms have other sources."""
    has_more = other.last > leader.last and other.term_at(other.last) == leader.term
    has_committed_more = other.commit > leader.commit and other.term_at(other.commit) == leader.term
    return has_more or (has_committed_more and other.term == leader.term)
