"""Queues a connection's outgoing frames and applies link faults to them, without any I/O.

Delay and loss are applied when a frame is queued. A cut also drops the frames that are already queued.

A faster pace shortens the delay of a frame that is on its way, so that it does not hold up the heartbeats behind it. A
slower pace does not lengthen it, because clients renew their locks in real time.
"""

from collections import deque
from typing import NamedTuple

import trio
from msgspec.structs import replace

from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.certificates import Identity
from swarmtui.wire.channels import Channel, is_reliable
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.frames import channel_of
from swarmtui.wire.queues import Budget, Queue, Statistics, make_queues

SEND_BYTES_MAX = 128 * 1024  # per write, which bounds the delay of a higher-priority frame
RETRANSMIT_S = 0.2  # on a reliable channel, loss becomes this delay, like a TCP retransmission


class Due(NamedTuple):
    """When a delayed frame is sent: at `on_links` on the links' clock, or at `real` on trio's, whichever is first."""

    on_links: float
    real: float

    @property
    def left_s(self) -> float:
        """The real seconds until then, at the present pace."""
        return min(NODE_CLOCK.links.real(self.on_links), self.real) - trio.current_time()

    @property
    def has_come(self) -> bool:
        """Whether it is due. This rounds as the writer's deadline does, which would otherwise wake it in vain."""
        return self.left_s <= 0


class OutgoingFrames:
    """The sending state of a connection. `lost_frames` is set if it must close because a fault dropped a frame."""

    def __init__(self, faults: LinkFaults | None, peer: Identity, client_budget: Budget | None = None) -> None:
        self.queues = make_queues(client_budget)
        self.counters = Statistics()
        self.lost_frames = False
        self.last_delay_s: float | None = 0.0  # of the last frame, in real seconds; None if it was dropped
        self._faults = faults
        self._peer = peer
        self._ready_count = 0  # frames in the queues, not counting delayed ones
        self._delayed: deque[tuple[Due, Queue, bytes]] = deque()

    @property
    def is_cut(self) -> bool:
        """Whether outgoing frames are being dropped."""
        if self._faults is None:
            return False
        fault = self._faults.fault_for_peer(self._peer)
        return fault is not None and fault.cut_out

    @property
    def next_frame_due(self) -> Due | None:
        """When the first delayed frame is due."""
        return self._delayed[0][0] if self._delayed else None

    def put(self, queue: Queue, frame: bytes) -> bool:
        """Queue a frame. Return True if a fault or slow motion delays or drops it."""
        total_delay_s = NODE_CLOCK.transit_s if queue.channel is Channel.RAFT else 0.0
        if self._faults is not None:
            fault = self._faults.fault_for_peer(self._peer)
            if fault is not None:
                delay_s = self._faults.delay_s(fault)
                # Random loss drops only Raft frames. The other channels must be reliable, so they get a delay.
                if delay_s is None and not fault.cut_out and queue.channel is not Channel.RAFT:
                    delay_s = RETRANSMIT_S
                if delay_s is None:
                    self.record_loss(queue.channel)
                    self.last_delay_s = None
                    return True
                total_delay_s += delay_s * NODE_CLOCK.beat_share
        queue.count_added(len(frame))
        if total_delay_s or self._delayed:
            self._delay(queue, frame, total_delay_s * NODE_CLOCK.links.factor)
            return True
        self.last_delay_s = 0.0
        self._ready_count += 1
        queue.frames.append(frame)
        return False

    def _delay(self, queue: Queue, frame: bytes, delay_s: float) -> None:
        """Hold a frame back for this many real seconds."""
        if self._delayed:  # a frame never overtakes a delayed one
            delay_s = max(delay_s, self._delayed[-1][0].left_s)
        due = Due(NODE_CLOCK.links.now() + delay_s / NODE_CLOCK.links.factor, trio.current_time() + delay_s)
        self._delayed.append((due, queue, frame))
        self.last_delay_s = delay_s

    def record_loss(self, channel: int) -> None:
        """Record that a fault dropped a frame.

        If its channel is reliable, the connection closes once the link works again.
        """
        if is_reliable(channel):
            self.lost_frames = True

    def take(self) -> list[bytes]:
        """Remove and return the frames that are due, by priority, up to SEND_BYTES_MAX or one larger frame."""
        while self._delayed and self._delayed[0][0].has_come:
            _, queue, frame = self._delayed.popleft()
            self._ready_count += 1
            queue.frames.append(frame)
        frames: list[bytes] = []
        if not self._ready_count:
            return frames
        size = 0
        is_cut = self.is_cut
        for queue in self.queues:
            while queue.frames and (not frames or size + len(queue.frames[0]) <= SEND_BYTES_MAX):
                frame = queue.frames.popleft()
                self._ready_count -= 1
                queue.count_removed(len(frame))
                if is_cut:
                    self.record_loss(queue.channel)
                    continue
                if self.lost_frames and is_reliable(channel_of(frame)):
                    continue  # the peer would take it for the next frame, and never notice the gap
                frames.append(frame)
                size += len(frame)
            if queue.frames:
                break
        return frames

    def clear(self) -> None:
        """Free the queued frames of a closed connection now, without waiting for the garbage collector."""
        self._delayed.clear()
        self._ready_count = 0
        for queue in self.queues:
            queue.clear()

    def statistics(self) -> Statistics:
        frames = sum(queue.frames_waiting for queue in self.queues)
        size = sum(queue.bytes_waiting for queue in self.queues)
        return replace(self.counters, frames_waiting=frames, bytes_waiting=size)
