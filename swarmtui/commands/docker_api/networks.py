"""Answers `docker network`, which `docker stack deploy` and `--network` depend on.

The cluster has no network objects: a spec includes the definitions of its networks, and a node creates them in the
container engine. So `network create` only saves a definition in the key-value store, for services to refer to. A
network's name is also its ID.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus

import attrs
import msgspec

from swarmtui.client.elections import read_consistent
from swarmtui.client.errors import Conflict
from swarmtui.commands.docker_api.fields import NETWORK, split_known_fields
from swarmtui.commands.docker_api.messages import ApiError, Json, Request, Response
from swarmtui.commands.docker_api.reads import filter_objects, find_object, read_tables
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.filters import Match, label_matches
from swarmtui.docker_swarm.fields import Fields
from swarmtui.engine.labels import name_with_id
from swarmtui.engine.networks import network_name, without_empty_values
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import BUILT_IN_NETWORKS, DEFAULT_NETWORK, AddressPool, NetworkSpec
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import check_secret_or_config_name
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.stacks import prefix_of, stack_of

KEY_PREFIX = "swarmtui/networks/"
SHORT_ID_LENGTH = 12


@attrs.frozen
class Network:
    """A network of the API. `spec` has the name that `stack` uses for it. `is_stored` marks one that the API made."""

    name: str
    spec: NetworkSpec = NetworkSpec()
    stack: str = ""
    labels: Mapping[str, str] = {}
    is_stored: bool = False

    @property
    def id(self) -> str:
        return self.name

    @property
    def driver(self) -> str:
        return self.name if self.name in BUILT_IN_NETWORKS else "overlay"

    def spec_for_stack(self, stack: str, manifest: Manifest) -> NetworkSpec:
        if stack == self.stack:
            return self.spec
        return attrs.evolve(self.spec, name=network_name(self.spec, manifest, self.stack))


FILTERS: Mapping[str, Match[Network]] = {
    "id": lambda network, id: network.id.startswith(id),
    "name": lambda network, name: name in network.name,
    "label": lambda network, label: label_matches(network.labels, label),
    "driver": lambda network, driver: driver == network.driver,
    "scope": lambda network, scope: scope == "swarm",
    "type": lambda network, kind: (kind == "builtin") == (network.name in BUILT_IN_NETWORKS),
}


def task_networks(task: TaskSpec, manifest: Manifest) -> Iterator[Network]:
    stack = stack_of(task.container_spec.labels)
    for one in task.container_spec.attachments if task.is_container else ():
        name = network_name(one.network, manifest, stack).removeprefix(name_with_id("", manifest))
        yield Network(name, one.network, stack)


async def all_networks(context: Context, services: Sequence[Service]) -> list[Network]:
    found = [Network(name) for name in (DEFAULT_NETWORK, *BUILT_IN_NETWORKS)]
    for service in services:
        found += task_networks(service.spec.task_template, context.cluster.manifest)
    for record in await read_consistent(context.cluster.kv.list, KEY_PREFIX):
        with suppress(ValueError, msgspec.DecodeError, ApiError):  # skip invalid entries: any client can write keys
            found.append(_parse_network(split_known_fields(msgspec.json.decode(record.value), NETWORK)[0]))
    return list({network.name: network for network in found}.values())


async def list_all(context: Context, request: Request) -> Response:
    networks = await all_networks(context, (await read_tables(context, "service")).services)
    return Response([_network_json(network) for network in filter_objects(networks, request.filters(), FILTERS)])


async def inspect(context: Context, request: Request) -> Response:
    networks = await all_networks(context, (await read_tables(context, "service")).services)
    return Response(_network_json(find_network(request.name, networks)))


async def create(context: Context, request: Request) -> Response:
    fields, ignored = split_known_fields(request.json(), NETWORK)
    if fields.get("Driver", "overlay") not in ("overlay", "bridge"):
        raise ApiError(f"network driver {fields['Driver']} is not supported", HTTPStatus.NOT_IMPLEMENTED)
    try:
        name = _parse_network(fields).name
    except ValueError as error:
        raise ApiError(str(error)) from None
    if name in (DEFAULT_NETWORK, *BUILT_IN_NETWORKS):
        raise ApiError(f"{name} is a pre-defined network and cannot be created", HTTPStatus.FORBIDDEN)
    try:
        await context.cluster.kv.cas(KEY_PREFIX + name, 0, msgspec.json.encode(fields))
    except Conflict:
        raise ApiError(f"network with name {name} already exists", HTTPStatus.CONFLICT) from None
    warning = f"swarmtui ignores {', '.join(ignored)}" if ignored else ""
    if "encrypted" in Fields(request.json())["Options"]:  # the docker command drops the warning of this response
        context.out.show(Note(f"network {name} is not encrypted: its traffic never leaves this machine"))
    return Response({"Id": name, "Warning": warning}, HTTPStatus.CREATED)


async def remove(context: Context, request: Request) -> Response:
    services = (await read_tables(context, "service")).services
    network = find_network(request.name, await all_networks(context, services))
    for service in services:
        if any(one.name == network.name for one in task_networks(service.spec.task_template, context.cluster.manifest)):
            raise ApiError(f"network {network.name} is in use by service {service.name}")
    if not network.is_stored:
        raise ApiError(f"{network.name} is a pre-defined network and cannot be removed", HTTPStatus.FORBIDDEN)
    await context.cluster.kv.delete(KEY_PREFIX + network.name)
    return Response(status=HTTPStatus.NO_CONTENT)


def find_network(name_or_id: str, networks: Sequence[Network]) -> Network:
    """Find a network by name or short ID. Other prefixes do not match, so `back` does not find `backend`."""
    matches = [one for one in networks if name_or_id in (one.name, one.id[:SHORT_ID_LENGTH])]
    return find_object("network", name_or_id, matches)


def _parse_network(fields: Json) -> Network:
    """Build a network from the fields of `network create`. Raises ValueError."""
    name, labels = check_secret_or_config_name(fields.get("Name", "")), fields.get("Labels", {})
    stack = stack_of(labels) if name.startswith(prefix_of(stack_of(labels))) else ""
    pools = tuple(map(_parse_address_pool, fields.get("IPAM", {}).get("Config", ())))
    spec = NetworkSpec(name.removeprefix(prefix_of(stack)), internal="Internal" in fields, pools=pools)
    return Network(name, spec, stack, labels, is_stored=True)


def _parse_address_pool(fields: Json) -> AddressPool:
    for name, text in fields.items():
        (ipaddress.ip_address if name == "Gateway" else ipaddress.ip_network)(text)
    return AddressPool(fields.get("Subnet", ""), fields.get("IPRange", ""), fields.get("Gateway", ""))


def _network_json(network: Network) -> Json:
    pools = ({"Subnet": pool.subnet, "IPRange": pool.ip_range, "Gateway": pool.gateway} for pool in network.spec.pools)
    return {
        "Name": network.name,
        "Id": network.id,
        "Scope": "swarm",
        "Driver": network.driver,
        "IPAM": {"Driver": network.spec.ipam_driver, "Config": [without_empty_values(pool) for pool in pools]},
        "Internal": network.spec.internal,
        "Labels": network.labels,
    }
