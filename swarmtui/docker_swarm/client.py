"""Reads and changes a Docker swarm through one of its managers.

Every write leaves through `_write`, which enforces read-only mode and sends it only once. A read may be repeated on
another manager; see `failover`.
"""

import json
import time
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from http import HTTPStatus
from typing import Any

import trio

from swarmtui.docker_swarm.addresses import read_networks
from swarmtui.docker_swarm.container_ends import ContainerEnds
from swarmtui.docker_swarm.engine import RESPONSE_LIMIT_S, Query, SwarmEngine, version_numbers
from swarmtui.docker_swarm.engine_info import EngineInfo
from swarmtui.docker_swarm.errors import (
    ChangeUnconfirmed,
    NoSwarmLeader,
    ReadOnly,
    SwarmError,
    SwarmLocked,
    SwarmRefused,
    SwarmSplit,
    SwarmUnreachable,
)
from swarmtui.docker_swarm.failover import Failover
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.private_socket import find_parent_for_docker
from swarmtui.docker_swarm.redaction import redacted
from swarmtui.docker_swarm.relay import Relay
from swarmtui.docker_swarm.rollback_needs import NETWORK, RollbackNeed
from swarmtui.docker_swarm.snapshot import RAW_LISTING, Listing, Snapshot, SnapshotBuilder, network_ids
from swarmtui.docker_swarm.transport import docker_environment
from swarmtui.engine.responses import parse_json_object
from swarmtui.health.managers.split import SwarmSide, describe_split, split_advice
from swarmtui.objects.records import Cluster, Node, Service
from swarmtui.objects.secret_references import KINDS

NO_ENGINE = "unix:///dev/null"  # for a docker command that must not connect to anything
FILTERED_SERVICES_MAX = 50  # most services in one filter, since the engine looks up each separately


def filters(**values: Collection[str]) -> dict[str, str]:
    """Return the query for a filtered listing: `filters(service=[id], desired_state=["running"])`."""
    conditions = {name.replace("_", "-"): dict.fromkeys(words, True) for name, words in values.items()}
    return {"filters": json.dumps(conditions)}


@asynccontextmanager
async def connect(name: str, write: bool = False, allow_no_leader: bool = False) -> AsyncIterator[DockerSwarm]:
    """Connect to a swarm. See `DockerSwarm` for `name` and `write`, and its `open` for `allow_no_leader`."""
    swarm = DockerSwarm(name, write)
    await swarm.open(allow_no_leader)
    try:
        yield swarm
    finally:
        await swarm.aclose()


class DockerSwarm:
    """The swarm behind one or more Docker contexts. `name` lists them as `--docker` does, separated by commas.

    Unless `write` is true, every request that would change the swarm raises ReadOnly. The next request replaces a
    broken connection. Methods raise SwarmError.
    """

    def __init__(self, name: str, write: bool = False) -> None:
        self.name = name
        self.write = write
        self.changes_sent = 0  # also by the docker command, but without those that Docker has refused
        self._failover = Failover(name, [SwarmEngine(context) for context in dict.fromkeys(name.split(","))])
        self.container_ends = ContainerEnds(self._failover)
        self._network_names: dict[str, str] = {}  # cached, because Docker cannot rename a network
        self._socket_parent = ""

    @property
    def context(self) -> str:
        """The context in use, which `api_version`, `info` and `node_id` describe."""
        return self._failover.current.context

    @property
    def api_version(self) -> str:
        return self._failover.current.api_version

    @property
    def info(self) -> EngineInfo:
        return self._failover.current.info

    @property
    def node_id(self) -> str:
        return self.info.node_id

    @property
    def engines(self) -> Sequence[SwarmEngine]:
        """The engines of all contexts, for what only a task's own node knows."""
        return self._failover.engines

    @property
    def has_several_contexts(self) -> bool:
        return len(self._failover.engines) > 1

    @property
    def named_manager_ids(self) -> set[str]:
        """The IDs of the managers that the contexts are known to lead to."""
        return {engine.info.node_id for engine in self._failover.engines if engine.info.is_manager}

    @property
    def connection_errors(self) -> list[SwarmError]:
        """The errors of the contexts that `open` could not reach, or found locked."""
        errors = self._failover.open_errors.values()
        return [error for error in errors if isinstance(error, SwarmUnreachable | SwarmLocked)]

    @property
    def lock_errors(self) -> list[SwarmLocked]:
        return self._failover.lock_errors

    @property
    def silent_contexts(self) -> list[str]:
        """The contexts that have never responded, so that their nodes are unknown."""
        errors = self._failover.open_errors
        unreachable = (engine for engine, error in errors.items() if isinstance(error, SwarmUnreachable))
        return [engine.context for engine in unreachable if not engine.info.node_id]

    @property
    def sides(self) -> tuple[SwarmSide, ...]:
        """The sides of a swarm that has split, or (). `open` and `check_for_split` find them."""
        return self._failover.split_check.sides

    @property
    def cluster(self) -> Cluster:
        return self._failover.cluster

    @property
    def cluster_id(self) -> str:
        """The ID of the first swarm seen, or "" until that swarm has had a leader."""
        return self.cluster.id

    async def open(self, allow_no_leader: bool = False) -> None:
        """Make the first connection, which may prompt for a password. If this fails, there is nothing to close.

        With `allow_no_leader`, it also succeeds if the swarm has no leader at present.
        """
        try:
            await self._failover.open()
        except BaseException as error:
            if not (allow_no_leader and isinstance(error, NoSwarmLeader)):
                await self.aclose()
                raise

    async def aclose(self) -> None:
        for engine in self._failover.engines:
            await engine.aclose()

    async def ping(self) -> None:
        """Fetch the engine's API version. This works without a leader."""
        await self._failover.read(SwarmEngine.ping, verifies=False)

    async def verify(self) -> SwarmEngine:
        """Return an engine after checking that it is a manager of the same swarm as before, and has a leader."""

        async def verified(engine: SwarmEngine) -> SwarmEngine:
            await self._failover.verify(engine)
            return engine

        return await self._failover.read(verified, verifies=False)

    @property
    def is_verified(self) -> bool:
        return self._failover.is_verified

    async def check_for_split(self, *, is_routine: bool = False) -> None:
        """Refresh `sides`. A routine check rarely logs in to an ssh server."""
        await self._failover.check_for_split(is_routine=is_routine)

    async def wait_for_move(self) -> bool:
        """Wait until another context is in use, and return whether its manager has a leader."""
        return await self._failover.wait_for_move()

    async def find_contexts(self, node_ids: Collection[str]) -> Mapping[str, str]:
        """Return the contexts that lead to these nodes, by node ID."""
        return await self._failover.find_contexts(node_ids)

    def advise_contexts(self, node_names: Sequence[str]) -> str:
        """Return the next step if no context is known to lead to these nodes."""
        contexts = "a context" if len(node_names) == 1 else "contexts"
        advice = f"add {contexts} for {', '.join(node_names)}, as in: --docker {self.name},CONTEXT"
        if silent := ", ".join(self.silent_contexts):
            return f"there is no response from {silent}, so try again later, or {advice}"
        return advice

    def now(self) -> float:
        """Return the time by the manager's clock."""
        return time.time() + self.info.clock_ahead_s

    # -------------------------------------------------------------------------------------------------------- reading

    async def get(self, path: str, query: Query = None, headers: Query = None) -> Any:
        """Return redacted JSON."""
        return redacted(await self._read(path, query, headers=headers))

    async def get_unredacted(self, path: str, query: Query = None) -> Any:
        """Return unredacted JSON for comparisons. It must never be displayed."""
        return await self._read(path, query)

    async def nodes(self) -> tuple[Node, ...]:
        builder = SnapshotBuilder()
        await self.read_nodes(builder)
        return builder.build(self.cluster, self.now()).nodes

    async def services(self) -> tuple[Service, ...]:
        """Return the services, with the names of their networks."""
        builder = SnapshotBuilder()
        await self.read_services(builder, with_counts=False)
        return builder.build(self.cluster, self.now()).services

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
        """Read all nodes and services. `tasks` is True (all tasks), False (none) or a list of service IDs.

        Specs have the IDs of their networks, because `network_names` costs a request that few commands need.
        """
        builder = SnapshotBuilder()
        await self.read_nodes(builder)
        builder.set_services(await self._get_listing("/services"))
        if tasks:
            service_ids = None if tasks is True else tasks
            await self.refresh_tasks(builder, service_ids)
        return builder.build(self.cluster, self.now())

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
        """Read the tasks of these services, or of all, and what else the advice about them depends on.

        Return the IDs of the services whose tasks changed.
        """
        changed_ids = await self._read_tasks(builder, service_ids)
        builder.removed_needs |= await self._find_removed(builder.unchecked_rollback_needs(service_ids))
        builder.networks = None
        if builder.has_task_without_addresses(self.now()):
            builder.networks = []
            with suppress(SwarmRefused):
                builder.networks = read_networks(await self.get("/networks"))
        return changed_ids

    async def _find_removed(self, needs: Collection[RollbackNeed]) -> set[RollbackNeed]:
        """Return those that no longer exist. If Docker refuses to tell, an object is taken to exist."""
        removed: set[RollbackNeed] = set()
        for kind in KINDS:
            if needs_by_id := {need.id: need for need in needs if need.kind == kind}:
                with suppress(SwarmRefused):
                    listing = await self.get_unredacted(f"/{kind}s", filters(id=sorted(needs_by_id))) or ()
                    stored_ids = {stored["ID"] for stored in listing}
                    removed.update(need for id, need in needs_by_id.items() if id not in stored_ids)
        for need in needs:
            if need.kind == NETWORK and await self._is_network_removed(need.id):
                removed.add(need)
        return removed

    async def _is_network_removed(self, id: str) -> bool:
        try:  # the listing omits the swarm's own `host` and `bridge` networks
            await self.get(f"/networks/{id}")
        except SwarmRefused as error:
            # Docker also says "not found" if it cannot ask the leader, so make sure that it can.
            return error.status == HTTPStatus.NOT_FOUND and bool(await self._get_listing("/nodes"))
        return False

    async def _read_tasks(self, builder: SnapshotBuilder, service_ids: Collection[str] | None) -> set[str]:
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

        async def fetch(engine: SwarmEngine) -> bytes:
            # The engine would block until a time that is in the future by its own clock.
            info = JsonFields(await engine.request_json("GET", "/info"))
            end = min(until, info.time("SystemTime") or until)
            query = {"since": f"{min(max(since, 1), end):.9f}", "until": f"{end:.9f}", **filters(scope=["swarm"])}
            return await engine.get_bytes("/events", query)

        body = await self._failover.read(fetch, verifies=False)  # this works without a leader
        return [redacted(parse_json_object(line)) for line in body.splitlines()]

    @asynccontextmanager
    async def stream(self, path: str, query: Query = None) -> AsyncIterator[AsyncIterator[bytes]]:
        """Yield the body of a response that has no time limit, for events and logs.

        It raises SwarmUnreachable after a move to another context, or if the connection of any request breaks.
        """
        engine = await self.verify() if self.has_several_contexts else self._failover.current
        async with engine.stream(path, query) as chunks:
            yield chunks

    # -------------------------------------------------------------------------------------------------------- writing

    def require_write_access(self) -> None:
        if not self.write:
            raise ReadOnly(f"{self.name} is open read-only; to change it, use: swarmtui --docker {self.name} --write")

    def require_one_side(self) -> None:
        if self.sides:
            raise SwarmSplit(
                f"nothing was changed, because {describe_split(self.sides)}", advice=split_advice(self.sides)
            )

    async def get_for_update(self, path: str) -> Any:
        """Return unredacted JSON, to be changed and posted. It must never be displayed."""
        self.require_write_access()
        await self.ping()  # Refresh the API version, in case the engine was upgraded.
        return await self.get_unredacted(path)

    async def post(self, path: str, query: Query = None, body: Any = None, headers: Query = None) -> Any:
        return redacted(await self._write("POST", path, query, body, headers))

    async def delete(self, path: str, query: Query = None) -> None:
        await self._write("DELETE", path, query)

    @asynccontextmanager
    async def docker_command(self) -> AsyncIterator[Relay]:
        """Yield the way to a manager for a docker command that makes a change."""
        self.require_write_access()

        async def verified(engine: SwarmEngine) -> SwarmEngine:
            if engine.dialer.uses_ssh:
                await self._failover.verify(engine)
            else:  # each new connection resolves the context again, so check that one leads to the same swarm
                async with aclosing(SwarmEngine(engine.context)) as fresh:
                    await self._failover.verify(fresh)
            return engine

        socket_parent = await self.find_socket_parent()
        relay = Relay(await self._failover.read(verified, verifies=False), socket_parent)
        try:
            async with relay.serving():
                yield relay
        finally:
            self.changes_sent += relay.changes_sent

    async def ssh_relay(self, context: str) -> Relay | None:
        """Return a relay through the ssh login of one of the contexts, or None if that does not use ssh."""
        self.require_write_access()
        engine = self._engine_of(context)
        return Relay(engine, await self.find_socket_parent()) if engine.dialer.uses_ssh else None

    async def find_socket_parent(self) -> str:
        """Return the directory in which to serve a socket for the docker command."""
        if not self._socket_parent:
            self._socket_parent = await find_parent_for_docker(docker_environment())
        return self._socket_parent

    async def client_warning(self) -> str:
        """Return a warning if the docker command is older than the engine, or ""."""
        arguments = ["docker", "--host", NO_ENGINE, "version", "--format", "{{.Client.DefaultAPIVersion}}"]
        version = ""
        with trio.move_on_after(RESPONSE_LIMIT_S), suppress(OSError):  # the hand-over reports a missing docker
            process = await trio.run_process(
                arguments,
                env=docker_environment(),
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

    def _engine_of(self, context: str) -> SwarmEngine:
        return next(engine for engine in self._failover.engines if engine.context == context)

    async def _get_listing(self, path: str, query: Query = None) -> Listing:
        return await self._read(path, query, shape=RAW_LISTING) or []

    async def _read(self, path: str, query: Query = None, headers: Query = None, shape: Any = Any) -> Any:
        return await self._failover.read(
            lambda engine: engine.request_json("GET", path, query, headers=headers, shape=shape)
        )

    async def _write(self, method: str, path: str, query: Query = None, body: Any = None, headers: Query = None) -> Any:
        self.require_write_access()
        engine = await self.verify()
        self.changes_sent += 1
        try:
            return await engine.request_json(method, path, query, body, headers)
        except SwarmRefused as error:
            if error.status < HTTPStatus.INTERNAL_SERVER_ERROR:
                self.changes_sent -= 1
            raise
        except (SwarmUnreachable, NoSwarmLeader) as error:
            raise ChangeUnconfirmed.because(str(error)) from None
