"""The client side of single and streaming calls; `responder` is the server side.

`Caller` and `Responder` do not read the connection themselves. Its receive loop passes them their messages, so that
they can share a connection between managers with Raft. `Caller.run` and `responder.answer_calls` are that loop for
connections that carry nothing else.

Streams use credit-based flow control: the responder may send STREAM_ITEMS_MAX items, and the caller grants more as it
consumes them. So a slow reader delays only its own stream, and neither side buffers without limit.
"""

from collections import deque
from types import TracebackType

import trio
from msgspec import Struct, field

from swarmtui.wire.answers import RECORDS_MAX, join_records
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.channels import Channel
from swarmtui.wire.codec import MalformedMessage, Message
from swarmtui.wire.connection import Connection, ConnectionEnded
from swarmtui.wire.incoming import Received
from swarmtui.wire.messages import Cancel, Ended, Failed, More, Reply, Request
from swarmtui.wire.node_calls import Records
from swarmtui.wire.rules import INTERNAL, TOO_LARGE

CALL_TIMEOUT_S = 5.0
FAILED_RULES = frozenset({INTERNAL, TOO_LARGE})
"""The refusal codes after which a call may have taken effect: the handler crashed, or its answer was too large."""
STREAM_ITEMS_MAX = 64  # sent but not yet consumed, per stream


class CallFailed(Exception):
    """A call got no answer. The subclass says whether it may have taken effect."""


class NotSent(CallFailed):
    """The call was not sent, so it had no effect."""


class Broken(CallFailed):
    """The connection ended or the timeout expired after the call was sent, so it may still take effect."""


class CallRefused(CallFailed):
    """The peer refused the call. It had no effect, unless `rule` is in FAILED_RULES."""

    def __init__(self, rule: str, reason: str) -> None:
        super().__init__(reason)
        self.rule = rule
        self.reason = reason


class CallRejected(Exception):
    """Raised by a handler to refuse a call. The caller receives it as CallRefused."""

    def __init__(self, rule: str, reason: str) -> None:
        super().__init__(reason)
        self.rule = rule
        self.reason = reason


# ---- the caller ----


class Caller:
    """Makes calls over one connection. Any number of tasks may use it concurrently."""

    def __init__(self, connection: Connection, channel: Channel = Channel.CLIENT) -> None:
        self.connection = connection
        self._channel = channel
        self._last_id = 0
        self._pending: dict[int, _PendingCall | AnswerStream] = {}

    async def call(self, call: Call, timeout_s: float = CALL_TIMEOUT_S) -> Answer:
        """Send a call and return its answer. Raises NotSent (also if no time is left), Broken, CallRefused.

        The timeout starts again with each part of a long answer.
        """
        timeout_s = max(0.0, timeout_s)
        with trio.move_on_after(timeout_s) as timeout:
            pending = _PendingCall(timeout, timeout_s)
            id = await self._send_request(call, pending)
            try:
                await pending.done.wait()
            finally:
                if self._pending.pop(id, None) is not None and not pending.done.is_set():
                    self.connection.send_soon(self._channel, Cancel(id))
        if pending.answer is not None:
            return pending.answer
        if pending.failure is not None:
            raise pending.failure
        error_class = Broken if pending.sent else NotSent
        raise error_class(f"the request timed out after {timeout_s:g} s")

    def stream(self, call: Call) -> AnswerStream:
        """Start a streaming call: `async with caller.stream(call) as answers: async for answer in answers`."""
        return AnswerStream(self, call)

    def handle(self, message: Message) -> bool:
        """Pass a received response to the call that waits for it. Return False if the message is not a response."""
        if isinstance(message, Reply):
            if (pending := self._pending.get(message.id)) is not None:
                pending.handle(message)
        elif isinstance(message, Failed):
            if (pending := self._pending.pop(message.id, None)) is not None:
                pending.fail(CallRefused(message.rule, message.reason))
        elif isinstance(message, Ended):
            if (pending := self._pending.pop(message.id, None)) is not None:
                pending.fail(None)
        else:
            return False
        return True

    def fail_pending(self, reason: str) -> None:
        """Fail all pending calls with Broken, because the connection has ended."""
        pending = list(self._pending.values())
        self._pending = {}
        for call in pending:
            call.fail(Broken(reason))

    async def run(self) -> None:
        """Receive responses until the connection ends. Use this only if the connection carries nothing else."""
        try:
            await self.connection.receive_loop(self._handle_all)
        finally:
            self.fail_pending(self.connection.ended or "closed locally")

    def _handle_all(self, messages: Received) -> None:
        for _, message in messages:
            self.handle(message)

    async def _send_request(self, call: Call, pending: _PendingCall | AnswerStream) -> int:
        """Send a request, register `pending` for its responses, and return its ID."""
        self._last_id += 1
        id = self._last_id
        request = Request(id, call)
        await trio.lowlevel.checkpoint_if_cancelled()
        try:
            if not self.connection.send_and_flush(self._channel, request):
                await self.connection.send(self._channel, request)
        except ConnectionEnded as error:
            raise NotSent(str(error)) from None
        except MalformedMessage as error:
            raise CallRefused("invalid", str(error)) from None
        self._pending[id] = pending
        pending.sent = True
        return id

    def _grant_credit(self, id: int, count: int) -> None:
        self.connection.send_soon(self._channel, More(id, count))

    def _cancel(self, id: int) -> None:
        if self._pending.pop(id, None) is not None:
            self.connection.send_soon(self._channel, Cancel(id))


class _PendingCall(Struct, eq=False):
    """A call that waits for its single answer, which may arrive in parts."""

    timeout: trio.CancelScope
    timeout_s: float
    done: trio.Event = field(default_factory=trio.Event)
    sent: bool = False
    answer: Answer | None = None
    failure: CallFailed | None = None
    parts: list[Records] = field(default_factory=list)
    count: int = 0  # records in `parts`

    def handle(self, reply: Reply) -> None:
        """Take the answer or one of its parts. Each part restarts the timeout."""
        if not reply.more and not self.parts:
            self.answer = reply.answer
            self.done.set()
        elif not isinstance(reply.answer, Records) or self.count > RECORDS_MAX:
            self.fail(Broken("multipart response is too long or of the wrong type"))
        else:
            self.parts.append(reply.answer)
            self.count += len(reply.answer.records)
            self.timeout.deadline = trio.current_time() + self.timeout_s
            if not reply.more:
                self.answer = join_records(self.parts)
                self.done.set()

    def fail(self, failure: CallFailed | None) -> None:
        """End the call with an error. None means that the peer ended a stream instead of responding."""
        self.failure = failure or CallRefused("protocol", "expected a response, got the end of a stream")
        self.done.set()


class AnswerStream:
    """The answers to a streaming call, which is sent on first iteration. Raises NotSent, Broken, CallRefused."""

    def __init__(self, caller: Caller, call: Call) -> None:
        self.sent = False
        self._caller = caller
        self._call = call
        self._id = 0
        self._items: deque[Answer] = deque()
        self._consumed = 0
        self._ended = False
        self._failure: CallFailed | None = None
        self._arrived = trio.lowlevel.ParkingLot()

    async def __aenter__(self) -> AnswerStream:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        """Cancel the call and discard its unread answers."""
        self._ended = True
        self._items.clear()
        if self._id:
            self._caller._cancel(self._id)
        self._arrived.unpark_all()

    def __aiter__(self) -> AnswerStream:
        return self

    async def __anext__(self) -> Answer:
        if not self._id and not self._ended:
            self._id = await self._caller._send_request(self._call, self)
        await trio.lowlevel.checkpoint_if_cancelled()
        while not self._items:
            if self._failure is not None:
                raise self._failure
            if self._ended:
                raise StopAsyncIteration
            await self._arrived.park()
        self._consumed += 1
        if self._consumed >= STREAM_ITEMS_MAX // 2 and not self._ended:
            self._caller._grant_credit(self._id, self._consumed)
            self._consumed = 0
        return self._items.popleft()

    def handle(self, reply: Reply) -> None:
        if not self._ended:
            self._items.append(reply.answer)
            self._arrived.unpark_all()
        if len(self._items) > STREAM_ITEMS_MAX:
            self.close()
            self._failure = Broken("the peer exceeded the stream's buffer")

    def fail(self, failure: CallFailed | None) -> None:
        """End the stream after its buffered items: with this error, or normally if it is None."""
        self._ended = True
        self._failure = failure
        self._arrived.unpark_all()
