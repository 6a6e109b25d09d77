"""Copies the bytes of one connection in both directions, and holds or delays them as the faults demand.

No byte is dropped or reordered: data held during a cut is delivered when the cut ends, and an end-of-file or a reset
follows the data before it. Memory is bounded: a relay that cannot deliver stops reading, which blocks the sender.

Once a side has reset its connection, data for it is discarded. What it has sent before is still delivered.
"""

import os
import random
import socket
import struct
from collections import deque
from collections.abc import Callable
from contextlib import suppress

import trio
from msgspec import Struct, field

from swarmtui.host.network.copier import CHUNK_BYTES, Copier, Flow
from swarmtui.objects.faults.traffic import Conditions, Delay
from swarmtui.platforms.send_queue import has_undelivered_data, is_connected
from swarmtui.platforms.silence import may_have_ignored_data, set_packets_ignored
from swarmtui.util.notifier import Notifier

CHUNKS_BEFORE_COPIER = 2  # handing over takes longer than a connection with a single request would gain
QUEUE_BYTES_MAX = 1024 * 1024  # in one direction; like TCP's window, it limits the throughput under a delay
CHUNK_OVERHEAD_BYTES = 256  # so that a queue of tiny chunks is bounded too
LAST_DATA_S = 5.0  # how long a reset waits for the other side to take the data before it
LAST_DATA_POLL_S = 0.005

BROKEN = (trio.BrokenResourceError, trio.ClosedResourceError, OSError)
UNAFFECTED = Conditions()


class _Chunk(Struct, frozen=True):
    data: bytes  # empty for the end-of-file
    read_at: float
    jitter: float  # a random factor from -1 to 1, which scales the configured jitter

    def due_at(self, delay: Delay) -> float:
        return self.read_at + (delay.delay_ms + self.jitter * delay.jitter_ms) / 1000


class _Direction(Struct):
    """One direction of a relay. A chunk stays in `queue` until it is completely sent."""

    source: trio.SocketStream
    target: trio.SocketStream
    queue: deque[_Chunk] = field(default_factory=deque)
    queued_bytes: int = 0
    flow: Flow | None = None  # of the last time that the copier had it
    is_read: bool = False  # whether the source has been read to its end

    def is_delivered(self) -> bool:
        return self.is_read and not self.queue and not has_undelivered_data(self.target.socket)


class ByteRelay:
    """Copies one connection's bytes. It is created before the backend is dialled, so that a cut can delay dialling.

    `on_delay` is called whenever data has to wait for a delay, and is told whether the client sent it. With
    `watches_client`, the client's packets keep arriving during a cut until the backend is dialled, so that its
    end-of-file can be seen.
    """

    def __init__(
        self,
        client: trio.SocketStream,
        copier: Copier,
        on_delay: Callable[[bool], None] = lambda _: None,
        *,
        watches_client: bool = False,
    ) -> None:
        self.client = client
        self.replied = trio.Event()  # set once the backend has sent data
        self._copier = copier
        self._on_delay = on_delay
        self._watches_client = watches_client
        self._backend: trio.SocketStream | None = None
        self._conditions = UNAFFECTED
        self._directions: tuple[_Direction, ...] = ()
        self._is_waiting = False  # whether data, an end-of-file or a reset waits for the end of the current cut
        self._is_ended_normally = False  # whether the backend has sent its end-of-file, or the client has left
        self._first_to_end: trio.SocketStream | None = None
        self._is_resetting = False  # whether one side is gone, so that the other will get a reset
        # The kernel reports a reset only once. If a write or the dial got it, a read finds a false end-of-file.
        self._reset_streams: set[trio.SocketStream] = set()
        self._changed = Notifier()  # notified when the conditions change or a queue shrinks

    @property
    def is_cut(self) -> bool:
        return self._conditions.is_cut

    @property
    def is_refused(self) -> bool:
        """Whether a fault refuses the connection. During a cut it does not, because no refusal would arrive."""
        return self._conditions.is_refused and not self.is_cut

    @property
    def _is_affected(self) -> bool:
        """Whether any fault applies, so that data must go through the queues."""
        return self._conditions != UNAFFECTED

    @property
    def has_backend(self) -> bool:
        return self._backend is not None

    @property
    def is_broken(self) -> bool:
        """Whether `run` was cancelled, or the backend sent a reset, while the client could still expect data."""
        return not self._is_ended_normally

    @property
    def was_hung_up_on(self) -> bool:
        """Whether the backend closed the connection before the client did, and without sending anything."""
        return self.has_backend and self._first_to_end is self._backend and not self.replied.is_set()

    def holds_data(self) -> bool:
        """Whether a cut holds back data, or the opening of the connection."""
        if not (self.is_cut and self.has_backend):
            return self.is_cut
        is_queued = any(chunk.data for direction in self._directions for chunk in direction.queue)
        return is_queued or any(may_have_ignored_data(direction.source.socket) for direction in self._directions)

    def holds_anything(self) -> bool:
        """Like `holds_data`, but an end-of-file or a reset counts too."""
        if not (self.is_cut and self.has_backend):
            return self.is_cut
        return self._is_waiting or any(
            may_have_ignored_data(direction.source.socket, or_eof=True) for direction in self._directions
        )

    def reset_on_close(self) -> None:
        """Make both peers get a reset instead of an end-of-file when the streams are closed."""
        for stream in filter(None, (self.client, self._backend)):
            with suppress(OSError):  # the connection has already ended
                # Closing a socket that lingers for 0 seconds sends a reset.
                stream.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def set_conditions(self, conditions: Conditions) -> None:
        """Apply new conditions immediately, including to queued data."""
        if conditions == self._conditions:
            return
        if conditions.is_cut != self.is_cut and (self.has_backend or not self._watches_client):
            self._set_packets_ignored(conditions.is_cut)
        self._conditions = conditions
        for direction in self._directions:
            if direction.flow is not None:
                self._copier.release(direction.flow)
        self._is_waiting &= self.is_cut
        self._changed.notify()

    def _set_packets_ignored(self, is_ignored: bool) -> None:
        for stream in filter(None, (self.client, self._backend)):
            set_packets_ignored(stream.socket, is_ignored)

    async def wait_open(self) -> None:
        """Wait until there is no cut."""
        while self.is_cut:
            self._is_waiting = True
            await self._changed.wait()

    async def run(self, backend: trio.SocketStream) -> None:
        """Copy bytes until both sides have sent everything or one is gone. The caller must close both streams."""
        self._backend = backend
        if self.is_cut:
            self._set_packets_ignored(True)
        if not is_connected(backend.socket):
            self._reset_streams.add(backend)
        inbound = _Direction(backend, self.client)
        outbound = _Direction(self.client, backend)
        self._directions = (inbound, outbound)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._read, inbound, nursery)
            await self._read(outbound, nursery)
        await self.wait_open()

    async def _read(self, direction: _Direction, nursery: trio.Nursery) -> None:
        """Read one direction until its end. Data is passed on at once, or queued while a fault applies."""
        chunks = 0
        while (data := await self._receive(direction.source)) is not None:
            chunks += 1
            if self._must_queue(direction):
                if not direction.queue:
                    nursery.start_soon(self._deliver, direction, nursery)
                await self._enqueue(direction, data)
            else:
                await self._send(direction.target, data, nursery)
            if not data:
                self._first_to_end = self._first_to_end or direction.source
                self._is_ended_normally |= direction.source is self._backend
                break
            if chunks >= CHUNKS_BEFORE_COPIER and not self._must_queue(direction):
                await self._hand_over(direction, nursery)
        direction.is_read = True
        if data is None:
            self._begin_reset(direction.source, nursery)

    def _must_queue(self, direction: _Direction) -> bool:
        return self._is_affected or bool(direction.queue)

    async def _hand_over(self, direction: _Direction, nursery: trio.Nursery) -> None:
        """Leave the direction to the copier, until that needs help or the conditions change."""
        flow = Flow(direction.source, direction.target, self._reset_streams.add)
        direction.flow = flow
        await self._copier.copy(flow)
        if flow.unsent:
            await self._send(direction.target, flow.unsent, nursery)

    async def _receive(self, stream: trio.SocketStream) -> bytes | None:
        """Return the next data, which is empty for an end-of-file, or None for a reset."""
        try:
            data = await _read_some(stream)
        except BROKEN:
            return None
        if not data and stream in self._reset_streams:
            return None
        if data and stream is self._backend:
            self.replied.set()
        return data

    async def _send(self, stream: trio.SocketStream, data: bytes, nursery: trio.Nursery) -> None:
        """Send data, or an end-of-file if it is empty. If that side is gone, discard it."""
        try:
            if data:
                await _write_all(stream, data)
            else:
                stream.socket.shutdown(socket.SHUT_WR)
        except ConnectionResetError, TimeoutError:  # after a real end-of-file, the error is a broken pipe instead
            self._reset_streams.add(stream)
            self._begin_reset(stream, nursery)
        except BROKEN:
            self._begin_reset(stream, nursery)

    def _begin_reset(self, gone: trio.SocketStream, nursery: trio.Nursery) -> None:
        """Begin to end the relay because one side is gone. If the client goes first, that is a normal end."""
        if self._is_resetting:
            return
        self._is_resetting = True
        self._first_to_end = self._first_to_end or gone
        self._is_ended_normally |= gone is self.client
        self.reset_on_close()
        inbound, outbound = self._directions
        nursery.start_soon(self._end_after, outbound if gone is self.client else inbound, nursery.cancel_scope)

    async def _end_after(self, direction: _Direction, relaying: trio.CancelScope) -> None:
        """End the relay once this direction is delivered. The time that a fault holds its data is not limited."""
        deadline = trio.current_time() + LAST_DATA_S
        while not direction.is_delivered() and trio.current_time() < deadline:
            if self.is_cut:
                await self.wait_open()
            elif self._is_affected and direction.queue:
                await self._changed.wait()
            else:
                await trio.sleep(LAST_DATA_POLL_S)  # the kernel has no event for an empty send queue
                continue
            deadline = trio.current_time() + LAST_DATA_S
        relaying.cancel()

    async def _enqueue(self, direction: _Direction, data: bytes) -> None:
        """Queue data, and then wait while there is a cut or the queue is full, so that nothing more is read."""
        direction.queue.append(_Chunk(data, trio.current_time(), random.uniform(-1, 1)))
        direction.queued_bytes += len(data) + CHUNK_OVERHEAD_BYTES
        while self.is_cut or direction.queued_bytes >= QUEUE_BYTES_MAX:
            await self._changed.wait()

    async def _deliver(self, direction: _Direction, nursery: trio.Nursery) -> None:
        """Send the queued chunks as they become due, until the queue is empty."""
        is_outbound = direction.source is self.client
        while direction.queue:
            await self.wait_open()
            chunk = direction.queue[0]
            due_at = chunk.due_at(self._conditions.outbound if is_outbound else self._conditions.inbound)
            if chunk.data and due_at != chunk.read_at:
                self._on_delay(is_outbound)
            if trio.current_time() < due_at:
                with trio.move_on_at(due_at):
                    await self._changed.wait()
                continue
            await self._send(direction.target, chunk.data, nursery)
            direction.queue.popleft()
            direction.queued_bytes -= len(chunk.data) + CHUNK_OVERHEAD_BYTES
            self._changed.notify()


async def _read_some(stream: trio.SocketStream) -> bytes:
    """Unlike `receive_some`, this yields only if it must wait. The copier or a full queue soon ends a run of reads."""
    await trio.lowlevel.checkpoint_if_cancelled()
    while True:
        try:
            return os.read(stream.socket.fileno(), CHUNK_BYTES)
        except BlockingIOError:
            await trio.lowlevel.wait_readable(stream.socket)


async def _write_all(stream: trio.SocketStream, data: bytes) -> None:
    """Unlike `send_all`, this yields only if it must wait. That is faster, and no task runs before an error is seen."""
    unsent = memoryview(data)
    while unsent:
        try:
            sent = os.write(stream.socket.fileno(), unsent)
            unsent = unsent[sent:]
        except BlockingIOError:
            await stream.socket.wait_writable()
