"""Serves a fake engine from a trio task instead of a docker process and a thread, so that time can be virtual."""

import socket
from collections.abc import Callable, Sequence
from contextlib import suppress

import msgspec
import pytest
import trio

from swarmtui.docker_swarm import transport
from tests.docker_swarm.fake_engine import FakeSwarmEngine, Request

POLL_INTERVAL_S = 0.05  # between checks for a fault, and for more data of a stream
END_OF_HEADERS = b"\r\n\r\n"


def connect_virtually(
    engines: Sequence[FakeSwarmEngine], nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch, connect_s: float = 0.0
) -> None:
    """Make connections to these engines need no process, and take `connect_s` of trio's time."""

    def start_process(arguments, environment, stdin, may_prompt):
        (engine,) = (engine for engine in engines if engine.context in arguments)
        return VirtualProcess(engine, stdin, connect_s, nursery)

    monkeypatch.setattr(transport, "StdioProcess", start_process)


class VirtualProcess:
    """Stands in for the `StdioProcess` of one connection. It serves only requests without a body."""

    errors = ""

    def __init__(self, engine: FakeSwarmEngine, stdin: socket.socket, connect_s: float, nursery: trio.Nursery) -> None:
        self._engine = engine
        self._requests = trio.SocketStream(trio.socket.from_stdlib_socket(stdin.dup()))
        self.output, self._responses = map(trio.SocketStream, trio.socket.socketpair())
        self._running = trio.CancelScope()
        nursery.start_soon(self._run, connect_s)

    def close(self) -> None:
        self._running.cancel()
        self.output.socket.close()

    async def wait_for_exit(self) -> int:
        return 0

    async def _run(self, connect_s: float) -> None:
        with self._running, self._requests.socket, self._responses.socket:
            await trio.sleep(connect_s)
            if self._engine.fault == "disconnected":
                return
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._serve)
                while self._engine.fault != "disconnected":
                    await trio.sleep(POLL_INTERVAL_S)
                nursery.cancel_scope.cancel()

    async def _serve(self) -> None:
        received = b""
        with suppress(trio.BrokenResourceError):
            async for data in self._requests:
                received += data
                if received.endswith(END_OF_HEADERS):
                    method, target, *_ = received.decode().split()
                    received = b""
                    await self._answer(Request.parse(method, target, None))

    async def _answer(self, request: Request) -> None:
        engine = self._engine
        engine.requests.append(request)
        while engine.fault == "disconnected" or engine.holds_back(request):
            await trio.sleep(POLL_INTERVAL_S)
        status, body = engine.intercept(request) or engine.respond(request)
        head = f"HTTP/1.1 {status} \r\nApi-Version: {engine.api_version}\r\nTransfer-Encoding: chunked"
        await self._responses.send_all(head.encode() + END_OF_HEADERS)
        if callable(body):
            await self._stream(body)
        else:
            await self._send_chunk(body if isinstance(body, bytes) else msgspec.json.encode(body))
            await self._send_chunk(b"")

    async def _stream(self, more: Callable[[], bytes]) -> None:
        """Send a stream's data for as long as the engine is a manager without a fault."""
        while not self._engine.fault and self._engine.swarm_info.get("ControlAvailable", True):
            if data := more():
                await self._send_chunk(data)
            await trio.sleep(POLL_INTERVAL_S)

    async def _send_chunk(self, data: bytes) -> None:
        await self._responses.send_all(b"%x\r\n%s\r\n" % (len(data), data))
