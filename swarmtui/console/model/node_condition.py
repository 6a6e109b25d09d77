"""Defines the node conditions and the symbol, label and colour of each."""

import enum
from collections.abc import Mapping

import attrs

from swarmtui.health.managers.quorum import PRE_VOTE
from swarmtui.objects.events.data import RaftRole


class NodeCondition(enum.Enum):
    """The state that is displayed for a node. The members listed before ASKING apply to responding nodes."""

    LEADER = enum.auto()
    DOUBTED = enum.auto()  # claims to lead, but has no quorum or an outdated term
    FOLLOWER = enum.auto()
    PRE_CANDIDATE = enum.auto()
    CANDIDATE = enum.auto()
    LEARNER = enum.auto()
    WORKER = enum.auto()
    REACHABLE = enum.auto()  # a Docker manager that does not lead; its Raft role is not exposed
    ASKING = enum.auto()  # the console is still connecting
    SILENT = enum.auto()  # not responding, for an unknown reason
    UNREACHABLE = enum.auto()  # a Docker manager that its leader cannot reach
    UNKNOWN = enum.auto()  # Docker does not know, or is unreachable
    PAUSED = enum.auto()
    KILLED = enum.auto()
    STOPPED = enum.auto()
    EXITED = enum.auto()
    REFUSED = enum.auto()  # could not start, because its directory is missing or damaged
    EXCLUDED = enum.auto()  # a manager that cannot start, because a new cluster was forced without it
    DOWN = enum.auto()  # nothing listens at its address

    @property
    def is_dead(self) -> bool:
        """Whether the node is known to be dead. A silent or paused node is not."""
        return self in _DEAD

    @property
    def is_responding(self) -> bool:
        return self in _RESPONDING


_DEAD = frozenset(
    {
        NodeCondition.KILLED,
        NodeCondition.STOPPED,
        NodeCondition.EXITED,
        NodeCondition.REFUSED,
        NodeCondition.EXCLUDED,
        NodeCondition.DOWN,
    }
)
_RESPONDING = frozenset(
    {
        NodeCondition.LEADER,
        NodeCondition.DOUBTED,
        NodeCondition.FOLLOWER,
        NodeCondition.PRE_CANDIDATE,
        NodeCondition.CANDIDATE,
        NodeCondition.LEARNER,
        NodeCondition.WORKER,
        NodeCondition.REACHABLE,
    }
)

CONDITION_OF_RAFT_ROLE: Mapping[str, NodeCondition] = {
    RaftRole.LEADER: NodeCondition.LEADER,
    RaftRole.FOLLOWER: NodeCondition.FOLLOWER,
    RaftRole.PRE_CANDIDATE: NodeCondition.PRE_CANDIDATE,
    RaftRole.CANDIDATE: NodeCondition.CANDIDATE,
    RaftRole.LEARNER: NodeCondition.LEARNER,
    "": NodeCondition.WORKER,
}


@attrs.frozen
class Look:
    """The appearance of a state: a one-cell glyph, a label and a style name."""

    glyph: str
    word: str
    ink: str


LOOKS: Mapping[NodeCondition, Look] = {
    NodeCondition.LEADER: Look("◆", "LEADER", "leader"),
    NodeCondition.DOUBTED: Look("◆", "LEADER?", "candidate"),
    NodeCondition.FOLLOWER: Look("○", "follower", "follower"),
    NodeCondition.PRE_CANDIDATE: Look("△", PRE_VOTE, "candidate"),
    NodeCondition.CANDIDATE: Look("▲", "candidate", "candidate"),
    NodeCondition.LEARNER: Look("◇", "learner", "follower"),
    NodeCondition.WORKER: Look("□", "worker", "follower"),
    NodeCondition.REACHABLE: Look("○", "reachable", "follower"),
    NodeCondition.UNREACHABLE: Look("✗", "UNREACHABLE", "down"),
    NodeCondition.UNKNOWN: Look("?", "unknown", "unsure"),
    NodeCondition.ASKING: Look("?", "connecting", "quiet"),
    NodeCondition.SILENT: Look("?", "silent", "unsure"),
    NodeCondition.PAUSED: Look("‖", "PAUSED", "paused"),
    NodeCondition.KILLED: Look("✗", "KILLED", "down"),
    NodeCondition.STOPPED: Look("■", "STOPPED", "down"),
    NodeCondition.EXITED: Look("✗", "EXITED", "down"),
    NodeCondition.REFUSED: Look("✗", "REFUSED", "down"),
    NodeCondition.EXCLUDED: Look("■", "excluded", "quiet"),
    NodeCondition.DOWN: Look("✗", "DOWN", "down"),
}


CAMPAIGNING = (NodeCondition.PRE_CANDIDATE, NodeCondition.CANDIDATE)
