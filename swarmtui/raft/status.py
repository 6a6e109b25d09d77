"""Read-only descriptions of a Raft node's state."""

from collections.abc import Mapping

import attrs

from swarmtui.raft.configuration import Configuration
from swarmtui.raft.effects import Role


@attrs.frozen
class CatchUpStatus:
    """A learner's progress towards promotion.

    The current `round` ends at index `target`, and the previous one took `last_s`. `ready` means that it has caught up.
    If it could not keep up, `pauses_s` is the time until the next attempt.
    """

    round: int
    target: int
    last_s: float | None
    ready: bool
    pauses_s: float | None


@attrs.frozen
class PeerStatus:
    """A leader's view of one peer. `state` is probe, replicate or snapshot."""

    state: str
    match: int
    next: int
    in_flight: int
    heard_s: float | None  # seconds since its last reply
    lag: int = 0  # entries it has not yet persisted
    votes: bool = True
    catch_up: CatchUpStatus | None = None


@attrs.frozen
class Status:
    """A node's state at one moment.

    `heard` lists the voters it is in contact with, itself included: for a leader, those that replied within
    `RaftOptions.silence_s`; for a follower, its leader. `timer_left_s` is the time until the election timeout.
    """

    node: str
    role: Role
    term: int
    vote: str
    leader: str
    first: int
    last: int
    durable: int
    commit: int
    applied: int
    snapshot: int
    configuration: Configuration
    heard: tuple[str, ...]
    holds_quorum: bool  # whether this node leads and `heard` is a quorum
    timer_left_s: float | None
    timer_total_s: float | None
    leader_since: float | None  # on the monotonic clock
    peers: Mapping[str, PeerStatus]
    expelled: str = ""  # why this node was removed, if it was
