"""Defines the networks of a project and how a container is attached to them."""

from collections.abc import Mapping

import attrs

DEFAULT_NETWORK = "default"
SERVICE_MODE = "service:"  # followed by the service whose network namespace is shared
CONTAINER_MODE = "container:"
BUILT_IN_NETWORKS = ("host", "none", "bridge")


@attrs.frozen
class AddressPool:
    """One entry of a network's `ipam.config`."""

    subnet: str = ""
    ip_range: str = ""
    gateway: str = ""
    aux_addresses: Mapping[str, str] = attrs.field(factory=dict)


@attrs.frozen
class NetworkSpec:
    """A network. `key` is its name in the project's file, and `name` its name in the engine ("" derives one)."""

    key: str = DEFAULT_NETWORK
    name: str = ""
    external: bool = False
    driver: str = "bridge"
    driver_opts: Mapping[str, str] = attrs.field(factory=dict)
    internal: bool = False
    attachable: bool = False
    enable_ipv4: bool = True
    enable_ipv6: bool = False
    labels: Mapping[str, str] = attrs.field(factory=dict)
    ipam_driver: str = "default"
    ipam_options: Mapping[str, str] = attrs.field(factory=dict)
    pools: tuple[AddressPool, ...] = ()


@attrs.frozen
class NetworkAttachment:
    """A container's endpoint. It includes the network's definition, so that any node can create the network."""

    network: NetworkSpec = NetworkSpec()
    aliases: tuple[str, ...] = ()
    ipv4_address: str = ""
    ipv6_address: str = ""
    link_local_ips: tuple[str, ...] = ()
    mac_address: str = ""
    driver_opts: Mapping[str, str] = attrs.field(factory=dict)
    gw_priority: int = 0

    @property
    def addresses(self) -> list[str]:
        return [address for address in (self.ipv4_address, self.ipv6_address) if address]


def network_owner(network_mode: str) -> str:
    """Return `db` for `service:db`, and "" for any other mode."""
    return network_mode.removeprefix(SERVICE_MODE) if network_mode.startswith(SERVICE_MODE) else ""
