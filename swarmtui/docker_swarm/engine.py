"""Sends requests to the engine behind one Docker context.

Every request leaves through `_exchange`, which enforces the list of allowed routes. Requests use the engine's own API
version, because with an older version an update silently drops the spec's newer fields.
"""

import json
import re
import time
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any
from urllib.parse import quote, urlencode

import httpcore
import msgspec
import trio

from swarmtui.docker_swarm.engine_info import EngineInfo, read_engine_info, require_manager
from swarmtui.docker_swarm.errors import (
    NoSwarmLeader,
    SwarmError,
    SwarmRefused,
    SwarmUnreachable,
)
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.redaction import redacted, redacted_error
from swarmtui.docker_swarm.transport import CONNECTION_CLOSED, Dialer
from swarmtui.engine.responses import parse_json_object
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.screen_text import one_line

API_VERSION_MIN = (1, 41)
RESPONSE_LIMIT_S = 30.0  # longer than the 20 s after which Docker reports that it has no leader
SLOW_RESPONSE_LIMIT_S = 60.0  # for registry lookups, and the first connection, which may ask for a password
LOGIN_CHECK_AFTER_S = 10.0  # if a request over ssh takes this long, a ping tests whether the login still works
SSH_PING_LIMIT_S = 15.0  # after which the login is dropped; logging in does not count towards it
PING_ROUTE = "/_ping"
REGISTRY_ROUTE = "/distribution/"
RESPONSE_BYTES_MAX = 256 * 1024 * 1024
REQUEST_CONNECTIONS_MAX = 4  # opened only for concurrent requests
STATS_CONNECTIONS_MAX = 4
STATS_REUSE_S = 30.0  # longer than the pause between the console's samples
STREAMS_MAX = 32
STREAM_REUSE_S = 5.0  # a connection that was idle for longer may have died, which a stream would not notice

# The /swarm route is not allowed, because it returns the join tokens.
_ROUTE = re.compile(
    r"/(_ping|version|info|events|nodes|services|tasks|networks|secrets|configs|images|distribution)(/(?!\.\.?(/|$))[^/]+)*"
    r"|/containers/[0-9a-f]+/(json|stats)"
    r"|/volumes"
)
_STATS_ROUTE = re.compile(r"/containers/\w+/stats")
_RPC_PREFIX = re.compile(r"rpc error: code = \w+ desc = ")
_NO_LEADER = re.compile(
    r"does not have a leader|no elected cluster leader|lost leader|deadline exceeded"
    r"|code = (DeadlineExceeded|Unavailable)"
)

Query = Mapping[str, str] | None


class SwarmEngine:
    """The connections to one engine. The next request replaces a broken one. Methods raise SwarmError.

    With `skips_queue`, a request does not wait for a connection that other requests occupy.
    """

    def __init__(self, context: str) -> None:
        self.context = context
        self.api_version = ""
        self.info = EngineInfo()
        self.dialer = Dialer(context)
        self._stream_scopes: set[trio.CancelScope] = set()
        self._is_checking_login = False
        # Only the first connection may ask for a password, so further ones can fail. Streams therefore have their own
        # pool, and never occupy that connection.
        self._requests = httpcore.AsyncConnectionPool(
            network_backend=self.dialer, max_connections=REQUEST_CONNECTIONS_MAX
        )
        self._streams = httpcore.AsyncConnectionPool(
            network_backend=self.dialer,
            max_connections=STREAMS_MAX,
            max_keepalive_connections=1,
            keepalive_expiry=STREAM_REUSE_S,
        )
        # For `skips_queue`. While a stream is open, its pool keeps no idle connection, so a probe would connect twice.
        self._probes = httpcore.AsyncConnectionPool(network_backend=self.dialer, keepalive_expiry=STREAM_REUSE_S)
        # An old engine takes a second for each sample, which must not delay other requests.
        self._stats = httpcore.AsyncConnectionPool(
            network_backend=self.dialer, max_connections=STATS_CONNECTIONS_MAX, keepalive_expiry=STATS_REUSE_S
        )

    @property
    def dials(self) -> int:
        """How many connections have been opened."""
        return self.dialer.dials

    async def aclose(self) -> None:
        await self._requests.aclose()
        await self._streams.aclose()
        await self._probes.aclose()
        await self._stats.aclose()
        if self.dialer.shared_logins:
            self.dialer.shared_logins.close()

    async def close_idle_connections(self) -> None:
        with trio.CancelScope(shield=True):
            for connection in (*self._requests.connections, *self._streams.connections, *self._probes.connections):
                if connection.is_idle():
                    await connection.aclose()

    def interrupt_streams(self) -> None:
        """Make every open stream raise SwarmUnreachable."""
        for scope in self._stream_scopes:
            scope.cancel()

    async def ping(self, *, skips_queue: bool = False, limit_s: float | None = None) -> None:
        """Fetch the engine's API version. This works without a leader. If it gets no answer, the ssh login ends."""
        async with self._exchange("GET", PING_ROUTE, skips_queue=skips_queue, limit_s=limit_s) as response:
            await self._read_body(response)
        self._accept_api_version(response)

    def _accept_api_version(self, response: httpcore.Response) -> None:
        headers = {name.lower(): value for name, value in response.headers}
        version = headers.get(b"api-version", b"").decode("latin-1")
        if version_numbers(version) < API_VERSION_MIN:
            raise SwarmError(f"{self.context} does not run Docker Engine 20.10 or later (API version {version!r})")
        self.api_version = version

    async def connect(self) -> JsonFields:
        """Make the first `fetch_cluster`. The user's shared ssh login may have gone silent before this command."""
        try:
            async with self._checking_login():
                return await self.fetch_cluster()
        except SwarmUnreachable:
            if not (self.dialer.shared_logins and self.dialer.shared_logins.avoids_users_login):
                raise
        return await self.fetch_cluster()

    async def fetch_cluster(self, *, skips_queue: bool = False) -> JsonFields:
        """Refresh `info`, and return `Swarm.Cluster` of /info. Raises unless this is a manager that has a leader."""
        asked_at = time.time()
        async with self._exchange("GET", "/info", skips_queue=skips_queue) as response:
            info = JsonFields(redacted(await self._read_json(response)))
        self._accept_api_version(response)
        asked_at = max(asked_at, self.dialer.first_dialed_at)  # a slow login would hide a difference of the clocks
        self.info = read_engine_info(info, asked_at, time.time(), self.info.clock_ahead_s)
        require_manager(self.context, self.info, info["Swarm"])
        if not self.info.cluster_id:
            raise self._no_leader_error()
        return info["Swarm"]["Cluster"]

    async def request_json(
        self, method: str, path: str, query: Query = None, body: Any = None, headers: Query = None, shape: Any = Any
    ) -> Any:
        """Return the unredacted response."""
        async with self._checking_login(), self._exchange(method, path, query, body, headers) as response:
            return await self._read_json(response, shape)

    async def container_stats(self, container_id: str) -> Any:
        """Return one sample of a container's resource usage."""
        query = {"stream": "false", "one-shot": "true"}
        async with self._exchange("GET", f"/containers/{container_id}/stats", query) as response:
            return await self._read_json(response)

    async def get_bytes(self, path: str, query: Query = None) -> bytes:
        async with self._exchange("GET", path, query) as response:
            return bytes(await self._read_body(response))

    @asynccontextmanager
    async def stream(self, path: str, query: Query = None) -> AsyncIterator[AsyncIterator[bytes]]:
        with trio.CancelScope() as scope:
            self._stream_scopes.add(scope)
            try:
                async with self._exchange("GET", path, query, is_stream=True) as response:
                    yield response.aiter_stream()
            finally:
                self._stream_scopes.remove(scope)
        if scope.cancelled_caught:
            raise SwarmUnreachable(f"the connection to {self.context} was interrupted")

    @asynccontextmanager
    async def _exchange(
        self,
        method: str,
        path: str,
        query: Query = None,
        body: Any = None,
        headers: Query = None,
        is_stream: bool = False,
        skips_queue: bool = False,
        limit_s: float | None = None,
    ) -> AsyncIterator[httpcore.Response]:
        """Send a request, and yield its response if that is a success. `is_stream` lifts the time limit on reading."""
        if not _ROUTE.fullmatch(path):
            raise SwarmError(f"swarmtui does not request {path!r} from Docker")
        # Without a prefix, the engine uses its own version, which it names in the response.
        prefix = f"/v{self.api_version}" if self.api_version and path != PING_ROUTE else ""
        suffix = f"?{urlencode(query)}" if query else ""
        url = f"http://docker{prefix}{quote(path, safe='/:@', errors='replace')}" + suffix
        limit_s = limit_s or self._time_limit_s(path)
        limits = {"write": limit_s, "pool": limit_s, "read": None if is_stream else limit_s}
        pool = self._streams if is_stream else self._requests
        if skips_queue:
            pool = self._probes
        elif _STATS_ROUTE.fullmatch(path):
            pool = self._stats
        with self.translate_connection_errors():
            try:
                async with pool.stream(
                    method,
                    url,
                    headers=[("Content-Type", "application/json"), *(headers or {}).items()],
                    content=None if body is None else json.dumps(body).encode(),
                    extensions={"timeout": limits},
                ) as response:
                    if response.status >= 300:
                        raise self._response_error(path, response.status, await self._read_body(response), body)
                    yield response
            except (
                httpcore.ReadTimeout,
                httpcore.WriteTimeout,
                httpcore.ProtocolError,
                httpcore.ReadError,
            ) as error:
                if path == PING_ROUTE and isinstance(error, httpcore.ReadTimeout):
                    self.dialer.drop_logins()
                if pool is self._requests and not path.startswith(REGISTRY_ROUTE):
                    await self._drop_other_connections(error)
                raise

    def _time_limit_s(self, path: str) -> float:
        if path.startswith(REGISTRY_ROUTE) or not self.dials:
            return SLOW_RESPONSE_LIMIT_S
        return SSH_PING_LIMIT_S if self.dialer.shared_logins and path == PING_ROUTE else RESPONSE_LIMIT_S

    @asynccontextmanager
    async def _checking_login(self) -> AsyncIterator[None]:
        """Ping if the body is slow. Otherwise, every later request would use an ssh login that has died unnoticed."""

        async def check() -> None:
            await trio.sleep(LOGIN_CHECK_AFTER_S)
            if self._is_checking_login or not self.dialer.shared_logins:
                return
            self._is_checking_login = True
            try:
                with suppress(SwarmError):
                    await self.ping(skips_queue=True)
            finally:
                self._is_checking_login = False

        if self.dials and not self.dialer.shared_logins:
            yield
            return
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(check)
            yield
            nursery.cancel_scope.cancel()

    async def _drop_other_connections(self, error: Exception) -> None:
        """Give up the connections that probably died along with a request's, as they do when a laptop sleeps.

        A stream sends nothing, so it would never notice. After a silent drop, each idle connection would time out too.
        """
        self.interrupt_streams()
        if isinstance(error, httpcore.TimeoutException):
            await self.close_idle_connections()

    async def _read_json(self, response: httpcore.Response, shape: Any = Any) -> Any:
        try:
            return msgspec.json.decode(await self._read_body(response) or b"null", type=shape)
        except msgspec.DecodeError, UnicodeError, RecursionError:
            raise SwarmUnreachable(f"{self.context} did not return a valid Engine API response") from None

    async def _read_body(self, response: httpcore.Response) -> bytearray:
        data = bytearray()
        async for chunk in response.aiter_stream():
            data += chunk
            if len(data) > RESPONSE_BYTES_MAX:
                raise SwarmUnreachable(f"the response from {self.context} is larger than {RESPONSE_BYTES_MAX} bytes")
        return data

    # --------------------------------------------------------------------------------------------------------- errors

    @contextmanager
    def translate_connection_errors(self) -> Iterator[None]:
        try:
            yield
        except httpcore.PoolTimeout:  # earlier requests are still waiting for their answers, as during an election
            raise SwarmUnreachable(f"{self.context} is slow to respond") from None
        except httpcore.TimeoutException:
            raise SwarmUnreachable(f"{self.context} does not respond") from None
        except httpcore.ProtocolError:
            raise SwarmUnreachable(f"cannot reach {self.context}: {CONNECTION_CLOSED}") from None
        except httpcore.NetworkError as error:
            raise SwarmUnreachable(f"cannot reach {self.context}: {error}") from None

    def _response_error(self, path: str, status: int, response: bytearray, request: Any) -> SwarmError:
        """Return the error for a failed response. Credentials that it quotes from `request`, the body, are hidden."""
        text = (
            JsonFields(parse_json_object(bytes(response))).text("message")
            or f"{self.context} returned HTTP status {status}"
        )
        if status >= 500 and _NO_LEADER.search(text) and not path.startswith(REGISTRY_ROUTE):
            return self._no_leader_error()
        return SwarmRefused(status, one_line(redacted_error(_RPC_PREFIX.sub("", text), request)))

    def _no_leader_error(self) -> NoSwarmLeader:
        return NoSwarmLeader(
            f"the swarm at {self.context} has no leader; more than half of its managers must be online"
        )


def reports_no_leader(docker_errors: str) -> bool:
    """Whether the standard error of a failed docker command says that the swarm has no leader."""
    return bool(_NO_LEADER.search(docker_errors))


def version_numbers(version: str) -> tuple[int, ...]:
    """Parse an API version such as `1.41`. Return () if it is invalid."""
    return tuple(map(int, version.split("."))) if re.fullmatch(r"\d{1,4}\.\d{1,4}", version) else ()
