"""Serves HTTP/1.1 on one connection, with limits on the size and duration of a request."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from http import HTTPStatus
from typing import NoReturn
from urllib.parse import parse_qsl, unquote

import attrs
import h11
import msgspec
import trio

from swarmtui.docker_swarm.api_messages import (
    API_VERSION,
    ApiError,
    Forward,
    HttpRequest,
    Response,
    StreamedResponse,
)
from swarmtui.util.exception_groups import primary_error
from swarmtui.version import __version__

HEAD_BYTES_MAX = 64 * 1024
BODY_BYTES_MAX = 2 * 1024 * 1024  # the largest config fits, in base64
REQUEST_TIMEOUT_S = 3.0  # from a request's first byte to its last
IDLE_TIMEOUT_S = 300.0
LINGER_S = 1.0  # how long input is still read after a request was rejected

HEADERS = (("Ostype", "linux"), ("Server", f"swarmtui/{__version__}"))

Answer = Callable[[HttpRequest], Awaitable[Response | StreamedResponse | Forward]]
Explain = Callable[[BaseException], ApiError]


class _Disconnected(Exception):
    """The client has closed the connection, or it has been idle for too long."""


class ApiConnection:
    """An HTTP connection. `answer` handles each request, and `explain` converts its exceptions to API errors.

    `api_version` is the highest version that is offered to clients. The body of a request that `is_upload` is not
    read, so its answer must be a `Forward`.
    """

    def __init__(
        self,
        stream: trio.SocketStream,
        answer: Answer,
        explain: Explain,
        api_version: str = API_VERSION,
        is_upload: Callable[[HttpRequest], bool] = lambda request: False,
    ) -> None:
        self._stream = stream
        self._answer = answer
        self._explain = explain
        self._api_version = api_version
        self._http = h11.Connection(h11.SERVER, HEAD_BYTES_MAX)
        self._is_upload = is_upload
        self._is_head_request = False  # the current request's method is HEAD, so its response has no body
        self._head: h11.Request  # the request line and the headers of the current request

    async def serve(self) -> None:
        with suppress(_Disconnected, trio.BrokenResourceError):
            while True:
                try:
                    request = await self._receive_request()
                except ApiError as error:
                    await self._reject_request(error)
                    return
                await self._handle_request(request)
                if self._http.our_state is not h11.DONE or self._http.their_state is not h11.DONE:
                    return
                self._http.start_next_cycle()

    async def _receive_request(self) -> HttpRequest:
        self._is_head_request = False
        if not self._http.trailing_data[0]:  # no bytes of the next request have arrived yet
            with trio.move_on_after(IDLE_TIMEOUT_S) as idle:
                self._http.receive_data(await self._stream.receive_some())
            if idle.cancelled_caught:
                raise _Disconnected
        with trio.move_on_after(REQUEST_TIMEOUT_S):
            head = await self._next_event()
            if not isinstance(head, h11.Request):
                raise _Disconnected
            self._head = head
            self._is_head_request = head.method == b"HEAD"
            path, _, query = head.target.decode().partition("?")
            request = HttpRequest(
                head.method.decode(), unquote(path), dict(parse_qsl(query)), target=head.target.decode()
            )
            if self._is_upload(request):
                return request
            return attrs.evolve(request, body=await self._receive_body(head))
        raise ApiError(f"the request was not complete after {REQUEST_TIMEOUT_S:g}s", HTTPStatus.REQUEST_TIMEOUT)

    async def _receive_body(self, head: h11.Request) -> bytes:
        _check_size(int(dict(head.headers).get(b"content-length", 0)))
        if self._http.they_are_waiting_for_100_continue:
            await self._send(h11.InformationalResponse(status_code=HTTPStatus.CONTINUE, headers=[]))
        body = bytearray()
        while isinstance(event := await self._next_event(), h11.Data):
            body += event.data
            _check_size(len(body))
        return bytes(body)

    async def _next_event(self) -> object:
        try:
            while (event := self._http.next_event()) is h11.NEED_DATA:
                self._http.receive_data(await self._stream.receive_some())
        except h11.RemoteProtocolError as error:
            raise ApiError(f"malformed HTTP request: {error}", error.error_status_hint) from None
        return event

    async def _reject_request(self, error: ApiError) -> None:
        """Send the error, then discard input briefly. Otherwise a client that is still sending gets a broken pipe."""
        with trio.move_on_after(LINGER_S):
            await self._send_error(error, ("Connection", "close"))
            while await self._stream.receive_some():
                pass

    async def _handle_request(self, request: HttpRequest) -> None:
        try:
            response = await self._answer(request)
            if isinstance(response, Forward):
                await self._forward(response)
            if isinstance(response, StreamedResponse):
                await self._send_stream(response)
            else:
                await self._send_response(response)
        except Exception as group:
            if isinstance(cause := primary_error(group), _Disconnected):
                raise cause from None
            error = self._explain(cause)
            if self._http.their_state is h11.SEND_BODY:
                await self._reject_request(error)
            elif self._http.our_state is h11.SEND_RESPONSE:  # an error can be sent only before the response has begun
                await self._send_error(error)

    async def _forward(self, forward: Forward) -> NoReturn:
        """Pass the request on, and then copy bytes both ways until the other server closes the connection."""
        # The body of an upload has not been read. It is copied as it arrives, along with everything else.
        body = None if self._http.their_state is h11.SEND_BODY else forward.body
        initial_data = _forwarded_request(self._head, forward.target, body) + self._http.trailing_data[0]
        async with forward.stream, trio.open_nursery() as nursery:
            nursery.start_soon(_copy, self._stream, forward.stream, initial_data)
            await _copy(forward.stream, self._stream)
            nursery.cancel_scope.cancel()
        raise _Disconnected

    async def _send_error(self, error: ApiError, *headers: tuple[str, str]) -> None:
        await self._send_response(Response({"message": str(error)}, error.status), *headers)

    async def _send_response(self, response: Response, *headers: tuple[str, str]) -> None:
        body = response.body
        content_type = "text/plain"
        if not isinstance(body, bytes):
            body = msgspec.json.encode(body) + b"\n"
            content_type = "application/json"
        head = self._response_head(response.status, content_type, ("Content-Length", str(len(body))), *headers)
        if self._is_head_request:
            body = b""
        await self._send(head, h11.Data(body), h11.EndOfMessage())

    async def _send_stream(self, response: StreamedResponse) -> None:
        async def send(data: bytes) -> None:
            if self._http.our_state is h11.SEND_RESPONSE:
                await self._send(self._response_head(HTTPStatus.OK, response.content_type, ("Connection", "close")))
            if data:
                await self._send(h11.Data(data))

        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._raise_on_disconnect)
            await response.write(send)
            nursery.cancel_scope.cancel()
        await self._send(h11.EndOfMessage())

    async def _raise_on_disconnect(self) -> None:
        with suppress(trio.BrokenResourceError):
            while await self._stream.receive_some():
                pass
        raise _Disconnected

    async def _send(self, *events: h11.Event) -> None:
        try:
            await self._stream.send_all(b"".join(self._http.send(event) or b"" for event in events))
        except trio.BrokenResourceError:
            raise _Disconnected from None

    def _response_head(self, status: int, content_type: str, *headers: tuple[str, str]) -> h11.Response:
        fields = [("Api-Version", self._api_version), *HEADERS, ("Content-Type", content_type), *headers]
        return h11.Response(status_code=status, reason=HTTPStatus(status).phrase, headers=fields)


def _forwarded_request(head: h11.Request, target: str, body: bytes | None) -> bytes:
    """Return a request for another server. `body` is None if it is still to come, in the client's own framing.

    The server is told to close the connection afterwards, because the client's next request may not be for it.
    """
    replaced = (b"connection",) if body is None else (b"connection", b"content-length", b"transfer-encoding", b"expect")
    headers = [(name, value) for name, value in head.headers if name not in replaced]
    headers.append((b"connection", b"Upgrade, close" if b"upgrade" in dict(headers) else b"close"))
    if body is not None:
        headers.append((b"content-length", b"%d" % len(body)))
    lines = [b"%s %s HTTP/1.1" % (head.method, target.encode()), *map(b": ".join, headers)]
    return b"\r\n".join((*lines, b"", body or b""))


async def _copy(source: trio.SocketStream, sink: trio.SocketStream, initial_data: bytes = b"") -> None:
    with suppress(trio.BrokenResourceError):
        await sink.send_all(initial_data)
        async for data in source:
            await sink.send_all(data)
        await sink.send_eof()


def _check_size(size: int) -> None:
    if size > BODY_BYTES_MAX:
        raise ApiError(f"a request can be at most {BODY_BYTES_MAX} bytes", HTTPStatus.REQUEST_ENTITY_TOO_LARGE)
