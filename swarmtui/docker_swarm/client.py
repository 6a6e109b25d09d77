"""Sends requests to a manager of a Docker swarm.

Every request leaves through `_exchange`, which enforces read-only mode and the list of allowed routes. Requests use the
engine's own API version, because with an older version an update silently drops the spec's newer fields.
"""

from __future__ import annotations

import json
import re
from collections.abc import AsyncIterator, Collection, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any
from urllib.parse import quote, urlencode

import httpcore
import msgspec
import trio

from swarmtui.docker_swarm.errors import (
    ChangeUnconfirmed,
    NoSwarmLeader,
    NotAManager,
    ReadOnly,
    SwarmError,
    SwarmRefused,
    SwarmUnreachable,
    WrongSwarm,
)
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_cluster
from swarmtui.docker_swarm.redaction import redacted, redacted_error
from swarmtui.docker_swarm.snapshot import Listing, Snapshot, SnapshotBuilder, network_ids
from swarmtui.docker_swarm.transport import Dialer, docker_invocation
from swarmtui.engine.responses import parse_json_object
from swarmtui.objects.records import Cluster, Node
from swarmtui.util.screen_text import one_line

API_VERSION_MIN = (1, 41)
RESPONSE_LIMIT_S = 30.0  # longer than the 20 s after which Docker reports that it has no leader
SLOW_RESPONSE_LIMIT_S = 60.0  # for registry lookups, and the first connection, which may ask for a password
REGISTRY_ROUTE = "/distribution/"
RESPONSE_BYTES_MAX = 256 * 1024 * 1024
REQUEST_CONNECTIONS_MAX = 4  # opened only for concurrent requests
STREAMS_MAX = 32
FILTERED_SERVICES_MAX = 50  # most services in one filter, since the engine looks up each separately

# The /swarm route is not allowed, because it returns the join tokens.
_ROUTE = re.compile(
    r"/(_ping|version|info|events|nodes|services|tasks|networks|secrets|configs|images|distribution)(/(?!\.\.?(/|$))[^/]+)*"
)
_RPC_PREFIX = re.compile(r"rpc error: code = \w+ desc = ")
_NO_LEADER = re.compile(
    r"does not have a leader|no elected cluster leader|lost leader|deadline exceeded"
    r"|code = (DeadlineExceeded|Unavailable)"
)

Query = Mapping[str, str] | None


def filters(**values: Collection[str]) -> dict[str, str]:
    """Return the query for a filtered listing: `filters(service=[id], desired_state=["running"])`."""
    conditions = {name.replace("_", "-"): dict.fromkeys(words, True) for name, words in values.items()}
    return {"filters": json.dumps(conditions)}


@asynccontextmanager
async def connect(context: str, write: bool = False, allow_no_leader: bool = False) -> AsyncIterator[DockerSwarm]:
    """Connect to the swarm of a Docker context. See `DockerSwarm` for `write`, and its `open` for `allow_no_leader`."""
    swarm = DockerSwarm(context, write)
    await swarm.open(allow_no_leader)
    try:
        yield swarm
    finally:
        await swarm.aclose()


class DockerSwarm:
    """The swarm behind a Docker context.

    Unless `write` is true, every request that would change the swarm raises ReadOnly. The next request replaces a
    broken connection. Methods raise SwarmError.
    """

    def __init__(self, context: str, write: bool = False) -> None:
        self.context = context
        self.write = write
        self.api_version = self.engine_version = self.node_id = ""
        self.cluster = Cluster(id="", name=context)
        self._dialer = Dialer(context)
        self._verified_dials = 0  # how many connections had been opened when `verify` last succeeded
        self._network_names: dict[str, str] = {}  # cached, because Docker cannot rename a network
        # Only the first connection may ask for a password, so further ones can fail. Streams therefore have their own
        # pool, and never occupy that connection.
        self._requests = httpcore.AsyncConnectionPool(
            network_backend=self._dialer, max_connections=REQUEST_CONNECTIONS_MAX
        )
        self._streams = httpcore.AsyncConnectionPool(
            network_backend=self._dialer, max_connections=STREAMS_MAX, max_keepalive_connections=1
        )

    @property
    def cluster_id(self) -> str:
        """The ID of the first swarm seen at this context, or "" until that swarm has had a leader."""
        return self.cluster.id

    async def open(self, allow_no_leader: bool = False) -> None:
        """Make the first connection, which may prompt for a password. If this fails, there is nothing to close.

        With `allow_no_leader`, it also succeeds if the swarm has no leader at present.
        """
        try:
            await self.verify()
        except BaseException as error:
            if not (allow_no_leader and isinstance(error, NoSwarmLeader)):
                await self.aclose()
                raise

    async def aclose(self) -> None:
        await self._requests.aclose()
        await self._streams.aclose()

    async def ping(self) -> None:
        """Fetch the engine's API version. This works without a leader."""
        async with self._exchange("GET", "/_ping") as response:
            await self._read_body(response)
        headers = {name.lower(): value for name, value in response.headers}
        version = headers.get(b"api-version", b"").decode("latin-1")
        if version_numbers(version) < API_VERSION_MIN:
            raise SwarmError(f"{self.context} does not run Docker Engine 20.10 or later (API version {version!r})")
        self.api_version = version

    async def verify(self) -> None:
        """Check that the context leads to a manager of the same swarm as before, and that there is a leader."""
        await self.ping()
        info = JsonFields(await self.get("/info"))
        swarm = info["Swarm"]
        self.engine_version = info.text("ServerVersion")
        self.node_id = swarm.text("NodeID")
        self._require_manager(swarm)
        cluster = read_cluster(swarm["Cluster"], self.context)
        if not cluster.id:
            raise self._no_leader_error()
        self._require_same_swarm(cluster)
        self.cluster = cluster
        self._verified_dials = self._dialer.dials

    @property
    def is_verified(self) -> bool:
        """Whether `verify` has run since the last new connection, which might lead to a different engine."""
        return self._verified_dials == self._dialer.dials

    # -------------------------------------------------------------------------------------------------------- reading

    async def get(self, path: str, query: Query = None, headers: Query = None) -> Any:
        """Return redacted JSON."""
        return redacted(await self._request_json("GET", path, query, headers=headers))

    async def get_unredacted(self, path: str, query: Query = None) -> Any:
        """Return unredacted JSON for comparisons. It must never be displayed."""
        return await self._request_json("GET", path, query)

    async def nodes(self) -> tuple[Node, ...]:
        builder = SnapshotBuilder()
        await self.read_nodes(builder)
        return builder.build(self.cluster).nodes

    async def network_names(self, targets: Collection[str]) -> Mapping[str, str]:
        """Map each network ID or name to its name. An unknown network maps to itself."""
        names = self._network_names
        if any(target not in names for target in targets):
            with suppress(SwarmRefused):
                networks = await self.get("/networks")
                names |= {network[key]: network["Name"] for network in networks for key in ("Id", "Name")}
        for target in sorted({*targets} - names.keys()):
            try:  # the listing omits the swarm's own `host` and `bridge` networks
                names[target] = JsonFields(await self.get(f"/networks/{target}")).text("Name") or target
            except SwarmRefused:
                names[target] = target
        return names

    async def snapshot(self, tasks: bool | Collection[str] = True) -> Snapshot:
        """Read all nodes and services. `tasks` is True (all tasks), False (none) or a list of service IDs."""
        builder = SnapshotBuilder()
        await self.read_nodes(builder)
        await self.read_services(builder, with_counts=False)
        if tasks:
            service_ids = None if tasks is True else tasks
            await self.refresh_tasks(builder, service_ids)
        return builder.build(self.cluster)

    async def read_nodes(self, builder: SnapshotBuilder) -> bool:
        """Read the nodes into the builder, and return whether anything changed."""
        return builder.set_nodes(await self._get_listing("/nodes"))

    async def read_services(self, builder: SnapshotBuilder, *, with_counts: bool = True) -> set[str]:
        """Read the services into the builder, and return the IDs of those that changed.

        With `with_counts`, Docker adds each service's task counts, so a service also counts as changed if they change.
        """
        query = {"status": "true"} if with_counts else None
        listing = await self._get_listing("/services", query)
        return builder.set_services(listing, await self.network_names(network_ids(listing)))

    async def refresh_tasks(self, builder: SnapshotBuilder, service_ids: Collection[str] | None) -> set[str]:
        """Read the tasks of these services, or of all. Return the IDs of the services whose tasks changed."""
        if service_ids is not None:
            service_ids = builder.known_services(service_ids)
        if service_ids is not None and len(service_ids) <= FILTERED_SERVICES_MAX:
            try:
                listing: Listing = []
                if service_ids:
                    listing = await self._get_listing("/tasks", filters(service=sorted(service_ids)))
                return await builder.set_tasks(listing, service_ids)
            except SwarmRefused as error:
                if error.status != 404:  # 404: one of the services has just been removed
                    raise
        return await builder.set_tasks(await self._get_listing("/tasks"), service_ids)

    async def past_events(self, since: float, until: float) -> list[Any]:
        """Return the engine's past swarm events as redacted JSON. It keeps only its last 256 events of any kind."""
        # The engine would block until a time that is in the future by its own clock.
        until = min(until, JsonFields(await self.get("/info")).time("SystemTime") or until)
        query = {"since": f"{min(max(since, 1), until):.9f}", "until": f"{until:.9f}", **filters(scope=["swarm"])}
        async with self._exchange("GET", "/events", query) as response:
            body = bytes(await self._read_body(response))
            return [redacted(parse_json_object(line)) for line in body.splitlines()]

    @asynccontextmanager
    async def stream(self, path: str, query: Query = None) -> AsyncIterator[AsyncIterator[bytes]]:
        """Yield the body of a response that has no time limit, for events and logs."""
        async with self._exchange("GET", path, query, is_stream=True) as response:
            yield response.aiter_stream()

    # -------------------------------------------------------------------------------------------------------- writing

    def require_write_access(self) -> None:
        if not self.write:
            raise ReadOnly(
                f"{self.context} is open read-only; to change it, use: swarmtui --docker {self.context} --write"
            )

    async def get_for_update(self, path: str) -> Any:
        """Return unredacted JSON, to be changed and posted. It must never be displayed."""
        self.require_write_access()
        await self.ping()  # Refresh the API version, in case the engine was upgraded.
        return await self.get_unredacted(path)

    async def post(self, path: str, query: Query = None, body: Any = None) -> Any:
        return redacted(await self._request_json("POST", path, query, body))

    async def delete(self, path: str, query: Query = None) -> None:
        await self._request_json("DELETE", path, query)

    async def docker_command(self, *words: str) -> tuple[list[str], dict[str, str]]:
        """Return the arguments and environment for handing a change to the docker command."""
        self.require_write_access()
        # The docker command resolves the context again, so check on a fresh connection that it is still the same swarm.
        async with connect(self.context) as fresh:
            self._require_same_swarm(fresh.cluster)
        return docker_invocation(self.context, *words)

    async def client_warning(self) -> str:
        """Return a warning if the docker command is older than the engine, or ""."""
        arguments, environment = docker_invocation(self.context, "version", "--format", "{{.Client.APIVersion}}")
        version = ""
        with trio.move_on_after(RESPONSE_LIMIT_S):
            process = await trio.run_process(
                arguments,
                env=environment,
                capture_stdout=True,
                capture_stderr=True,
                check=False,
                start_new_session=True,
            )
            version = process.stdout.decode(errors="replace").strip()
        client_version = version_numbers(version)
        if not client_version or client_version >= version_numbers(self.api_version):
            return ""
        engine = f"the engine of {self.context} (API {self.api_version})"
        return f"the docker command (API {version}) is older than {engine} and may drop settings that it does not know"

    # ------------------------------------------------------------------------------------------------------- requests

    async def _get_listing(self, path: str, query: Query = None) -> Listing:
        return await self._request_json("GET", path, query, shape=list[msgspec.Raw] | None) or []

    async def _request_json(
        self, method: str, path: str, query: Query = None, body: Any = None, headers: Query = None, shape: Any = Any
    ) -> Any:
        async with self._exchange(method, path, query, body, headers) as response:
            try:
                return msgspec.json.decode(await self._read_body(response) or b"null", type=shape)
            except (msgspec.DecodeError, UnicodeError, RecursionError):
                raise SwarmUnreachable(f"{self.context} did not return a valid Engine API response") from None

    @asynccontextmanager
    async def _exchange(
        self,
        method: str,
        path: str,
        query: Query = None,
        body: Any = None,
        headers: Query = None,
        is_stream: bool = False,
    ) -> AsyncIterator[httpcore.Response]:
        """Send a request, and yield its response if that is a success. `is_stream` lifts the time limit on reading."""
        if not _ROUTE.fullmatch(path):
            raise SwarmError(f"swarmtui does not request {path!r} from Docker")
        is_write = method != "GET"
        if is_write:
            self.require_write_access()
            await self.verify()
        prefix = "" if path == "/_ping" else f"/v{self.api_version}"
        suffix = f"?{urlencode(query)}" if query else ""
        url = f"http://docker{prefix}{quote(path, safe='/:@', errors='replace')}" + suffix
        is_slow = path.startswith(REGISTRY_ROUTE) or not self._dialer.dials
        limit_s = SLOW_RESPONSE_LIMIT_S if is_slow else RESPONSE_LIMIT_S
        limits = {"write": limit_s, "pool": limit_s, "read": None if is_stream else limit_s}
        pool = self._streams if is_stream else self._requests
        try:
            with self._translate_connection_errors():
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
        except (SwarmUnreachable, NoSwarmLeader) as error:
            if is_write:
                raise ChangeUnconfirmed(f"the change may or may not have been applied: {error}") from None
            raise

    async def _read_body(self, response: httpcore.Response) -> bytearray:
        data = bytearray()
        async for chunk in response.aiter_stream():
            data += chunk
            if len(data) > RESPONSE_BYTES_MAX:
                raise SwarmUnreachable(f"the response from {self.context} is larger than {RESPONSE_BYTES_MAX} bytes")
        return data

    # --------------------------------------------------------------------------------------------------------- errors

    @contextmanager
    def _translate_connection_errors(self) -> Iterator[None]:
        try:
            yield
        except httpcore.PoolTimeout:
            raise SwarmError(f"too many connections to {self.context} are in use") from None
        except httpcore.TimeoutException:
            raise SwarmUnreachable(f"{self.context} does not respond") from None
        except httpcore.ProtocolError:
            raise SwarmUnreachable(f"cannot reach {self.context}: the connection was closed") from None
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

    def _require_same_swarm(self, cluster: Cluster) -> None:
        if self.cluster_id not in ("", cluster.id):
            raise WrongSwarm(f"{self.context} now leads to a different swarm; start swarmtui again to use it")

    def _require_manager(self, swarm: JsonFields) -> None:
        name = self.context
        state = swarm.text("LocalNodeState")
        if state == "locked":
            raise NotAManager(f"the swarm at {name} is locked; unlock it with: docker --context {name} swarm unlock")
        if state in ("", "inactive"):
            raise NotAManager(f"{name} is not part of a swarm; create one with: docker --context {name} swarm init")
        if swarm.get("ControlAvailable", False):
            return
        if state == "pending":
            raise NoSwarmLeader(f"{name} is still connecting to its swarm")
        if state == "error":
            raise NotAManager(f"swarm mode has failed on {name}: {one_line(swarm.text('Error'))}")
        addresses = (manager.text("Addr") for manager in swarm.object_list("RemoteManagers"))
        managers = ", ".join(sorted(address.rpartition(":")[0] for address in addresses))
        hint = f" ({managers})" if managers else ""
        raise NotAManager(f"{name} is a worker node; use a context for a manager" + hint)


def version_numbers(version: str) -> tuple[int, ...]:
    """Parse an API version such as `1.41`. Return () if it is invalid."""
    return tuple(map(int, version.split("."))) if re.fullmatch(r"\d{1,4}\.\d{1,4}", version) else ()
