"""Passes the requests for containers, images and volumes on to the container engine.

The engine is the one that plain `docker` would use in the caller's environment, never one that the cluster has
recorded. The caller therefore gets no access that they did not have, and if that engine refuses a request, its refusal
comes back unchanged.
"""

import re
from collections.abc import Iterable
from contextlib import suppress
from http import HTTPStatus
from typing import Any
from urllib.parse import quote, urlsplit

import attrs
import msgspec
import trio

from swarmtui.agent.containers.cleanup import record_engine
from swarmtui.agent.containers.cluster_lock import cluster_lock
from swarmtui.commands.cluster.resources.cluster_networks import Network, cluster_networks
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.docker_api.logs import task_logs
from swarmtui.commands.docker_api.posted_volumes import name_for_container, refuse_short_name
from swarmtui.commands.docker_api.reads import read_tables
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.place import Place
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.commands.interactive.containers import connect_to_engine
from swarmtui.commands.interactive.one_off import first_node_environment
from swarmtui.docker_swarm.api_messages import VERSION_PREFIX, ApiError, Forward, HttpRequest, Json, StreamedResponse
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.engine.address import NoEngine, find_engine, unreachable_text
from swarmtui.engine.api import EngineRefused
from swarmtui.engine.labels import CLUSTER, NODE, TASK
from swarmtui.engine.leftovers import node_engines
from swarmtui.engine.networks import ensure_network
from swarmtui.objects.networks import BUILT_IN_NETWORKS, CONTAINER_MODE, DEFAULT_NETWORK

ENGINE_PATHS = re.compile(r"/(containers|exec|images|volumes|build|commit|session|grpc|auth|system/df)(/.*)?")
_UPLOADS = re.compile(r"/(build|images/(load|create)|containers/[^/]+/archive)")


def is_upload(request: HttpRequest) -> bool:
    """Whether the request's body is an archive of any size, which is passed on as it arrives."""
    return request.method in ("POST", "PUT") and bool(_UPLOADS.fullmatch(VERSION_PREFIX.sub("", request.path)))


async def forward(place: Place, request: HttpRequest) -> Forward:
    return await _forward_as(place, request, request.target, request.body)


async def container_logs(context: Context, request: HttpRequest) -> Forward | StreamedResponse:
    """Answer `docker logs`.

    If a task's container has the log driver `none`, the engine has no output for it, so send what its node has stored.
    For any other container, pass the request on.
    """
    container = JsonFields(await ask_engine(context.place, lambda engine: engine.inspect(quote(request.name))) or {})
    labels = container["Config"].mapping("Labels")
    driver = container["HostConfig"]["LogConfig"].text("Type")
    if driver != "none" or not labels.get(NODE) or labels.get(CLUSTER) != context.cluster.manifest.id:
        return await forward(context.place, request)
    if request.get_time("until"):
        raise ApiError("--until is not supported by swarmtui for a task's container", HTTPStatus.NOT_IMPLEMENTED)
    return await task_logs(context, attrs.evolve(request, name=labels[TASK]))


async def refuse_volume_prune(context: Context, request: HttpRequest) -> Forward:
    """Refuse `docker volume prune`.

    The docker command says that it deletes only anonymous volumes, but an older engine deletes named ones too.
    """
    raise ApiError(
        "volume prune is not supported by swarmtui, because it would delete other projects' volumes too; "
        "name the volumes to delete with: docker volume rm NAME",
        HTTPStatus.NOT_IMPLEMENTED,
    )


async def remove_volume(context: Context, request: HttpRequest) -> Forward:
    await refuse_short_name(context, request.name)
    return await forward(context.place, request)


async def create_container(context: Context, request: HttpRequest) -> Forward:
    """Pass the request on with the engine's names for the cluster's networks and volumes."""
    body = request.json()
    host_config = body.get("HostConfig")
    networking = body.get("NetworkingConfig")
    if isinstance(host_config, dict):
        await _rename_volumes(context, host_config)
    mode = host_config.get("NetworkMode") if isinstance(host_config, dict) else None
    endpoints = networking.get("EndpointsConfig") if isinstance(networking, dict) else None
    if not isinstance(endpoints, dict):
        endpoints = {}
    requested_names = list(endpoints)
    if isinstance(mode, str):
        requested_names.append(mode)
    names = await _engine_names(context, request, requested_names)
    if not names and body == request.json():  # no network or volume needs another name
        return await forward(context.place, request)
    if isinstance(mode, str):
        body["HostConfig"]["NetworkMode"] = names.get(mode, mode)
    if endpoints:
        body["NetworkingConfig"]["EndpointsConfig"] = {
            names.get(name, name): endpoint for name, endpoint in endpoints.items()
        }
    return await _forward_as(context.place, request, request.target, msgspec.json.encode(body))


async def _rename_volumes(context: Context, host_config: Json) -> None:
    """Replace the names of the cluster's volumes in `host_config` with their names in the engine."""
    binds = _list_field(host_config, "Binds")
    mounts = _list_field(host_config, "Mounts")
    for index, bind in enumerate(binds):
        if isinstance(bind, str) and ":" in bind:
            source, rest = bind.split(":", 1)
            binds[index] = f"{await name_for_container(context, source)}:{rest}"
    for mount in mounts:
        match mount:
            case {"Type": "volume", "Source": str(source)}:
                mount["Source"] = await name_for_container(context, source)


def _list_field(owner: Json, key: str) -> list[Any]:
    value = owner.get(key)
    return value if isinstance(value, list) else []


async def connect_or_disconnect(context: Context, request: HttpRequest) -> Forward:
    engine_names = await _engine_names(context, request, [request.name])
    name = engine_names.get(request.name, request.name)
    prefix, _, action = request.target.partition("?")[0].rsplit("/", 2)
    return await _forward_as(context.place, request, f"{prefix}/{quote(name)}/{action}", request.body)


async def _engine_names(context: Context, request: HttpRequest, names: Iterable[str]) -> dict[str, str]:
    """Create each named network of the cluster in the engine. Map its name to the name that it has there."""
    requested_names = {name for name in names if not name.startswith(CONTAINER_MODE)} - {
        "",
        DEFAULT_NETWORK,
        *BUILT_IN_NETWORKS,
    }
    if not requested_names:  # Such a container needs no quorum.
        return {}
    networks = await cluster_networks(context.cluster, (await read_tables(context, "service")).services)
    engine_names = {}
    for network in networks:
        if network.name in requested_names:
            engine_names[network.name] = await _create_in_engine(context, request, network)
    return engine_names


async def _create_in_engine(context: Context, request: HttpRequest, network: Network) -> str:
    """Make sure that the network exists in the engine, and return its name there. Raises ApiError."""
    if not network.is_attachable:
        raise ApiError(f"network {network.name} not manually attachable", HTTPStatus.FORBIDDEN)
    manifest = context.cluster.manifest
    directory = context.cluster.directory
    env = first_node_environment(directory.parent, manifest, context.place.environment)
    try:
        async with connect_to_engine(_find_engine(context.place, request)) as engine, cluster_lock(env):
            created = await ensure_network(engine, network.spec, manifest, network.stack, fix_subnet=True)
            if not node_engines(directory):  # so that `down` removes the network
                record_engine(engine, env, {"HostConfig": {"Mounts": []}})
    except (TaskUnreachable, OSError) as error:
        raise ApiError(str(error), HTTPStatus.BAD_GATEWAY) from None
    return str(created["Name"])


async def _forward_as(place: Place, request: HttpRequest, target: str, body: bytes) -> Forward:
    """Connect to the engine, and return the response that sends it the request with this target and body."""
    address = _find_engine(place, request)
    try:
        # The docker command has negotiated its API version with swarmtui, not with the engine. The engine would refuse
        # a version above its own, so lower the version in the path if necessary.
        async with connect_to_engine(address) as engine:
            with suppress(EngineRefused):
                engine_minor = await engine.newest_version()
                requested_version = VERSION_PREFIX.match(target)
                if requested_version and 0 < engine_minor < int(requested_version[1].partition(".")[2]):
                    target = f"/v1.{engine_minor}{target[requested_version.end() :]}"
        return Forward(await _open_stream(address), target, body)
    except TaskUnreachable as error:
        raise _no_engine(request, error) from None
    except OSError as error:
        raise _no_engine(request, unreachable_text(address, error)) from None


async def _open_stream(address: str) -> trio.SocketStream:
    parts = urlsplit(address)
    if parts.scheme == "unix":
        return await trio.open_unix_socket(parts.path)
    return await trio.open_tcp_stream(parts.hostname or "", parts.port or 0)


def _find_engine(place: Place, request: HttpRequest) -> str:
    try:
        return find_engine(place.environment)
    except NoEngine as error:
        raise _no_engine(request, error) from None


def _no_engine(request: HttpRequest, reason: object) -> ApiError:
    # The words "not supported" make `docker inspect` try the next kind of object.
    line = f"{request.method} {VERSION_PREFIX.sub('', request.path)}"
    return ApiError(f"{line} is not supported by swarmtui without an engine: {reason}", HTTPStatus.NOT_IMPLEMENTED)
