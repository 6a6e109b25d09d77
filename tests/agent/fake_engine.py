"""An HTTP server with canned responses that stands in for a container engine."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import attrs
import h11
import trio


@attrs.frozen
class Answer:
    """A response whose `pieces` are sent as separate chunks. With `hangs_up`, the connection closes before its end."""

    status: int = 200
    pieces: tuple[bytes, ...] = ()
    hangs_up: bool = False


def said(value: object, status: int = 200) -> Answer:
    return Answer(status, (json.dumps(value).encode(),))


class FakeEngine:
    """Serves `answers`, keyed by method and path without version or query. Anything else gets a 404."""

    def __init__(self, answers: dict[str, Answer]) -> None:
        self.answers = answers
        self.asked: list[str] = []
        self.heads: list[dict[str, str]] = []

    async def serve(self, stream: trio.SocketStream) -> None:
        speaks = h11.Connection(h11.SERVER)
        asked = ""
        async with stream:
            while True:
                event = speaks.next_event()
                if event is h11.NEED_DATA:
                    speaks.receive_data(await stream.receive_some(65536))
                elif isinstance(event, h11.Request):
                    asked = f"{event.method.decode()} {event.target.decode().removeprefix('/v1.41')}"
                    self.heads.append({name.decode(): value.decode() for name, value in event.headers})
                elif isinstance(event, h11.EndOfMessage):
                    self.asked.append(asked)
                    await self._answer(stream, speaks, self.answers.get(asked.partition("?")[0]))
                    return
                elif isinstance(event, h11.ConnectionClosed):
                    return

    async def _answer(self, stream: trio.SocketStream, speaks: h11.Connection, answer: Answer | None) -> None:
        answer = answer or said({"message": "page not found"}, 404)
        head = h11.Response(
            status_code=answer.status, headers=[("Transfer-Encoding", "chunked"), ("Connection", "close")]
        )
        await stream.send_all(speaks.send(head) or b"")
        for piece in answer.pieces:
            await stream.send_all(speaks.send(h11.Data(data=piece)) or b"")
        if not answer.hangs_up:
            await stream.send_all(speaks.send(h11.EndOfMessage()) or b"")


@asynccontextmanager
async def fake_engine(directory: Path, **answers: Answer) -> AsyncIterator[tuple[FakeEngine, str]]:
    """Yield a running server and its address."""
    fake = FakeEngine(dict(answers))
    with trio.socket.socket(trio.socket.AF_UNIX) as place:
        await place.bind(str(directory / "d.sock"))
        place.listen()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(partial(trio.serve_listeners, fake.serve, [trio.SocketListener(place)]))
            yield fake, f"unix://{directory / 'd.sock'}"
            nursery.cancel_scope.cancel()
