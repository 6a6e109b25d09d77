"""A connection's channels: their priorities, queue limits and permitted roles.

Queued frames are sent in order of priority, so a flood of task output never delays a heartbeat.
"""

import enum
from collections.abc import Mapping

from msgspec import Struct

from swarmtui.wire.calls import PeerRole

KIB = 1024
MIB = 1024 * 1024


class Channel(enum.IntEnum):
    """The channels, highest priority first. CONTROL carries Hello and Goodbye."""

    CONTROL = 0
    RAFT = 1
    FORWARD = 2  # calls between managers
    AGENT = 3  # sessions between agents and the dispatcher
    CLIENT = 4  # calls from clients
    OUTPUT = 5  # task output and backups


def is_reliable(channel: int) -> bool:
    """Whether the channel's frames must arrive without a gap. Raft tolerates loss."""
    return channel not in (Channel.RAFT, Channel.CONTROL)


class QueueLimits(Struct, frozen=True):
    """The size limits of one channel's send queue on one connection."""

    frames_max: int
    bytes_max: int


QUEUES: Mapping[Channel, QueueLimits] = {
    Channel.CONTROL: QueueLimits(16, 64 * KIB),
    Channel.RAFT: QueueLimits(4096, 32 * MIB),
    Channel.FORWARD: QueueLimits(4096, 32 * MIB),
    Channel.AGENT: QueueLimits(4096, 16 * MIB),
    Channel.CLIENT: QueueLimits(4096, 32 * MIB),
    Channel.OUTPUT: QueueLimits(256, 4 * MIB),
}

_AS_MANAGER = frozenset({Channel.CONTROL, Channel.RAFT, Channel.FORWARD, Channel.AGENT, Channel.CLIENT})
_AS_WORKER = frozenset({Channel.CONTROL, Channel.AGENT, Channel.CLIENT})
_AS_CLIENT = frozenset({Channel.CONTROL, Channel.CLIENT})

_CHANNELS_BY_ROLE: Mapping[PeerRole, frozenset[Channel]] = {
    PeerRole.MANAGER: _AS_MANAGER,
    PeerRole.WORKER: _AS_WORKER,
    PeerRole.ADMIN: _AS_CLIENT,
    PeerRole.OBSERVER: _AS_CLIENT,
    PeerRole.HOST: _AS_CLIENT,
    PeerRole.TASK: _AS_CLIENT,
}
"""The channels on which each role may send. Any role may use CLIENT, because `calls.ALLOWED` checks each call."""


_CLIENTS = frozenset({PeerRole.ADMIN, PeerRole.OBSERVER, PeerRole.HOST, PeerRole.TASK})


def allowed_channels(sender: PeerRole, receiver: PeerRole) -> frozenset[Channel]:
    """Return the channels on which a peer of the role `sender` may send to one of the role `receiver`."""
    if sender in (PeerRole.MANAGER, PeerRole.WORKER) and receiver in _CLIENTS:
        return _AS_CLIENT | {Channel.OUTPUT}  # responses may use OUTPUT too
    if sender is PeerRole.HOST and receiver in (PeerRole.ADMIN, PeerRole.OBSERVER):
        return _AS_CLIENT | {Channel.OUTPUT}
    if sender is PeerRole.MANAGER and receiver is PeerRole.WORKER:
        return _AS_WORKER
    return _CHANNELS_BY_ROLE[sender]
