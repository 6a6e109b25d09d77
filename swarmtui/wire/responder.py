"""The server side of calls. Each call is checked against `ALLOWED` and then runs in its own task."""

import logging
import math
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping
from typing import Any

import attrs
import trio

from swarmtui.wire.admission import RefusedInput
from swarmtui.wire.answers import SPLITTABLE, split, split_in_half
from swarmtui.wire.calls import ALLOWED, Answer, Call, PeerRole
from swarmtui.wire.certificates import Identity
from swarmtui.wire.channels import Channel
from swarmtui.wire.codec import MalformedMessage, Message
from swarmtui.wire.connection import Connection, ConnectionEnded, MessageTooLong
from swarmtui.wire.incoming import Received
from swarmtui.wire.messages import Cancel, Ended, Failed, More, Reply, Request
from swarmtui.wire.node_calls import StreamState
from swarmtui.wire.rights import redact, refusal_reason
from swarmtui.wire.rpc import STREAM_ITEMS_MAX, CallRejected
from swarmtui.wire.rules import INTERNAL, TOO_LARGE
from swarmtui.wire.task_calls import TaskOutput

REQUESTS_MAX = 2048  # in progress on one connection
# Disconnect a client that stops reading a response for this long, because the response keeps old records in memory.
UNREAD_LIMIT_S = 60.0

log = logging.getLogger("swarmtui.wire")

Answering = Coroutine[Any, Any, Answer] | AsyncIterator[Answer]
"""A coroutine for a single response, or an async iterator for a stream."""

Answerer = Callable[[Call, Identity], Answering]
"""Handles one call of an authenticated caller.

It may raise CallRejected. Any other exception is a bug: it is logged, and only this call fails.
"""


@attrs.define(eq=False)
class _RunningCall:
    """A call in progress. `credit` is the number of items that a stream may still send."""

    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)
    credit: int = STREAM_ITEMS_MAX
    _credit_added: trio.Event | None = None

    def add_credit(self, count: int) -> None:
        self.credit = min(self.credit + max(0, count), STREAM_ITEMS_MAX)
        if self._credit_added is not None:
            self._credit_added.set()

    async def use_credit(self) -> None:
        """Wait until the caller has room for one more item, and use up that room."""
        while self.credit <= 0:
            self._credit_added = trio.Event()
            await self._credit_added.wait()
        self.credit -= 1


class Responder:
    """Handles the calls that arrive on one connection, each in a task of `nursery`."""

    def __init__(
        self,
        connection: Connection,
        answer: Answerer,
        nursery: trio.Nursery,
        *,
        allowed: Mapping[PeerRole, tuple[type, ...]] = ALLOWED,
        on_refused: Callable[[RefusedInput], None] | None = None,
    ) -> None:
        self._connection = connection
        self._answer = answer
        self._nursery = nursery
        self._role = connection.identity.role
        self._unread_limit_s = math.inf if connection.identity.is_node else UNREAD_LIMIT_S  # never drop a node
        self._allowed = frozenset(allowed[self._role])
        self._on_refused = on_refused
        self._running_calls: dict[int, _RunningCall] = {}
        connection.calls_in_progress = self._running_calls

    def handle(self, message: Message, channel: Channel = Channel.CLIENT) -> bool:
        """Handle a received message. Return whether it was a request or belonged to one."""
        if isinstance(message, Request):
            self._start(message, channel)
        elif isinstance(message, Cancel):
            if (running := self._running_calls.get(message.id)) is not None:
                running.scope.cancel()
        elif isinstance(message, More):
            if (running := self._running_calls.get(message.id)) is not None:
                running.add_credit(message.count)
        else:
            return False
        return True

    def _start(self, request: Request, channel: Channel) -> None:
        """Start a task for the request, or refuse it."""
        peer = self._connection.identity
        call = request.call
        if type(call) in self._allowed:
            reason = refusal_reason(peer.role, call)
        else:
            reason = f"a certificate of role {peer.role} may not make the call {type(call).__name__}"
        if reason:
            if self._on_refused is not None:
                self._on_refused(RefusedInput(peer, self._connection.address, "call", reason))
            self._fail(request.id, channel, "forbidden", reason)
        elif request.id in self._running_calls:
            self._fail(request.id, channel, "protocol", f"call {request.id} is already in progress")
        elif len(self._running_calls) >= REQUESTS_MAX:
            reason = f"{REQUESTS_MAX} calls are already in progress on this connection"
            self._fail(request.id, channel, "overload", reason)
        else:
            running = self._running_calls[request.id] = _RunningCall()
            self._nursery.start_soon(self._run, request, channel, running)

    async def _run(self, request: Request, channel: Channel, running: _RunningCall) -> None:
        """Handle one call and send its response, or the reason why there is none."""
        name = type(request.call).__name__
        try:
            with running.scope:
                answering = self._answer(request.call, self._connection.identity)
                if isinstance(answering, Coroutine):
                    await self._send(request.id, await answering, channel)
                else:
                    await self._stream(request, answering, channel, running)
        except CallRejected as error:
            self._fail(request.id, channel, error.rule, error.reason)
        except MalformedMessage as error:
            self._fail(request.id, channel, TOO_LARGE, str(error))
        except ConnectionEnded:
            pass  # the caller is gone
        except Exception as error:
            log.error("answering %s", name, exc_info=error)
            self._fail(request.id, channel, INTERNAL, f"{name} failed: {type(error).__name__}: {error}")
        finally:
            del self._running_calls[request.id]

    async def _send(self, id: int, answer: Answer, channel: Channel, stream: _RunningCall | None = None) -> None:
        """Send a response, in parts if it is a long list of records.

        Each part is encoded only when the one before it is queued and other tasks have run, so a long list neither
        blocks the event loop nor sits in memory as one frame.
        """
        if not isinstance(answer, SPLITTABLE):
            await self._send_part(id, answer, channel, stream, more=False)
            return
        for part, more in split(answer):
            await self._send_part(id, part, channel, stream, more=more)
            if more:
                await trio.lowlevel.checkpoint()

    async def _send_part(
        self, id: int, answer: Answer, channel: Channel, stream: _RunningCall | None, *, more: bool
    ) -> None:
        """Send one part of a response, halving it until each piece fits in a frame.

        `stream` is the running call if it is a streaming one, and `more` says whether further parts of this response
        follow.
        """
        unsent = [answer]
        while unsent:
            part = unsent.pop()
            reply = Reply(id, redact(self._role, part), more=more or stream is not None or bool(unsent))
            if stream is not None:
                await stream.use_credit()
            try:
                if not reply.more and self._connection.send_and_flush(channel, reply):
                    return
                with trio.move_on_after(self._unread_limit_s if stream is None else math.inf) as limit:
                    await self._connection.send(channel, reply)
                if limit.cancelled_caught:
                    reason = f"a response was not read for {self._unread_limit_s:g} s"
                    await self._connection.aclose(reason)
                    raise ConnectionEnded(reason)
            except MessageTooLong:
                if not isinstance(part, SPLITTABLE) or len(part.records) < 2:
                    raise
                unsent += reversed(split_in_half(part))

    async def _stream(
        self, request: Request, answers: AsyncIterator[Answer], channel: Channel, running: _RunningCall
    ) -> None:
        """Send the items of a stream and then its end. Bulk data uses the channel with the lowest priority."""
        if isinstance(request.call, TaskOutput | StreamState) and channel is Channel.CLIENT:
            channel = Channel.OUTPUT
        try:
            async for answer in answers:
                await self._send(request.id, answer, channel, running)
            await self._connection.send(channel, Ended(request.id))
        finally:
            close = getattr(answers, "aclose", None)
            if close is not None:
                await close()

    def _fail(self, id: int, channel: Channel, rule: str, reason: str) -> None:
        self._connection.send_soon(channel, Failed(id, rule, reason))


async def answer_calls(
    connection: Connection,
    answer: Answerer,
    *,
    allowed: Mapping[PeerRole, tuple[type, ...]] = ALLOWED,
    on_refused: Callable[[RefusedInput], None] | None = None,
) -> None:
    """Handle the calls of a connection that carries nothing else, until it ends."""
    async with trio.open_nursery() as nursery:
        responder = Responder(connection, answer, nursery, allowed=allowed, on_refused=on_refused)

        def handle_all(messages: Received) -> None:
            for channel, message in messages:
                responder.handle(message, channel)

        await connection.receive_loop(handle_all)
        nursery.cancel_scope.cancel()
