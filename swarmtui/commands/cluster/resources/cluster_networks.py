"""Lists the cluster's networks: those that its services use, and those that `swarmtui docker network create` made.

The cluster has no network objects: a spec includes the definitions of its networks, and a node creates them in the
container engine. So `network create` only saves a definition in the key-value store, for services to refer to.
"""

import hashlib
import ipaddress
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

import attrs
import msgspec
from msgspec import Struct

from swarmtui.client.elections import read_consistent
from swarmtui.engine.labels import name_with_id, network_name
from swarmtui.objects.identifiers import ID_LENGTH
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import BUILT_IN_NETWORKS, DEFAULT_NETWORK, AddressPool, NetworkSpec
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import check_secret_or_config_name
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.stacks import prefix_of, stack_of
lazy from swarmtui.client.cluster import Cluster

KEY_PREFIX = "swarmtui/networks/"
SHORT_ID_LENGTH = 12


class Network(Struct, frozen=True):
    """A network. `spec` has the name that `stack` uses for it.

    `is_stored` marks one that `network create` made.
    """

    name: str
    spec: NetworkSpec = NetworkSpec()
    stack: str = ""
    labels: Mapping[str, str] = {}
    is_stored: bool = False
    is_attachable: bool = True

    @property
    def id(self) -> str:
        """The network's name if that is short, and otherwise a digest of it.

        The docker command truncates IDs, and a truncated name could be the ID of another network.
        """
        is_short = len(self.name) <= SHORT_ID_LENGTH
        return self.name if is_short else hashlib.sha256(self.name.encode()).hexdigest()[:ID_LENGTH]

    @property
    def driver(self) -> str:
        if self.name in BUILT_IN_NETWORKS:
            return "null" if self.name == "none" else self.name
        return self.spec.driver if self.spec.external else "overlay"

    @property
    def scope(self) -> str:
        """The engine's own bridges count as the swarm's, or `docker stack deploy` would refuse to join them."""
        return "local" if self.name in BUILT_IN_NETWORKS else "swarm"

    def spec_for_stack(self, stack: str, manifest: Manifest) -> NetworkSpec:
        """Return the spec by which a service of `stack` joins this network. Other stacks need its full name."""
        if stack == self.stack:
            return self.spec
        return attrs.evolve(self.spec, name=network_name(self.spec, manifest, self.stack))


class _Pool(msgspec.Struct, frozen=True):
    Subnet: str = ""
    IPRange: str = ""
    Gateway: str = ""


class _Addresses(msgspec.Struct, frozen=True):
    Config: tuple[_Pool, ...] = ()


class _Definition(msgspec.Struct, frozen=True):
    """A stored network, in the fields of Docker's request."""

    Name: str = ""
    Labels: dict[str, str] = {}
    Internal: bool = False
    Attachable: bool = False
    IPAM: _Addresses = _Addresses()


def parse_network(definition: bytes) -> Network:
    """Build a network from the JSON of `network create`. Raises ValueError."""
    try:
        fields = msgspec.json.decode(definition, type=_Definition)
    except msgspec.DecodeError as error:
        raise ValueError(str(error)) from None
    name = check_secret_or_config_name(fields.Name)
    labels = fields.Labels
    stack = stack_of(labels) if name.startswith(prefix_of(stack_of(labels))) else ""
    pools = tuple(map(_parse_address_pool, fields.IPAM.Config))
    spec = NetworkSpec(name.removeprefix(prefix_of(stack)), internal=fields.Internal, pools=pools)
    return Network(name, spec, stack, labels, is_stored=True, is_attachable=fields.Attachable)


def _parse_address_pool(pool: _Pool) -> AddressPool:
    for text in filter(None, (pool.Subnet, pool.IPRange)):
        ipaddress.ip_network(text)
    if pool.Gateway:
        ipaddress.ip_address(pool.Gateway)
    return AddressPool(pool.Subnet, pool.IPRange, pool.Gateway)


def task_networks(task: TaskSpec, manifest: Manifest) -> Iterator[Network]:
    if not task.is_container:
        return
    stack = stack_of(task.container_spec.labels)
    for attachment in task.container_spec.attachments:
        name = network_name(attachment.network, manifest, stack).removeprefix(name_with_id("", manifest))
        is_attachable = not stack or attachment.network.attachable or attachment.network.external
        yield Network(name, attachment.network, stack, is_attachable=is_attachable)


def service_using(network: Network, services: Iterable[Service], manifest: Manifest) -> Service | None:
    for service in services:
        used_networks = task_networks(service.spec.task_template, manifest)
        if any(used_network.name == network.name for used_network in used_networks):
            return service
    return None


async def stored_networks(cluster: Cluster) -> list[Network]:
    networks = []
    for record in await read_consistent(cluster.kv.list, KEY_PREFIX):
        with suppress(ValueError):  # skip invalid entries: any client can write keys
            networks.append(parse_network(record.value))
    return networks


async def cluster_networks(cluster: Cluster, services: Iterable[Service]) -> list[Network]:
    networks = [Network(name) for name in (DEFAULT_NETWORK, *BUILT_IN_NETWORKS)]
    used_networks = [
        network for service in services for network in task_networks(service.spec.task_template, cluster.manifest)
    ]
    # A network's own stack comes last, so that its definition wins over another stack's reference to it.
    networks += sorted(used_networks, key=lambda network: not network.spec.name)
    networks += await stored_networks(cluster)
    return list({network.name: network for network in networks}.values())
