"""A connection's send queues, one bounded queue per channel.

The client queues of a listener also share a `Budget`. No queue may hold more bytes than the budget has left, so clients
that do not read their answers always leave room for the others.
"""

import math
from collections import deque

import trio
from msgspec import Struct, field

from swarmtui.wire.channels import QUEUES, Channel


class Statistics(Struct):
    """How often a connection has written to its socket, and how much is still queued."""

    sends: int = 0
    frames_waiting: int = 0
    bytes_waiting: int = 0


class Budget(Struct, eq=False):
    """A limit in bytes that several queues share."""

    bytes_max: float = math.inf
    bytes_waiting: int = 0


class Queue(Struct, eq=False):
    """The unsent frames of one channel. The counters include frames that a link fault is delaying."""

    channel: Channel
    frames_max: int
    bytes_max: int
    budget: Budget
    frames: deque[bytes] = field(default_factory=deque)
    frames_waiting: int = 0
    bytes_waiting: int = 0
    # The senders that wait until the queue has room.
    room: trio.lowlevel.ParkingLot = field(default_factory=trio.lowlevel.ParkingLot)

    def has_room(self, size: int) -> bool:
        """Whether a frame of this size fits. An empty queue accepts any frame, so that a large one cannot starve."""
        if not self.frames_waiting:
            return True
        budget = self.budget
        bytes_waiting = self.bytes_waiting + size
        fits_budget = bytes_waiting <= budget.bytes_max - budget.bytes_waiting
        return self.frames_waiting < self.frames_max and bytes_waiting <= self.bytes_max and fits_budget

    def count_added(self, size: int) -> None:
        self.frames_waiting += 1
        self.bytes_waiting += size
        self.budget.bytes_waiting += size

    def count_removed(self, size: int) -> None:
        self.frames_waiting -= 1
        self.bytes_waiting -= size
        self.budget.bytes_waiting -= size
        if self.room:
            self.room.unpark_all()

    def clear(self) -> None:
        """Drop all frames and wake the blocked senders."""
        self.frames.clear()
        self.budget.bytes_waiting -= self.bytes_waiting
        self.frames_waiting = self.bytes_waiting = 0
        self.room.unpark_all()


def make_queues(client_budget: Budget | None = None) -> list[Queue]:
    """Return one queue per channel, indexed by its number. CLIENT and OUTPUT use the shared `client_budget`."""
    private_budget = Budget()
    queues = []
    for channel in Channel:
        limits = QUEUES[channel]
        budget = client_budget if client_budget is not None and channel >= Channel.CLIENT else private_budget
        queues.append(Queue(channel, limits.frames_max, limits.bytes_max, budget))
    return queues
