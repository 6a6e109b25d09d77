"""Reads an engine's responses: whole, line by line, or as frames of container output."""

from __future__ import annotations

import json
import socket
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import contextmanager
from typing import Any

import httpcore

READ_BYTES = 64 * 1024
ANSWER_BYTES_MAX = 16 * 1024 * 1024
LINE_BYTES_MAX = 1024 * 1024
STREAM_HEAD_BYTES = 8  # the header of an output frame: stream number, three zeros, length

Json = dict[str, Any]


class EngineAway(Exception):
    """The engine is unreachable, or the connection to it was lost."""


class Output:
    """A container's output as pairs of a stream (1 for stdout, 2 for stderr) and bytes. Iterating raises EngineAway."""

    def __init__(self, answer: httpcore.Response, chunks: AsyncIterator[bytes], is_terminal: bool) -> None:
        self._answer = answer
        self._pieces = ((1, chunk) async for chunk in chunks) if is_terminal else pieces_of(chunks)

    def __aiter__(self) -> AsyncIterator[tuple[int, bytes]]:
        return self._pieces

    async def aclose(self) -> None:
        await self._pieces.aclose()
        await self._answer.aclose()


class Attachment(Output):
    """A container's output and input, on a connection that was upgraded from HTTP to raw bytes."""

    def __init__(self, answer: httpcore.Response, is_terminal: bool) -> None:
        self._stream: httpcore.AsyncNetworkStream = answer.extensions["network_stream"]
        super().__init__(answer, self._read(), is_terminal)

    async def _read(self) -> AsyncIterator[bytes]:
        with _or_away():
            while data := await self._stream.read(READ_BYTES):
                yield data

    async def write(self, data: bytes) -> None:
        with _or_away():
            await self._stream.write(data)

    def end_input(self) -> None:
        """Close the container's standard input. Its output can still be read."""
        with _or_away():
            self._stream.get_extra_info("socket").shutdown(socket.SHUT_WR)


AWAY = (httpcore.NetworkError, httpcore.TimeoutException, httpcore.ProtocolError, OSError)


def reason_of(error: Exception) -> str:
    """Return an error's message without its `[Errno N]` prefix."""
    text = str(error) or "no response"
    return text.partition("] ")[2] or text


async def chunks_of(answer: httpcore.Response) -> AsyncIterator[bytes]:
    with _or_away():
        async for chunk in answer.aiter_stream():
            yield chunk


@contextmanager
def _or_away() -> Iterator[None]:
    try:
        yield
    except AWAY as error:
        raise EngineAway(f"connection lost: {reason_of(error)}") from None


async def all_of(answer: httpcore.Response) -> bytes:
    data = b""
    async for chunk in chunks_of(answer):
        data += chunk
        if len(data) > ANSWER_BYTES_MAX:
            raise EngineAway("the response is too large")
    return data


async def lines_of(answer: httpcore.Response) -> AsyncGenerator[bytes, None]:
    rest = b""
    async for chunk in chunks_of(answer):
        *whole, rest = (rest + chunk).split(b"\n")
        for line in whole:
            yield line
        if len(rest) > LINE_BYTES_MAX:
            raise EngineAway("the response is too large")
    if rest:
        yield rest


async def pieces_of(chunks: AsyncIterator[bytes]) -> AsyncGenerator[tuple[int, bytes], None]:
    """Split multiplexed output into (stream, bytes) pairs, yielding data without waiting for the end of its frame."""
    head, stream, left = b"", 0, 0
    async for chunk in chunks:
        while chunk:
            if not left:
                missing = STREAM_HEAD_BYTES - len(head)
                head, chunk = head + chunk[:missing], chunk[missing:]
                if len(head) == STREAM_HEAD_BYTES:
                    stream, left, head = head[0], int.from_bytes(head[4:], "big"), b""
                continue
            data, chunk = chunk[:left], chunk[left:]
            left -= len(data)
            yield stream, data


def as_object(line: bytes) -> Json:
    try:
        said = json.loads(line)
    except ValueError:
        return {}
    return said if isinstance(said, dict) else {}
