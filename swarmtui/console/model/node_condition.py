"""Defines the node conditions and the symbol, label and colour of each."""

from __future__ import annotations

import enum
from collections.abc import Mapping

import attrs


class NodeCondition(enum.Enum):
    """The one thing to say of a node. Below ASKING are the living, from SILENT on those that do not answer."""

    LEADER = enum.auto()
    DOUBTED = enum.auto()  # says that it leads, but reaches no quorum or a later term leads elsewhere
    FOLLOWER = enum.auto()
    PRE_CANDIDATE = enum.auto()
    CANDIDATE = enum.auto()
    LEARNER = enum.auto()
    WORKER = enum.auto()
    REACHABLE = enum.auto()  # a Docker manager that does not lead; its Raft role is not exposed
    ASKING = enum.auto()  # never heard of yet
    SILENT = enum.auto()  # does not answer, and it is not known why
    UNREACHABLE = enum.auto()  # a Docker manager that its leader cannot reach
    UNKNOWN = enum.auto()  # Docker does not know, or cannot be asked
    PAUSED = enum.auto()
    KILLED = enum.auto()
    STOPPED = enum.auto()
    EXITED = enum.auto()
    REFUSED = enum.auto()  # its directory is gone or damaged
    DOWN = enum.auto()  # nothing listens at its address

    @property
    def is_dead(self) -> bool:
        """True on evidence of death; silence and pause are none."""
        return self in _DEAD

    @property
    def answers(self) -> bool:
        return self in _ANSWERING


_DEAD = frozenset(
    {NodeCondition.KILLED, NodeCondition.STOPPED, NodeCondition.EXITED, NodeCondition.REFUSED, NodeCondition.DOWN}
)
_ANSWERING = frozenset(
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
    "leader": NodeCondition.LEADER,
    "follower": NodeCondition.FOLLOWER,
    "pre-candidate": NodeCondition.PRE_CANDIDATE,
    "candidate": NodeCondition.CANDIDATE,
    "learner": NodeCondition.LEARNER,
    "": NodeCondition.WORKER,
}


@attrs.frozen
class Look:
    """How a state is shown: a glyph of one cell, a word and the name of an ink (see drawing/ink.py)."""

    glyph: str
    word: str
    ink: str


LOOKS: Mapping[NodeCondition, Look] = {
    NodeCondition.LEADER: Look("◆", "LEADER", "leader"),
    NodeCondition.DOUBTED: Look("◆", "LEADER?", "candidate"),
    NodeCondition.FOLLOWER: Look("○", "follower", "follower"),
    NodeCondition.PRE_CANDIDATE: Look("△", "pre-vote", "candidate"),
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
    NodeCondition.DOWN: Look("✗", "DOWN", "down"),
}
