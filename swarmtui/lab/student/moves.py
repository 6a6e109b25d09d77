"""The moves of the search, and messages in flight.

Unlike a move of a script, one of these still finds its message after the moves around it have been removed. Losing,
delaying and partitioning need no move: a message stays in flight until it is delivered, if it ever is.
"""

import enum
from collections.abc import Iterable
from typing import NamedTuple

from swarmtui.lab.kit import Message
from swarmtui.lab.syntax import MessageLabel


class MoveKind(enum.Enum):
    TIMEOUT = enum.auto()  # of the election timer
    HEARTBEAT = enum.auto()
    WRITE = enum.auto()
    APPEND = enum.auto()  # a client's new request
    READ = enum.auto()
    RETRY = enum.auto()  # a request that the client has sent before
    COMPACT = enum.auto()
    DELIVER = enum.auto()
    DELIVER_COPY = enum.auto()  # the message also stays in flight
    CRASH = enum.auto()
    START = enum.auto()


REQUEST_KINDS = (MoveKind.APPEND, MoveKind.READ, MoveKind.RETRY)


class Packet(NamedTuple):
    """A message in flight. `origin` is the tag of the move that sent it, and `place` its place among that move's."""

    number: int
    origin: int
    place: int
    sender: str
    target: str
    message: Message

    @property
    def label(self) -> MessageLabel:
        return MessageLabel(self.number, self.sender, self.target, self.origin)


class Move(NamedTuple):
    """What happens to one node. `tag` names the move within its run. A write without a `value` gets the next number.

    A request has a `client`. A retry without a `serial` is of that client's last request.
    """

    tag: int
    kind: MoveKind
    node: str
    packet: Packet | None = None
    value: str = ""
    client: str = ""
    serial: int = 0


def similar_packet(wanted: Packet, in_flight: Iterable[Packet]) -> Packet | None:
    """Find a message of an earlier run in this one: the same, one from the same move, or else the newest like it."""
    found = None
    for packet in in_flight:
        if packet.target != wanted.target or packet.sender != wanted.sender:
            continue
        if type(packet.message).__name__ != type(wanted.message).__name__:
            continue
        if packet.origin == wanted.origin and packet.place == wanted.place:
            return packet
        if found is None or found.origin != wanted.origin:
            found = packet
    return found
