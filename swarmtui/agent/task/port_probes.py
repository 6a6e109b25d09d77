"""The `http` and `tcp` health checks, for processes and containers. Each returns "" on success, or else the reason."""

from collections.abc import Awaitable, Callable
from urllib.parse import urlsplit

import trio

from swarmtui.objects.specs import PORT_MAX
from swarmtui.parsing.tables import as_integer
from swarmtui.util import loopback

STATUS_LINE_BYTES_MAX = 8 * 1024

Connect = Callable[[int], Awaitable[tuple[trio.SocketStream, int]]]
"""A function that connects to the task, given the port that its check names (0 means its first port).

It returns the connection and the host port that it used, or raises NotConnected.
"""


class NotConnected(Exception):
    """The task did not accept a connection. The message is the result of the check."""


class NothingListens(NotConnected):
    def __init__(self, port: int) -> None:
        super().__init__(f"nothing listens on port {port}")


async def check_tcp(connect: Connect, check_port: str, open_for_s: float) -> str:
    """Connect to the port. Unless `open_for_s` is 0, the connection must also stay open that long, or bring data.

    A container engine accepts connections on a published port even if nothing listens in the container, and then closes
    them.
    """
    try:
        stream, port = await connect(_port_number(check_port))
    except NotConnected as error:
        return str(error)
    async with stream:
        if open_for_s and not await loopback.stays_open(stream, open_for_s):
            return str(NothingListens(port))
    return ""


async def check_http(connect: Connect, address: str) -> str:
    """Send a GET request to `address`, a path or a URL. Any status below 400 passes."""
    is_path = address.startswith("/")
    parts = urlsplit(f"http://{loopback.IPV4}{address}" if is_path else address)
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    host = f"[{loopback.IPV6}]" if parts.hostname == loopback.IPV6 else parts.hostname
    try:
        # Take what follows the colon, after skipping any `user@` and `[IPv6 address]`.
        port_text = parts.netloc.rpartition("@")[2].rpartition("]")[2].partition(":")[2]
        check_port = 0 if is_path else _port_number(port_text or "80")
        stream, port = await connect(check_port)
    except NotConnected as error:
        return str(error)
    headers = f"Host: {host}:{port}\r\nUser-Agent: swarmtui\r\nAccept: */*\r\nConnection: close\r\n"
    request = f"GET {path} HTTP/1.1\r\n{headers}\r\n"
    async with stream:
        try:
            await stream.send_all(request.encode())
            status = await _read_http_status(stream)
        except trio.BrokenResourceError, OSError:
            status = 0
    if not status:
        return f"port {port} does not speak HTTP"
    return "" if status < 400 else f"{path} returned {status}"


def _port_number(text: str) -> int:
    """Parse a port number, which a template may have expanded to any text. Raises NotConnected."""
    try:
        return as_integer(text, 0, PORT_MAX)
    except ValueError as error:
        raise NotConnected(f"invalid port in the health check: {error}") from None


async def _read_http_status(stream: trio.SocketStream) -> int:
    """Return the response's status code, skipping 1xx responses, or 0 if the response is not HTTP."""
    data = b""
    while True:
        while b"\n" not in data and len(data) < STATUS_LINE_BYTES_MAX:
            chunk = await stream.receive_some(STATUS_LINE_BYTES_MAX)
            if not chunk:
                return 0
            data += chunk
        words = data.partition(b"\n")[0].split()
        if len(words) < 2 or not words[0].startswith(b"HTTP/") or not words[1].isdigit():
            return 0
        if not 100 <= int(words[1]) < 200:
            return int(words[1])
        while b"\r\n\r\n" not in data and len(data) < STATUS_LINE_BYTES_MAX:
            chunk = await stream.receive_some(STATUS_LINE_BYTES_MAX)
            if not chunk:
                return 0
            data += chunk
        data = data.partition(b"\r\n\r\n")[2]
