"""Answers `docker network`, which `docker stack deploy` and `--network` depend on.

The networks are the cluster's (`resources.cluster_networks`), those that plain `docker` made in the engine, and
`ingress`, which stands for the host process's forwarding of published ports.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from http import HTTPStatus

import msgspec

from swarmtui.client.errors import Conflict
from swarmtui.commands.cluster.query.filters import Match, apply_filters, label_matches
from swarmtui.commands.cluster.resources.cluster_networks import (
    KEY_PREFIX,
    SHORT_ID_LENGTH,
    Network,
    cluster_networks,
    parse_network,
    service_using,
)
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.docker_api.bridges import remove_bridge
from swarmtui.commands.docker_api.fields import NETWORK, split_known_fields
from swarmtui.commands.docker_api.network_json import INGRESS, members_json, network_json
from swarmtui.commands.docker_api.reads import find_object, read_tables
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Json, Response
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER
from swarmtui.engine.networks import find_network as find_in_engine
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import BUILT_IN_NETWORKS, DEFAULT_NETWORK, NetworkSpec
from swarmtui.objects.records import Service

FILTERS: Mapping[str, Match[Network]] = {
    "id": lambda network, id: network.id.startswith(id),
    "name": lambda network, name: name in network.name,
    "label": lambda network, label: label_matches(network.labels, label),
    "driver": lambda network, driver: driver == network.driver,
    "scope": lambda network, scope: scope == network.scope,
    "type": lambda network, kind: (kind == "builtin") == (network.name in BUILT_IN_NETWORKS),
}


async def all_networks(context: Context, services: Sequence[Service]) -> list[Network]:
    """Return the networks that a service can join. Of two networks with the same name, the cluster's is used."""
    networks = list(await ask_engine(context.place, _engine_networks) or ())
    networks += await cluster_networks(context.cluster, services)
    return list({network.name: network for network in networks}.values())


async def _engine_networks(engine: Engine) -> list[Network]:
    """Return the networks that were created in the engine itself, and not by any cluster.

    Their labels are dropped. `docker stack rm` finds a stack's networks by label, and must never remove one of these.
    """
    networks = []
    for fields in await engine.list_networks({}):
        is_of_a_cluster = CLUSTER in (fields.get("Labels") or {})
        if not is_of_a_cluster and fields.get("Scope") != "swarm":
            name = fields["Name"]
            networks.append(Network(name, NetworkSpec(name, name, external=True)))
    return networks


async def _listed_networks(context: Context, services: Sequence[Service]) -> list[Network]:
    """Return the networks that `docker network ls` shows: those that a service can join, and `ingress`."""
    networks = await all_networks(context, services)
    return networks if any(network.name == INGRESS.name for network in networks) else [*networks, INGRESS]


async def list_all(context: Context, request: HttpRequest) -> Response:
    networks = await _listed_networks(context, (await read_tables(context, "service")).services)
    return Response([network_json(network) for network in apply_filters(networks, request.filters(), FILTERS)])


async def inspect(context: Context, request: HttpRequest) -> Response:
    tables = await read_tables(context, "service", "task")
    manifest = context.cluster.manifest
    network = find_network(request.name, await _listed_networks(context, tables.services))
    in_engine = await ask_engine(context.place, partial(_inspect_in_engine, network, manifest)) or {}
    members = members_json(network, in_engine, tables, manifest, verbose=request.get_flag("verbose"))
    return Response(network_json(network) | members)


async def _inspect_in_engine(network: Network, manifest: Manifest, engine: Engine) -> Json | None:
    if network is INGRESS or network.name in BUILT_IN_NETWORKS:
        return None
    listed_network = await find_in_engine(engine, network.spec, manifest, network.stack)
    if not listed_network:
        return None
    return await engine.network(listed_network["Id"])  # A listing leaves out the containers.


async def create(context: Context, request: HttpRequest) -> Response:
    fields, ignored = split_known_fields(request.json(), NETWORK)
    if fields.get("Driver", "overlay") not in ("overlay", "bridge"):
        raise ApiError(f"network driver {fields['Driver']} is not supported", HTTPStatus.NOT_IMPLEMENTED)
    if fields.get("Driver") == "bridge":  # In Docker, any container can join a bridge.
        fields["Attachable"] = True
    definition = msgspec.json.encode(fields)
    try:
        network = parse_network(definition)
    except ValueError as error:
        raise ApiError(str(error)) from None
    name = network.name
    if name in (DEFAULT_NETWORK, *BUILT_IN_NETWORKS):
        raise ApiError(f"{name} is a pre-defined network and cannot be created", HTTPStatus.FORBIDDEN)
    existing_networks = await cluster_networks(context.cluster, (await read_tables(context, "service")).services)
    if all(existing.name != name for existing in existing_networks):
        # An earlier network of this name may have left its bridge.
        await remove_bridge(context, network)
    try:
        await context.cluster.kv.cas(KEY_PREFIX + name, 0, definition)
    except Conflict:
        raise ApiError(f"network with name {name} already exists", HTTPStatus.CONFLICT) from None
    warning = f"swarmtui ignores {', '.join(ignored)}" if ignored else ""
    # The docker command does not print the warning of this response, so show this one as a note.
    if "encrypted" in JsonFields(request.json())["Options"]:
        context.out.show(Note(f"network {name} is not encrypted: its traffic never leaves this machine"))
    return Response({"Id": network.id, "Warning": warning}, HTTPStatus.CREATED)


async def remove(context: Context, request: HttpRequest) -> Response:
    services = (await read_tables(context, "service")).services
    network = find_network(request.name, await _listed_networks(context, services))
    await _refuse_if_used(context, network)
    if network.spec.external:
        raise ApiError(f"network {network.name} is the engine's; remove it with plain docker", HTTPStatus.FORBIDDEN)
    if not network.is_stored:
        raise ApiError(f"{network.name} is a pre-defined network and cannot be removed", HTTPStatus.FORBIDDEN)
    await remove_bridge(context, network)
    await _refuse_if_used(context, network)  # A service may have joined during the wait.
    await context.cluster.kv.delete(KEY_PREFIX + network.name)
    return Response(status=HTTPStatus.NO_CONTENT)


async def _refuse_if_used(context: Context, network: Network) -> None:
    if service := service_using(network, (await read_tables(context, "service")).services, context.cluster.manifest):
        raise ApiError(f"network {network.name} is in use by service {service.name}")


def find_network(name_or_id: str, networks: Sequence[Network]) -> Network:
    """Find a network by name, ID or short ID. Other prefixes do not match, so `back` does not find `backend`."""
    matches = [
        network for network in networks if name_or_id in (network.name, network.id, network.id[:SHORT_ID_LENGTH])
    ]
    return find_object("network", name_or_id, matches)
