"""Queues a connection's outgoing frames and applies link faults to them, without any I/O.

Delay and loss are applied when a frame is queued. A cut also drops the frames that are already queued.
"""

from __future__ import annotations

from collections import deque

from msgspec.structs import replace

from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.certificates import Identity
from swarmtui.wire.channels import Channel, is_reliable
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.frames import channel_of
from swarmtui.wire.queues import Budget, Queue, Statistics, make_queues

SEND_BYTES_MAX = 128 * 1024  # per write, which bounds the delay of a higher-priority frame
RETRANSMIT_S = 0.2  # on a reliable channel, loss becomes this delay, like a TCP retransmission


class OutgoingFrames:
    """The sending state of a connection. `lost_frames` is set if it must close because a fault dropped a frame."""

    def __init__(self, faults: LinkFaults | None, peer: Identity, client_budget: Budget | None = None) -> None:
        self.queues = make_queues(client_budget)
        self.counters = Statistics()
        self.lost_frames = False
        self._faults = faults
        self._peer = peer
        self._ready_count = 0  # frames in the queues, not counting delayed ones
        self._delayed: deque[tuple[float, Queue, bytes]] = deque()  # (due time, queue, frame)

    @property
    def is_cut(self) -> bool:
        """Whether outgoing frames are being dropped."""
        if self._faults is None:
            return False
        fault = self._faults.fault_for_peer(self._peer)
        return fault is not None and fault.cut_out

    @property
    def next_frame_due_at(self) -> float | None:
        """When the first delayed frame is due, on the node's clock."""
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
                    return True
                total_delay_s += delay_s * NODE_CLOCK.beat_share
        due = NODE_CLOCK.links.now() + total_delay_s if total_delay_s else 0.0
        queue.count_added(len(frame))
        if due or self._delayed:
            if self._delayed:  # a frame never overtakes a delayed one
                due = max(due, self._delayed[-1][0])
            self._delayed.append((due, queue, frame))
            return True
        self._ready_count += 1
        queue.frames.append(frame)
        return False

    def record_loss(self, channel: int) -> None:
        """Record that a fault dropped a frame.

        If its channel is reliable, the connection closes once the link works again.
        """
        if is_reliable(channel):
            self.lost_frames = True

    def take(self) -> list[bytes]:
        """Remove and return the frames that are due, by priority, up to SEND_BYTES_MAX or one larger frame."""
        if self._delayed:
            now = NODE_CLOCK.links.now()
            while self._delayed and self._delayed[0][0] <= now:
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
