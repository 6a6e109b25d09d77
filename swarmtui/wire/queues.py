"""A connection's send queues, one bounded queue per channel.

What waits for clients has one bound for all of them together (`Budget`), too: who asks for much and does not read it takes
no more of that than is left for the others, however many do so.
"""

from __future__ import annotations

import math
from collections import deque

import attrs
import trio

from swarmtui.wire.channels import QUEUES, Channel


@attrs.define
class Statistics:
    """How often a connection has written to its socket, and how much is still queued."""

    sends: int = 0
    frames_waiting: int = 0
    bytes_waiting: int = 0


@attrs.define(eq=False)
class Budget:
    """How much may wait in the queues that share it, in bytes."""

    bytes_max: float = math.inf
    bytes_waiting: int = 0


@attrs.define(eq=False)
class Queue:
    """The frames of one channel that wait to be written; those that a link fault delays count from the beginning."""

    channel: Channel
    frames_max: int
    bytes_max: int
    budget: Budget
    frames: deque[bytes] = attrs.field(factory=deque)
    frames_waiting: int = 0  # delayed ones included
    bytes_waiting: int = 0
    room: trio.lowlevel.ParkingLot = attrs.field(factory=trio.lowlevel.ParkingLot)

    def has_room(self, size: int) -> bool:
        """One frame always fits: a long one must not wait for ever."""
        if not self.frames_waiting:
            return True
        budget, bytes_waiting = self.budget, self.bytes_waiting + size
        return (
            self.frames_waiting < self.frames_max
            and bytes_waiting <= self.bytes_max
            and bytes_waiting <= budget.bytes_max - budget.bytes_waiting
        )

    def added(self, size: int) -> None:
        self.frames_waiting += 1
        self.bytes_waiting += size
        self.budget.bytes_waiting += size

    def taken(self, size: int) -> None:
        self.frames_waiting -= 1
        self.bytes_waiting -= size
        self.budget.bytes_waiting -= size
        if self.room:
            self.room.unpark_all()

    def clear(self) -> None:
        """Nobody will take it any more."""
        self.frames.clear()
        self.budget.bytes_waiting -= self.bytes_waiting
        self.frames_waiting = self.bytes_waiting = 0
        self.room.unpark_all()


def make_queues(clients: Budget | None = None) -> list[Queue]:
    """One a channel, by its number. `clients` is what those for clients share with other connections."""
    own = Budget()
    return [
        Queue(
            channel,
            QUEUES[channel].frames_max,
            QUEUES[channel].bytes_max,
            clients if clients is not None and channel >= Channel.CLIENT else own,
        )
        for channel in Channel
    ]
