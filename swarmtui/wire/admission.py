"""Checks each incoming message against the role and identity in the peer's certificate."""

from typing import get_args

from msgspec import Struct

from swarmtui.objects.dispatch import AgentMessage, Register, Relay
from swarmtui.objects.membership import node_of
from swarmtui.raft import messages as raft_messages
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import Identity
from swarmtui.wire.channels import Channel, allowed_channels
from swarmtui.wire.codec import MalformedMessage, Message
from swarmtui.wire.frames import BadFrame
from swarmtui.wire.messages import Envelope, Goodbye, Hello

_CHANNELS: tuple[Channel, ...] = tuple(Channel)
_ENVELOPES: frozenset[type] = frozenset(get_args(Envelope))
_MESSAGE_TYPES: dict[Channel, frozenset[type]] = {
    Channel.CONTROL: frozenset({Hello, Goodbye}),
    Channel.RAFT: frozenset(get_args(raft_messages.AnyMessage)),
    Channel.FORWARD: _ENVELOPES,
    Channel.AGENT: frozenset(get_args(AgentMessage)),
    Channel.CLIENT: _ENVELOPES,
    Channel.OUTPUT: _ENVELOPES,
}
"""The message types that each channel may carry."""


class WrongChannel(Exception):
    """The peer's role may not use this channel."""


class RefusedInput(Struct, frozen=True):
    """A report of refused input. `peer` is None if the sender has no valid certificate."""

    peer: Identity | None
    address: str
    rule: str
    reason: str

    def __str__(self) -> str:
        return f"{self.peer or 'an unknown peer'} at {self.address} refused ({self.rule}): {self.reason}"


class Admission:
    """Checks the frames of one authenticated peer."""

    def __init__(self, local: Identity, peer: Identity) -> None:
        self._peer = peer
        self._allowed_channels = allowed_channels(peer.role, local.role)

    def channel(self, number: int) -> Channel:
        """Return the channel with this number if the peer may use it. Raises BadFrame, WrongChannel."""
        if number >= len(_CHANNELS):
            raise BadFrame(f"channel {number} does not exist")
        channel = _CHANNELS[number]
        if channel not in self._allowed_channels:
            raise WrongChannel(f"role {self._peer.role} may not use the {channel.name.lower()} channel")
        return channel

    @staticmethod
    def check_kind(channel: Channel, message: Message) -> None:
        """Raise MalformedMessage if the channel may not carry this type of message."""
        if type(message) not in _MESSAGE_TYPES[channel]:
            raise MalformedMessage(f"{type(message).__name__} on the {channel.name.lower()} channel")

    def forged_sender(self, message: Message) -> str:
        """Return the sender that the message falsely claims, or "" if the claim matches the peer's certificate."""
        if type(message) in _ENVELOPES:
            return ""
        peer = self._peer
        if isinstance(message, raft_messages.Message):
            return "" if node_of(message.source) == peer.node_id else message.source
        if isinstance(message, Register):
            return "" if message.node_id == peer.node_id else message.node_id
        if isinstance(message, Relay) and peer.role is not PeerRole.MANAGER:
            return f"a relay for {message.node_id}"
        return ""
