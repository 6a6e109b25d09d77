"""Attaches a container to its networks, or to the network namespace of another service."""

import contextlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import trio
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.agent.containers.cluster_lock import cluster_lock
from swarmtui.agent.containers.discovery import NamedEndpoint, starts_with_names
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.sharing import PEER_LIMIT_S
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.hosts_file import (
    BRIDGE_NAME,
    HostsFile,
    read_bridges,
    stack_file_path,
    wait_for_bridge_listener,
)
from swarmtui.engine.labels import CLUSTER, NODE, SERVICE, compose_container_name
from swarmtui.engine.networks import (
    enable_mac_addresses,
    ensure_network,
    find_network,
    has_fixed_subnet,
    without_empty_values,
)
from swarmtui.engine.virtual_machine import local_bridge_address
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.networks import CONTAINER_MODE, DEFAULT_NETWORK, NetworkAttachment, network_owner
from swarmtui.objects.specs import ALIASES_LABEL, TESTED_PROJECT_LABEL
from swarmtui.objects.stacks import TASKS_PREFIX, prefix_of, service_aliases
from swarmtui.storage.files import replace_file

HOSTS = "/etc/hosts"
PEER_POLL_S = 1.0


class NamespaceOwner(Struct, frozen=True):
    """A container whose network namespace this task joins. It gets a new namespace each time it starts."""

    service: str
    cluster_id: str
    id: str
    started_at: str

    async def wait_until_replaced(self, engine: Engine) -> None:
        while True:
            await trio.sleep(PEER_POLL_S)
            with contextlib.suppress(EngineAway, EngineRefused):
                running = await _running_peers(engine, self.service, self.cluster_id)
                if running and self not in running:
                    return


class Networking(Struct, frozen=True):
    """A container's network settings. `mode` is the engine's NetworkMode; `endpoints` is keyed by network name.

    `discovery_endpoints` has the endpoints on which the service's names follow the task's health.
    """

    mode: str = "default"
    endpoints: Mapping[str, Mapping[str, Any]] = {}
    hosts: HostsFile | None = None
    peer: NamespaceOwner | None = None
    discovery_endpoints: Mapping[str, NamedEndpoint] = {}

    @property
    def has_later_mac(self) -> bool:
        """Whether a network other than the first has a MAC address, which most engines take only at the creation."""
        return any("MacAddress" in endpoint for name, endpoint in self.endpoints.items() if name != self.mode)

    def add_to(self, config: Mapping[str, Any]) -> dict[str, Any]:
        """Return `config` with the first network added. Before Docker 25, creation accepts only one network."""
        host_config = {**config["HostConfig"], "NetworkMode": self.mode}
        if self.hosts is not None and all(mount["Target"] != HOSTS for mount in host_config["Mounts"]):
            mount = {"Type": "bind", "Source": str(self.hosts.path), "Target": HOSTS}
            access = {"ReadOnly": True} if host_config.get("ReadonlyRootfs") else {}
            host_config["Mounts"] = [*host_config["Mounts"], {**mount, **access}]
        first_endpoint = {name: endpoint for name, endpoint in self.endpoints.items() if name == self.mode}
        return {
            **config,
            **without_empty_values({"MacAddress": first_endpoint.get(self.mode, {}).get("MacAddress")}),
            "HostConfig": host_config,
            "NetworkingConfig": {"EndpointsConfig": self.endpoints if self.has_later_mac else first_endpoint},
        }

    async def connect(self, engine: Engine, container: str) -> None:
        """Connect the remaining networks before the container starts. Safe to repeat."""
        if self.hosts is not None:
            self.hosts.set_own_addresses(())  # The addresses of an earlier run may now be another container's.
        if len(self.endpoints) > 1:
            connected = (await engine.inspect(container))["NetworkSettings"]["Networks"]
            for name, endpoint in self.endpoints.items():
                if name not in connected:
                    await engine.connect_network(name, container, endpoint)

    async def add_own_name(self, engine: Engine, container: str) -> None:
        """Add the container's `hostname` to its hosts file. The engine chooses the addresses only when it starts."""
        if self.hosts is not None and self.hosts.own_name:
            with contextlib.suppress(EngineAway, EngineRefused):  # The wait for the container's exit reports these.
                endpoints = ((await engine.inspect(container))["NetworkSettings"]["Networks"] or {}).values()
                addresses = [endpoint.get(key) for endpoint in endpoints for key in ("IPAddress", "GlobalIPv6Address")]
                self.hosts.set_own_addresses([address for address in addresses if address])

    async def keep_hosts_updated(self, engine: Engine, container: str) -> None:
        assert self.hosts is not None
        await self.add_own_name(engine, container)  # `docker restart` may have changed the addresses.
        await self.hosts.keep_updated()


async def prepare_networking(
    engine: Engine, env: TaskEnvironment, plan: ContainerPlan, *, as_service: bool = True, cluster_runs: bool = True
) -> Networking:
    """Create the missing networks and return the container's settings. Raises EngineRefused, EngineAway and OSError.

    With `as_service`, the container gets its service's aliases and fixed addresses.

    Without `cluster_runs`, as for a `run` while the cluster is down, no network is created and only external ones are
    joined.
    """
    spec = plan.task.spec.container_spec
    if service := network_owner(spec.network_mode):
        peer = await _wait_for_peer(engine, prefix_of(plan.stack) + service, env.manifest.id)
        return Networking(CONTAINER_MODE + peer.id, peer=peer)
    if spec.network_mode:
        return Networking(spec.network_mode)
    if not cluster_runs:
        return await _external_networking(engine, plan)
    endpoints = {}
    discovery_endpoints = {}
    bridge = ""
    has_swarm_rules = not is_compose_container(plan.task.spec)
    async with cluster_lock(env):
        for attachment in spec.attachments:
            network = await ensure_network(
                engine, attachment.network, env.manifest, plan.stack, fix_subnet=has_swarm_rules
            )
            name = network["Name"]
            settings = _endpoint_settings(attachment, plan)
            if as_service:
                endpoint = _service_endpoint(attachment, plan, env)
                settings = endpoint.with_names()
                if has_swarm_rules and await _can_reconnect(engine, network, attachment, plan):
                    discovery_endpoints[name] = endpoint
                    settings = settings if starts_with_names(plan) else endpoint.without_names(plan.name)
            endpoints[name] = settings
            # Do not expose process tasks on an external network, unless it is the project's default network.
            if not attachment.network.external or attachment.network.key == DEFAULT_NETWORK:
                bridge = bridge or local_bridge_address(network)
        if bridge:
            _register_bridge(bridge, env.state_directory, plan.stack)
    hosts = None
    if bridge:
        hosts = await _create_hosts_file(bridge, env, plan)
    networking = Networking(next(iter(endpoints)), endpoints, hosts, discovery_endpoints=discovery_endpoints)
    if networking.has_later_mac:
        await enable_mac_addresses(engine, plan.task.service_name, spec.attachments)
    return networking


async def _can_reconnect(
    engine: Engine, network: Mapping[str, Any], attachment: NetworkAttachment, plan: ContainerPlan
) -> bool:
    """Whether a node can reconnect the container with the same addresses. A container of `run` has no node."""
    if not (has_fixed_subnet(network) and plan.task.node_id):
        return False
    has_fixed_mac = attachment.mac_address or plan.config.get("MacAddress")
    return not has_fixed_mac or await engine.can_connect_with_mac()


async def _external_networking(engine: Engine, plan: ContainerPlan) -> Networking:
    """Return settings that join only external networks. No cluster is running, so new ones would be left behind."""
    attachments = plan.task.spec.container_spec.attachments
    endpoints = {}
    for attachment in attachments:
        if network := await find_network(engine, attachment.network, None, plan.stack):
            endpoints[network["Name"]] = _endpoint_settings(attachment, plan)
    fallback = "none" if all(attachment.network.internal for attachment in attachments) else "default"
    return Networking(next(iter(endpoints), fallback), endpoints)


def _endpoint_settings(attachment: NetworkAttachment, plan: ContainerPlan) -> dict[str, Any]:
    links = list(plan.task.spec.container_spec.links)  # Links survive the replacement of their target container.
    return without_empty_values(
        {"Links": links, "DriverOpts": dict(attachment.driver_opts), "GwPriority": attachment.gw_priority}
    )


def _service_endpoint(attachment: NetworkAttachment, plan: ContainerPlan, env: TaskEnvironment) -> NamedEndpoint:
    """Return a task's endpoint on one network: its own aliases and fixed addresses, and its service's names."""
    task = plan.task
    service_names = dict.fromkeys((*service_aliases(plan.stack, task.service_name), *attachment.aliases))
    if not is_compose_container(task.spec):
        service_names |= dict.fromkeys([TASKS_PREFIX + name for name in service_names])
    container_names = plan.config["Labels"].get(ALIASES_LABEL, "").split()
    if task.slot and not plan.stack:
        # On an external network, the project's own name belongs to the development cluster's container.
        project = "" if attachment.network.external else plan.config["Labels"].get(TESTED_PROJECT_LABEL, "")
        container_names += [
            compose_container_name(task.service_name, task.slot, env.manifest, name) for name in ("", project)
        ]
    identity = {
        "Aliases": [name for name in dict.fromkeys(container_names) if name not in service_names],
        "IPAMConfig": _fixed_addresses(attachment),
        "MacAddress": attachment.mac_address,
    }
    return NamedEndpoint(_endpoint_settings(attachment, plan) | without_empty_values(identity), tuple(service_names))


def _fixed_addresses(attachment: NetworkAttachment) -> dict[str, Any]:
    addresses = {
        "IPv4Address": attachment.ipv4_address,
        "IPv6Address": attachment.ipv6_address,
        "LinkLocalIPs": attachment.link_local_ips,
    }
    return without_empty_values(addresses)


async def prepare_step_networking(engine: Engine, env: TaskEnvironment, plan: ContainerPlan) -> Networking:
    """Return the settings for a step: the service's fixed addresses, as in Compose, but not its names.

    An address that the engine chooses may be one that another service has fixed. The MAC address goes with a fixed
    address, so that the neighbours' ARP caches stay right for the service. Raises like `prepare_networking`.
    """
    networking = await prepare_networking(engine, env, plan, as_service=False)
    endpoints = dict(networking.endpoints)
    for name, attachment in zip(networking.endpoints, plan.task.spec.container_spec.attachments, strict=False):
        if attachment.addresses:
            mac_of_service = plan.config.get("MacAddress") if name == networking.mode else ""
            identity = {
                "IPAMConfig": _fixed_addresses(attachment),
                "MacAddress": attachment.mac_address or mac_of_service,
            }
            endpoints[name] = {**endpoints[name], **without_empty_values(identity)}
    return replace(networking, endpoints=endpoints)


def _register_bridge(bridge: str, directory: Path, stack: str) -> None:
    """Record the bridge's address in a file, so that the host process listens on it for process tasks."""
    bridges = [str(interface) for interface in read_bridges(directory, stack)]
    if bridge not in bridges:
        replace_file(
            stack_file_path(directory, BRIDGE_NAME, stack), " ".join((*bridges, bridge)).encode(), durable=False
        )


async def _create_hosts_file(bridge: str, env: TaskEnvironment, plan: ContainerPlan) -> HostsFile:
    gateway = bridge.partition("/")[0]
    await wait_for_bridge_listener(env.state_directory, gateway, plan.stack)
    links = plan.task.spec.container_spec.links
    hostname = plan.config.get("Hostname", "")
    domain = plan.config.get("Domainname")
    own_name = f"{hostname}.{domain}" if hostname and domain else hostname
    hosts = HostsFile(plan.directory / "hosts", env.state_directory, gateway, plan.stack, links, own_name)
    hosts.make(plan.config["HostConfig"].get("ExtraHosts") or ())
    return hosts


async def _wait_for_peer(engine: Engine, service: str, cluster_id: str) -> NamespaceOwner:
    """Wait until the service has a running container. Return the newest, because an update stops the older ones."""
    with trio.move_on_after(PEER_LIMIT_S):
        while not (running := await _running_peers(engine, service, cluster_id)):  # noqa: ASYNC110  (polls the engine)
            await trio.sleep(PEER_POLL_S)
        return max(running, key=lambda peer: peer.started_at)
    raise EngineRefused(404, f"cannot share the network of {service}: it has no running container")


async def _running_peers(engine: Engine, service: str, cluster_id: str) -> list[NamespaceOwner]:
    containers = await engine.list_containers({CLUSTER: cluster_id, SERVICE: service}, status=("running", "paused"))
    peers = []
    for container in containers:
        if not container["Labels"].get(NODE):  # Those of `swarmtui run` have no node label.
            continue
        id = container["Id"]
        try:
            peers.append(NamespaceOwner(service, cluster_id, id, (await engine.inspect(id))["State"]["StartedAt"]))
        except EngineRefused as error:
            if error.status != 404:  # An update may have removed it since the listing.
                raise
    return peers
