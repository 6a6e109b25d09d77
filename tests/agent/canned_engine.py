"""An HTTP server with canned responses that stands in for a container engine."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import attrs
import h11
import trio


@attrs.frozen
class Response:
    """A response whose `pieces` are sent as separate chunks. With `hangs_up`, the connection closes before its end.

    With `stalls`, the server sets that event after the pieces, and sends nothing more until the client disconnects.
    """

    status: int = 200
    pieces: tuple[bytes, ...] = ()
    hangs_up: bool = False
    stalls: trio.Event | None = None


def json_response(value: object, status: int = 200) -> Response:
    return Response(status, (json.dumps(value).encode(),))


class CannedEngine:
    """Serves `responses`, keyed by method and path without version or query. Anything else gets a 404."""

    def __init__(self, responses: dict[str, Response]) -> None:
        self.responses = responses
        self.requests: list[str] = []
        self.targets: list[str] = []  # with their version
        self.headers: list[dict[str, str]] = []
        self.abandoned = trio.Event()  # set when a client disconnects from a stalled response

    async def serve(self, stream: trio.SocketStream) -> None:
        connection = h11.Connection(h11.SERVER)
        request = ""
        async with stream:
            while True:
                event = connection.next_event()
                if event is h11.NEED_DATA:
                    connection.receive_data(await stream.receive_some(65536))
                elif isinstance(event, h11.Request):
                    request = f"{event.method.decode()} {event.target.decode().removeprefix('/v1.41')}"
                    self.targets.append(event.target.decode())
                    self.headers.append({name.decode(): value.decode() for name, value in event.headers})
                elif isinstance(event, h11.EndOfMessage):
                    self.requests.append(request)
                    await self._respond(stream, connection, self.responses.get(request.partition("?")[0]))
                    return
                elif isinstance(event, h11.ConnectionClosed):
                    return

    async def _respond(self, stream: trio.SocketStream, connection: h11.Connection, response: Response | None) -> None:
        response = response or json_response({"message": "page not found"}, 404)
        head = h11.Response(
            status_code=response.status, headers=[("Transfer-Encoding", "chunked"), ("Connection", "close")]
        )
        await stream.send_all(connection.send(head) or b"")
        for piece in response.pieces:
            await stream.send_all(connection.send(h11.Data(data=piece)) or b"")
        if response.stalls is not None:
            response.stalls.set()
            with suppress(trio.BrokenResourceError):
                assert await stream.receive_some() == b"", "a request was sent in the middle of a response"
            self.abandoned.set()
        elif not response.hangs_up:
            await stream.send_all(connection.send(h11.EndOfMessage()) or b"")


@asynccontextmanager
async def canned_engine(directory: Path, **responses: Response) -> AsyncIterator[tuple[CannedEngine, str]]:
    """Yield a running server and its address."""
    fake = CannedEngine(dict(responses))
    with trio.socket.socket(trio.socket.AF_UNIX) as listener:
        await listener.bind(str(directory / "d.sock"))
        listener.listen()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(partial(trio.serve_listeners, fake.serve, [trio.SocketListener(listener)]))
            yield fake, f"unix://{directory / 'd.sock'}"
            nursery.cancel_scope.cancel()
