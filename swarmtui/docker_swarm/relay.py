"""Connects a docker command to an engine through a private socket and our own connections.

The command then needs no ssh login, and we see whether it has sent a change. Docker waits for an answer without a
limit, so the engine is pinged meanwhile. If it is silent or a connection breaks, docker is cut off, and fails.
"""

import re
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import aclosing, asynccontextmanager, suppress

import httpcore
import trio

from swarmtui.docker_swarm.engine import SwarmEngine
from swarmtui.docker_swarm.errors import SwarmError, SwarmUnreachable
from swarmtui.docker_swarm.private_socket import serve_private_socket
from swarmtui.docker_swarm.transport import Connection, docker_environment
from swarmtui.util.exception_groups import open_unwrapping_nursery

PING_INTERVAL_S = 2.0
SILENCE_LIMIT_S = 30.0
CHUNK_BYTES = 64 * 1024
_REQUEST = re.compile(rb"[A-Z]+ /")
_SERVICE_CHANGE = re.compile(rb"POST (/v[\d.]+)?/services/")
_IMAGE_LOOKUP = re.compile(rb"GET (/v[\d.]+)?/distribution/")
_READS = (b"GET ", b"HEAD ")
_REFUSAL = re.compile(rb"HTTP/1\.\d 4")
_UPGRADE = re.compile(rb"HTTP/1\.\d 101")

Precondition = Callable[[], Awaitable[bool]]


class Relay:
    """While it is `serving`, run `argv` with the words of a docker command, in `environment`."""

    def __init__(self, engine: SwarmEngine, socket_parent: str) -> None:
        self.argv: list[str] = []
        self.environment = docker_environment()
        self.failure: SwarmError | None = None  # why the command was cut off from the engine
        self.changes_sent = 0  # without those that the engine has refused
        self.precondition: Precondition | None = None  # of docker's first change to a service
        self.allows_lookups = True  # of images in their registries
        self._engine = engine
        self._socket_parent = socket_parent
        self._client_scopes: list[trio.CancelScope] = []

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        async with serve_private_socket(self._serve, self._socket_parent) as path, open_unwrapping_nursery() as nursery:
            self.argv = ["docker", "--host", f"unix://{path}"]
            nursery.start_soon(self._watch_engine)
            yield
            nursery.cancel_scope.cancel()

    async def allows(self, request: bytes) -> bool:
        """Whether the request may pass. If not, its connection is closed."""
        if _IMAGE_LOOKUP.match(request):
            return self.allows_lookups
        if self.precondition and _SERVICE_CHANGE.match(request):
            if not await self.precondition():
                return False
            self.precondition = None
        return True

    async def _watch_engine(self) -> None:
        """Fail once a ping gets no answer. The engine answers pings however long the command's requests take."""
        while True:
            await trio.sleep(PING_INTERVAL_S)
            with trio.move_on_after(SILENCE_LIMIT_S) as silence:
                await self._ping_until_answered()
            if silence.cancelled_caught:
                self._fail(SwarmUnreachable(f"{self._engine.context} does not respond"))
                return

    async def _ping_until_answered(self) -> None:
        while True:
            with suppress(SwarmError):
                return await self._engine.ping(limit_s=SILENCE_LIMIT_S)
            await trio.sleep(PING_INTERVAL_S)

    def _fail(self, error: SwarmError) -> None:
        self.failure = self.failure or error
        for scope in self._client_scopes:
            scope.cancel()

    async def _serve(self, client: trio.SocketStream) -> None:
        if self.failure:
            return
        with trio.CancelScope() as scope:
            self._client_scopes.append(scope)
            try:
                with self._engine.translate_connection_errors():
                    async with aclosing(await self._engine.dialer.dial()) as connection:
                        await _Exchange(self, client, connection).run()
                await _end_answers(client)
            except SwarmError as error:
                self._fail(error)


async def _end_answers(client: trio.SocketStream) -> None:
    """Tell docker that the engine has closed the connection, and discard its input until it closes too.

    Closing a socket that has unread data resets the connection, which docker would report instead of its result.
    """
    with suppress(trio.BrokenResourceError):
        await client.send_eof()
        async for _ in client:
            pass


class _Exchange:
    """Copies one connection in both directions. Docker sends a request only after the previous answer."""

    def __init__(self, relay: Relay, client: trio.SocketStream, connection: Connection) -> None:
        self._relay = relay
        self._client = client
        self._connection = connection
        self._awaits_answer = False
        self._is_change = False  # of the last request
        self._is_upgraded = False  # whether the bytes are no longer HTTP, but the input and output of `exec`

    async def run(self) -> None:
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(self._copy_requests, nursery.cancel_scope)
            with suppress(trio.BrokenResourceError):
                await self._copy_answers()
            nursery.cancel_scope.cancel()

    async def _copy_requests(self, scope: trio.CancelScope) -> None:
        with suppress(trio.BrokenResourceError):
            async for data in self._client:
                # If the engine refuses a large request early, the rest of its body follows the answer.
                if not self._awaits_answer and not self._is_upgraded and _REQUEST.match(data):
                    if not await self._relay.allows(bytes(data)):
                        break
                    self._awaits_answer = True
                    self._is_change = not data.startswith(_READS)
                    if self._is_change:
                        self._relay.changes_sent += 1
                await self._connection.write(bytes(data))
        if self._is_upgraded:
            self._connection.end_input()
        else:
            scope.cancel()

    async def _copy_answers(self) -> None:
        while data := await self._connection.read(CHUNK_BYTES):
            if self._awaits_answer:
                self._awaits_answer = False
                self._is_upgraded = bool(_UPGRADE.match(data))
                if self._is_change and _REFUSAL.match(data):
                    self._relay.changes_sent -= 1
            await self._client.send_all(data)
        if self._awaits_answer:
            raise httpcore.RemoteProtocolError
