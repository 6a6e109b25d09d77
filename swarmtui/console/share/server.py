"""Serves the viewer's page and its stream of frames over HTTP, one request per connection."""

import base64
import hashlib
import re
import secrets
from http import HTTPStatus
from importlib.resources import files

import h11
import trio

from swarmtui.console.share.frames import WAITING, ScreenFrame, change_event
from swarmtui.util.notifier import Notifier

VIEWERS_MAX = 100
CONNECTIONS_MAX = 200  # viewers plus pending requests; macOS allows a process 256 open files by default
REQUEST_TIMEOUT_S = 5.0
SEND_TIMEOUT_S = 30.0
KEEPALIVE_S = 10.0  # an idle stream sends an empty change, so that both ends notice a broken connection
SEND_BUFFER_BYTES = 32 * 1024  # small, so that a slow viewer skips frames instead of queueing them
SECRET_BYTES = 10  # short (16 characters), because people type the URL from a projector

REFUSALS = {
    HTTPStatus.NOT_FOUND: (
        "This address has a typo, or is from an earlier session. Compare it with the bottom row of the presenter's "
        "screen.\nAfter the last / come 16 characters: the small letters a to z and the digits 2 to 7, never 0 or 1."
    ),
    HTTPStatus.MISDIRECTED_REQUEST: "Use the host name or address that the bottom row of the presenter's screen shows.",
    HTTPStatus.SERVICE_UNAVAILABLE: f"This screen already has {VIEWERS_MAX} viewers. Try again later.",
}

PAGE = files(__package__).joinpath("page.html").read_bytes()


def _inline_source(tag: str) -> str:
    """Return the Content-Security-Policy source that allows only the page's own script or style."""
    content = PAGE.partition(f"<{tag}>".encode())[2].partition(f"</{tag}>".encode())[0]
    return f"{tag}-src 'sha256-{base64.b64encode(hashlib.sha256(content).digest()).decode()}'"


HEADERS = (
    ("Connection", "close"),
    ("Cache-Control", "no-store"),
    ("Referrer-Policy", "no-referrer"),
    ("X-Content-Type-Options", "nosniff"),
    (
        "Content-Security-Policy",
        f"default-src 'none'; connect-src 'self'; {_inline_source('script')}; {_inline_source('style')}",
    ),
)


class ShareServer:
    """Sends the newest frame to each viewer at its own pace. `host` is the name or address in the printed URL."""

    def __init__(self, host: str) -> None:
        self.path = "/" + base64.b32encode(secrets.token_bytes(SECRET_BYTES)).decode().lower()
        self.viewers = 0
        self._host = host
        self._connections = 0
        self._frame = WAITING
        self._changed = Notifier()

    def publish(self, frame: ScreenFrame) -> None:
        if frame != self._frame:
            self._frame = frame
            self._changed.notify()

    async def serve_connection(self, stream: trio.SocketStream) -> None:
        """Handle one connection for `trio.serve_listeners`, which closes it afterwards."""
        if self._connections >= CONNECTIONS_MAX:
            return
        self._connections += 1
        try:
            await self._handle_request(_ViewerConnection(stream))
        except* trio.BrokenResourceError, trio.TooSlowError, h11.RemoteProtocolError, OSError:
            pass  # the viewer left, stalled or does not speak HTTP
        finally:
            self._connections -= 1

    async def _handle_request(self, connection: _ViewerConnection) -> None:
        request = await connection.receive_request()
        if request is None:
            return
        path = request.target.partition(b"?")[0].removesuffix(b"/")
        if not self._is_our_host(request, connection.stream):
            await connection.refuse(request, HTTPStatus.MISDIRECTED_REQUEST)
        elif not secrets.compare_digest(path.removesuffix(b"/events"), self.path.encode()):
            await connection.refuse(request, HTTPStatus.NOT_FOUND)
        elif request.method != b"GET":
            await connection.refuse(request, HTTPStatus.METHOD_NOT_ALLOWED)
        elif not path.endswith(b"/events"):
            await connection.send(_response(HTTPStatus.OK, "text/html"), h11.Data(PAGE), h11.EndOfMessage())
        elif self.viewers >= VIEWERS_MAX:
            await connection.refuse(request, HTTPStatus.SERVICE_UNAVAILABLE)
        else:
            await self._serve_viewer(connection)

    def _is_our_host(self, request: h11.Request, stream: trio.SocketStream) -> bool:
        """Check the Host header to prevent DNS rebinding. Ignore its port, because a tunnel may change it."""
        header = dict(request.headers).get(b"host", b"").decode("latin-1").lower()
        return re.sub(r":[0-9]+$", "", header).strip("[]") in (self._host, "localhost", stream.socket.getsockname()[0])

    async def _serve_viewer(self, connection: _ViewerConnection) -> None:
        connection.stream.setsockopt(trio.socket.SOL_SOCKET, trio.socket.SO_SNDBUF, SEND_BUFFER_BYTES)
        self.viewers += 1
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._send_frames, connection)
                await connection.stream.receive_some(1)  # a browser sends nothing more until it disconnects
                nursery.cancel_scope.cancel()
        finally:
            self.viewers -= 1

    async def _send_frames(self, connection: _ViewerConnection) -> None:
        await connection.send(_response(HTTPStatus.OK, "text/event-stream"))
        sent = ScreenFrame()
        while True:
            frame = self._frame
            changed = self._changed.upcoming
            await connection.send(h11.Data(change_event(sent, frame)))
            sent = frame
            with trio.move_on_after(KEEPALIVE_S):
                await changed.wait()


class _ViewerConnection:
    """An HTTP connection whose operations raise `trio.TooSlowError` if the peer stalls."""

    def __init__(self, stream: trio.SocketStream) -> None:
        self.stream = stream
        self._http = h11.Connection(h11.SERVER)

    async def receive_request(self) -> h11.Request | None:
        """Return the request without its body, or None if the peer disconnects first."""
        with trio.fail_after(REQUEST_TIMEOUT_S):
            while (event := self._http.next_event()) is h11.NEED_DATA:
                self._http.receive_data(await self.stream.receive_some())
        return event if isinstance(event, h11.Request) else None

    async def send(self, *events: h11.Event) -> None:
        with trio.fail_after(SEND_TIMEOUT_S):
            await self.stream.send_all(b"".join(self._http.send(event) or b"" for event in events))

    async def refuse(self, request: h11.Request, status: HTTPStatus) -> None:
        body = b"" if request.method == b"HEAD" else f"{REFUSALS.get(status, status.phrase)}\n".encode()
        await self.send(_response(status, "text/plain"), h11.Data(body), h11.EndOfMessage())


def _response(status: HTTPStatus, content_type: str) -> h11.Response:
    headers = [("Content-Type", f"{content_type}; charset=utf-8"), ("Allow", "GET"), *HEADERS]
    return h11.Response(status_code=status, reason=status.phrase, headers=headers)
