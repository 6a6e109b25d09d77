"""Reads an engine's responses: whole, line by line, or as frames of container output."""

import base64
import json
import socket
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import aclosing, contextmanager
from typing import Any

import httpcore
import trio

READ_BYTES = 64 * 1024
RESPONSE_BYTES_MAX = 16 * 1024 * 1024
LINE_BYTES_MAX = 1024 * 1024
STREAM_HEAD_BYTES = 8  # the header of an output frame: stream number, three zeros, length

Json = dict[str, Any]


class EngineAway(Exception):
    """The engine is unreachable, or the connection to it was lost."""


class ContainerOutput:
    """A container's output as pairs of a stream (1 for stdout, 2 for stderr) and bytes. Iterating raises EngineAway."""

    def __init__(self, response: httpcore.Response, chunks: AsyncIterator[bytes], is_terminal: bool) -> None:
        self._response = response
        self._pieces = ((1, chunk) async for chunk in chunks) if is_terminal else demultiplex(chunks)

    def __aiter__(self) -> AsyncIterator[tuple[int, bytes]]:
        return self._pieces

    async def aclose(self) -> None:
        await self._pieces.aclose()
        await self._response.aclose()


class Attachment(ContainerOutput):
    """A container's output and input, on a connection that was upgraded from HTTP to raw bytes."""

    def __init__(self, response: httpcore.Response, is_terminal: bool) -> None:
        self._stream: httpcore.AsyncNetworkStream = response.extensions["network_stream"]
        super().__init__(response, self._read(), is_terminal)

    async def _read(self) -> AsyncIterator[bytes]:
        with _convert_errors():
            while data := await self._stream.read(READ_BYTES):
                yield data

    async def write(self, data: bytes) -> None:
        with _convert_errors():
            await self._stream.write(data)

    def end_input(self) -> None:
        """Close the container's standard input. Its output can still be read."""
        with _convert_errors():
            self._stream.get_extra_info("socket").shutdown(socket.SHUT_WR)


CONNECTION_ERRORS = (httpcore.NetworkError, httpcore.TimeoutException, httpcore.ProtocolError, OSError)


def describe_error(error: Exception) -> str:
    """Return an error's message without its `[Errno N]` prefix."""
    text = str(error) or "no response"
    return text.partition("] ")[2] or text


def read_link_target(response: httpcore.Response) -> str:
    """Return where the path of an archive request leads, or "" if it is no symbolic link."""
    stat_headers = (value for name, value in response.headers if name.lower() == b"x-docker-container-path-stat")
    path_stat = parse_json_object(base64.urlsafe_b64decode(next(stat_headers, b"")))
    return str(path_stat.get("linkTarget") or "")


async def read_chunks(response: httpcore.Response) -> AsyncGenerator[bytes]:
    with _convert_errors():
        async for chunk in response.aiter_stream():
            yield chunk


@contextmanager
def _convert_errors() -> Iterator[None]:
    try:
        yield
    except CONNECTION_ERRORS as error:
        raise EngineAway(f"connection lost: {describe_error(error)}") from None


async def read_body(response: httpcore.Response) -> bytes:
    data = b""
    async for chunk in read_chunks(response):
        data += chunk
        if len(data) > RESPONSE_BYTES_MAX:
            raise EngineAway("the response is too large")
    return data


async def read_lines(response: httpcore.Response) -> AsyncGenerator[bytes]:
    rest = b""
    async for chunk in read_chunks(response):
        *whole_lines, rest = (rest + chunk).split(b"\n")
        for line in whole_lines:
            yield line
        if len(rest) > LINE_BYTES_MAX:
            raise EngineAway("the response is too large")
    if rest:
        yield rest


async def demultiplex(chunks: AsyncIterator[bytes]) -> AsyncGenerator[tuple[int, bytes]]:
    """Split multiplexed output into (stream, bytes) pairs, yielding data without waiting for the end of its frame."""
    head = b""
    stream = 0
    remaining_bytes = 0
    async for chunk in chunks:
        while chunk:
            if not remaining_bytes:
                missing = STREAM_HEAD_BYTES - len(head)
                head += chunk[:missing]
                chunk = chunk[missing:]
                if len(head) == STREAM_HEAD_BYTES:
                    stream = head[0]
                    remaining_bytes = int.from_bytes(head[4:], "big")
                    head = b""
                continue
            data = chunk[:remaining_bytes]
            chunk = chunk[remaining_bytes:]
            remaining_bytes -= len(data)
            yield stream, data


def parse_json_object(line: bytes) -> Json:
    try:
        parsed = json.loads(line)
    except ValueError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


class Signals:
    """The `kill` and `die` events of one container. The connection buffers them, even after the engine has exited."""

    def __init__(self, response: httpcore.Response) -> None:
        self._response = response

    async def read(self, timeout_s: float) -> list[str]:
        """Return the signals up to the container's exit, or those that arrive in time. Raises EngineAway."""
        signals = []
        with trio.move_on_after(timeout_s):
            async with aclosing(read_lines(self._response)) as lines:
                async for line in lines:
                    event = parse_json_object(line)
                    if event.get("Action") == "die":
                        break
                    if signal := ((event.get("Actor") or {}).get("Attributes") or {}).get("signal"):
                        signals.append(str(signal))
        return signals

    async def aclose(self) -> None:
        await self._response.aclose()
