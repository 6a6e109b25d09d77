"""A mutually authenticated connection with prioritized channels and bounded queues.

Sending encodes a message and puts its frame in the channel's queue. `flush` writes all queued frames together, highest
priority first, because one TLS write costs more than encoding ten messages. A writer task flushes for the senders that
do not, and finishes any write that the socket did not accept at once. `receive_loop` passes each batch of received
messages to a callback. Link faults apply to frames in both directions.

A connection ends once, with one reason (`ended`): either side sent Goodbye, the stream broke, or the peer sent invalid
input. After that, sending fails and `receive_loop` returns. A broken stream is not noticed while the link is cut.
"""

from collections.abc import Callable, Sized
from contextlib import AbstractAsyncContextManager
from functools import partial
from types import TracebackType

import trio

from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.admission import Admission, RefusedInput
from swarmtui.wire.certificates import Identity
from swarmtui.wire.channels import Channel
from swarmtui.wire.codec import MalformedMessage, Message, encode_message
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.frames import FRAME_BYTES_MAX, encode_frame
from swarmtui.wire.incoming import REASON_LENGTH_MAX, IncomingFrames, Received
from swarmtui.wire.messages import Goodbye, Hello
from swarmtui.wire.outgoing import OutgoingFrames
from swarmtui.wire.queues import Budget, Queue, Statistics
from swarmtui.wire.stream import Stream
from swarmtui.wire.throttle import Throttle

GOODBYE_TIMEOUT_S = 0.5  # for sending the queued frames and the Goodbye
LINGER_TIMEOUT_S = 0.25  # how long to keep reading, because closing with unread input would discard the Goodbye
FRAMES_LOST = "frames were lost while the link was cut"
HUNG_UP = "the peer closed the connection"


class ConnectionEnded(Exception):
    """The connection has ended. `rule` is the reason code from the peer's Goodbye, if there was one."""

    def __init__(self, reason: str, rule: str = "") -> None:
        super().__init__(reason)
        self.rule = rule


class MessageTooLong(MalformedMessage):
    """The message does not fit in a frame."""


class Connection:
    """One end of a connection. `identity` is the peer's.

    Use it as `async with connection: await connection.receive_loop(callback)`. One task receives; any may send.
    """

    def __init__(
        self,
        stream: Stream,
        local: Identity,
        identity: Identity,
        *,
        address: str = "",
        faults: LinkFaults | None = None,
        on_refused: Callable[[RefusedInput], None] | None = None,
        client_budget: Budget | None = None,
        throttle: Throttle | None = None,
    ) -> None:
        """`client_budget` (for queued bytes) and `throttle` are shared by all client connections of one listener."""
        self.local = local
        self.identity = identity
        self.address = address
        self.ended: str | None = None
        """Why the connection ended, or None while it is open."""
        self.heard_at = trio.current_time()
        """When data last arrived, on trio's clock. Not updated while the link is cut."""
        self.calls_in_progress: Sized = ()
        """The peer's calls in progress. Set by `Responder`."""
        self._stream = stream
        self._throttle = None if identity.is_node else throttle
        # Only a node enforces link faults, and only on its connections with other nodes and with tasks.
        self._faults = faults if identity.is_node_or_task and local.is_node else None
        self._on_refused = on_refused
        self._outgoing = OutgoingFrames(self._faults, identity, client_budget)
        self._queues = self._outgoing.queues
        report_forgery = partial(_report_forgery, on_refused, identity, address)
        self._incoming = IncomingFrames(Admission(local, identity), report_forgery, self._outgoing.record_loss)
        self._received_early: Received = []  # messages that arrived together with the Hello
        self._statistics = self._outgoing.counters
        self._writer_wakeup = trio.lowlevel.ParkingLot()
        self._closing = False
        self._needs_drain = False  # part of the last write is still unsent
        self._write_error: Exception | None = None
        self._closes_socket = False  # this side is closing because frames were lost
        self._writer_done = trio.Event()  # the writer task has exited
        self._ended_event = trio.Event()
        self._nursery_manager: AbstractAsyncContextManager[trio.Nursery] | None = None
        self._nursery: trio.Nursery | None = None

    def __repr__(self) -> str:
        if self.ended is None:
            return f"<connection to {self.identity}>"
        return f"<connection to {self.identity}, ended: {self.ended}>"

    # ---- opening and closing ----

    async def __aenter__(self) -> Connection:
        self._nursery_manager = trio.open_nursery()
        self._nursery = await self._nursery_manager.__aenter__()
        self._nursery.start_soon(self._write_loop)
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool:
        """Close the connection and wait for the writer. An exception from the block is not wrapped in a group."""
        manager = self._nursery_manager
        nursery = self._nursery
        assert manager is not None
        assert nursery is not None
        is_body_error = isinstance(error, Exception)
        try:
            await self.aclose()
        finally:
            nursery.cancel_scope.cancel()
            if is_body_error:
                handled = await manager.__aexit__(None, None, None)
            else:
                handled = await manager.__aexit__(kind, error, trace)
        return bool(handled) and not is_body_error

    async def aclose(self, reason: str = "closed") -> None:
        """Close the connection, after briefly trying to send the queued frames and a Goodbye with the reason."""
        if not self._closing and self.ended is None:
            self._queue_goodbye(reason)
            if self._nursery is not None:
                with trio.CancelScope(shield=True, deadline=trio.current_time() + GOODBYE_TIMEOUT_S):
                    await self._writer_done.wait()
        self._end(reason)
        with trio.CancelScope(shield=True):
            await trio.aclose_forcefully(self._stream)  # type: ignore[arg-type]

    def close_nowait(self, reason: str, rule: str) -> None:
        """Send a Goodbye without waiting. Use this just before cancelling the connection's tasks."""
        if not self._closing and self.ended is None:
            self._queue_goodbye(reason, rule)
            self.flush()

    def _end(self, reason: str) -> None:
        if self.ended is None:
            self.ended = reason
            self._ended_event.set()
            self._writer_wakeup.unpark_all()
            self._outgoing.clear()

    async def _end_after_stream_error(self, reason: str) -> None:
        """End the connection because its stream broke. During an injected network cut, wait until it is healed."""
        if self._faults is not None and self.ended is None and not self._closing:
            with trio.CancelScope() as waiting:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._cancel_when_ended, waiting)
                    await self._faults.wait_until_receiving(self.identity.node_id)
                    nursery.cancel_scope.cancel()
        self._end(reason)

    async def _cancel_when_ended(self, scope: trio.CancelScope) -> None:
        await self._ended_event.wait()
        scope.cancel()

    async def greet(self) -> None:
        """Send Hello and wait for the peer's Hello, which shows that it accepts the connection. Raises ConnectionEnded.

        Call this before `async with connection`.
        """
        try:
            await self._send_directly(Hello())
        except (trio.BrokenResourceError, trio.ClosedResourceError) as error:
            raise ConnectionEnded(_describe_error(error)) from None
        while not self._incoming.greeted:
            self._received_early += await self._receive_batch()
            await self._handle_end_of_input()
            if self.ended is not None:
                raise ConnectionEnded(self.ended, self._incoming.goodbye_rule)

    async def refuse(self, reason: str, rule: str = "") -> None:
        """Refuse the peer instead of greeting it: send a Goodbye with the reason, and end the connection."""
        try:
            await self._send_directly(Goodbye(reason[:REASON_LENGTH_MAX], rule))
            await self._discard_input_briefly()
        except trio.BrokenResourceError, trio.ClosedResourceError:
            self._end(HUNG_UP)
        self._end(reason)

    async def _send_directly(self, message: Message) -> None:
        """Send a control message directly, before the writer task has started."""
        if not self._stream.write(self._frame(Channel.CONTROL, message)):
            await self._stream.drain()

    # ---- sending ----

    def send_soon(self, channel: Channel, message: Message) -> bool:
        """Queue a message for the writer task, without blocking. Raises MalformedMessage if it cannot be encoded.

        Return False, dropping the message, if the channel's queue is full or the connection has ended.
        """
        queued = self.post(channel, message)
        self._writer_wakeup.unpark_all()
        return queued

    def post(self, channel: Channel, message: Message) -> bool:
        """Like `send_soon`, but do not wake the writer task. The caller must call `flush`."""
        if self.ended is not None or self._closing:
            return False
        queue = self._queues[channel]
        frame = self._frame(channel, message)
        if not queue.has_room(len(frame)):
            return False
        self._enqueue(queue, frame)
        return True

    def send_and_flush(self, channel: Channel, message: Message) -> bool:
        """Like `send_soon`, but write to the socket now instead of waking the writer task."""
        queued = self.post(channel, message)
        self.flush()
        return queued

    async def send(self, channel: Channel, message: Message) -> None:
        """Queue a message, waiting until its channel has room. Raises ConnectionEnded."""
        await trio.lowlevel.checkpoint_if_cancelled()
        frame = self._frame(channel, message)
        queue = self._queues[channel]
        while self.ended is None and not self._closing and not queue.has_room(len(frame)):
            await queue.room.park()
        if self.ended is not None or self._closing:
            raise ConnectionEnded(self.ended or "closing")
        self._enqueue(queue, frame)
        self._writer_wakeup.unpark_all()

    def _queue_goodbye(self, reason: str, rule: str = "") -> None:
        """Queue a Goodbye behind all other frames, ignoring the queue's limit, and accept no more messages."""
        self._enqueue(self._queues[-1], self._frame(Channel.CONTROL, Goodbye(reason[:REASON_LENGTH_MAX], rule)))
        self._closing = True
        self._writer_wakeup.unpark_all()

    def _frame(self, channel: Channel, message: Message) -> bytes:
        body = encode_message(message)
        if len(body) > FRAME_BYTES_MAX:
            raise MessageTooLong(f"{type(message).__name__} is too large: {len(body)} bytes, at most {FRAME_BYTES_MAX}")
        return encode_frame(channel, body)

    def _enqueue(self, queue: Queue, frame: bytes) -> None:
        if self._outgoing.put(queue, frame):
            self._writer_wakeup.unpark_all()  # the frame is delayed or lost, which the writer handles

    def _close_after_lost_frames(self) -> None:
        """Begin to close the connection, because a cut has dropped frames of a channel that must not lose any."""
        if not self._closing and self.ended is None:
            self._closes_socket = True
            self._queue_goodbye(FRAMES_LOST)

    def flush(self) -> None:
        """Write as many queued frames as the socket accepts now, and leave the rest to the writer task."""
        if self._nursery is None:
            return  # the writer task flushes when it starts
        try:
            while not self._needs_drain and self._write_error is None:
                frames = self._take_frames()
                if not frames:
                    break
                data = b"".join(frames)
                self._needs_drain = not self._stream.write(data)
                self._statistics.sends += 1
        except (trio.BrokenResourceError, trio.ClosedResourceError) as error:
            self._write_error = error
        if self._needs_drain or self._write_error is not None:
            self._writer_wakeup.unpark_all()

    async def _write_loop(self) -> None:
        """The writer task: flush the queues, wait for the socket, and end the connection if a write fails."""
        try:
            while True:
                self.flush()
                if self._write_error is not None:
                    raise self._write_error
                if self._needs_drain:
                    await self._stream.drain()
                    self._needs_drain = False
                elif self._closing or self.ended is not None:
                    # The peer may miss the Goodbye because of a network cut, so close the socket too.
                    if self._closes_socket:
                        self._end(FRAMES_LOST)
                        await trio.aclose_forcefully(self._stream)  # type: ignore[arg-type]
                    return
                elif (due := self._outgoing.next_frame_due) is not None:
                    with NODE_CLOCK.links.move_on_at(due.on_links), trio.move_on_at(due.real):
                        await self._writer_wakeup.park()
                else:
                    await self._writer_wakeup.park()
        except (trio.BrokenResourceError, trio.ClosedResourceError) as error:
            await self._end_after_stream_error(_describe_error(error))
        finally:
            self._writer_done.set()

    def _take_frames(self) -> list[bytes]:
        """Remove and return the frames to write next. If a cut has dropped frames and is over, begin to close."""
        if self._outgoing.lost_frames and not self._outgoing.is_cut:
            self._close_after_lost_frames()
        return self._outgoing.take()

    # ---- receiving ----

    async def receive_loop(self, on_messages: Callable[[Received], None]) -> None:
        """Pass each batch of received messages to `on_messages`, until the connection ends or the callback raises."""
        if self._received_early:
            early, self._received_early = self._received_early, []
            on_messages(early)
        while self._can_receive:
            if messages := await self._receive_batch():
                on_messages(messages)
        await self._handle_end_of_input()

    async def _receive_batch(self) -> Received:
        """Wait for data and return the complete messages in it, up to any invalid one."""
        try:
            data = await self._stream.receive_some()
        except (trio.BrokenResourceError, trio.ClosedResourceError) as error:
            await self._end_after_stream_error(_describe_error(error))
            return []
        if self._throttle is None:
            return self._decode(data)
        await self._throttle.wait()
        messages = self._decode(data)
        self._throttle.record(len(messages), len(data))
        return messages

    def _decode(self, data: bytes | bytearray) -> Received:
        """Decode received data into messages. Empty data means that the peer has closed the stream."""
        if not data:
            self._incoming.hung_up = True
            return []
        is_cut = self._faults is not None and not self._faults.can_receive(self.identity.node_id)
        if not is_cut:
            self.heard_at = trio.current_time()
            if self._outgoing.lost_frames:
                self._close_after_lost_frames()
        messages = self._incoming.read(data, cut=is_cut)
        if self._incoming.goodbye_reason is not None:
            self._end(self._incoming.goodbye_reason)
        return messages

    @property
    def _can_receive(self) -> bool:
        """Whether more messages may arrive."""
        return self.ended is None and not self._incoming.has_ended

    async def _handle_end_of_input(self) -> None:
        """End the connection if the peer sent invalid input or closed the stream."""
        if self._incoming.invalid_input is not None:
            await self._refuse_input(*self._incoming.invalid_input)
        elif self._incoming.hung_up:
            await self._end_after_stream_error(HUNG_UP)

    async def _refuse_input(self, rule: str, reason: str) -> None:
        """Report invalid input, send the reason to the peer, and end the connection."""
        self._report_refusal(RefusedInput(self.identity, self.address, rule, reason))
        if self.ended is not None:
            return
        if self._nursery is None:  # the input arrived with the Hello, before the writer started
            await self.refuse(reason)
            return
        if not self._closing:
            self._queue_goodbye(reason)
        with trio.move_on_after(GOODBYE_TIMEOUT_S):
            await self._writer_done.wait()
        await self._discard_input_briefly()
        self._end(reason)

    async def _discard_input_briefly(self) -> None:
        """Discard input briefly, so that the peer can read the Goodbye before the socket closes."""
        with trio.move_on_after(LINGER_TIMEOUT_S):
            try:
                while await self._stream.receive_some():
                    continue
            except trio.BrokenResourceError, trio.ClosedResourceError:
                return

    def _report_refusal(self, refusal: RefusedInput) -> None:
        if self._on_refused is not None:
            self._on_refused(refusal)

    # ---- status ----

    @property
    def last_delay_s(self) -> float | None:
        """The real seconds for which the last queued message is delayed, or None if a fault has dropped it."""
        return self._outgoing.last_delay_s

    def statistics(self) -> Statistics:
        return self._outgoing.statistics()


def _report_forgery(
    on_refused: Callable[[RefusedInput], None] | None, peer: Identity, address: str, sender: str
) -> None:
    """Report a message with a forged sender.

    This is not a method, because a reference cycle would keep each closed connection (40 kB) alive until the next
    garbage collection, which a node runs rarely.
    """
    if on_refused is not None:
        on_refused(RefusedInput(peer, address, "forged-sender", f"{peer} ({peer.node_id}) claims to be {sender}"))


def _describe_error(error: BaseException) -> str:
    """Describe a stream error by its root cause, which trio wraps."""
    if isinstance(error, trio.ClosedResourceError):
        return "closed locally"
    cause = error
    while cause.__cause__ is not None:
        cause = cause.__cause__
    text = str(cause)
    if "EOF" in text or not text:
        return HUNG_UP
    return f"the connection was lost: {text}"
