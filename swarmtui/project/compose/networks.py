"""Parses a project's `networks` and the service keys that refer to networks or to other containers."""

import ipaddress
import re
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import attrs

from swarmtui.objects.fixed_ports import why_limited_to_one_task
from swarmtui.objects.networks import (
    BUILT_IN_NETWORKS,
    CONTAINER_MODE,
    DEFAULT_NETWORK,
    SERVICE_MODE,
    AddressPool,
    NetworkAttachment,
    NetworkSpec,
    network_owner,
)
from swarmtui.objects.specs import ContainerSpec, Dependency, EndpointSpec, ServiceSpec
from swarmtui.parsing.tables import FileTable, as_scalar_text, as_text, describe_value, typo_hint

NETWORK_KEYS = ("networks", "network_mode", "links", "external_links")

_FLAGS = {"internal": False, "attachable": False, "enable_ipv4": True, "enable_ipv6": False}
_DEFINITION_KEYS = ("name", "external", "driver", "driver_opts", "labels", "ipam", *_FLAGS)
_ADDRESS_KEYS = ("ipv4_address", "ipv6_address")
_ATTACHMENT_KEYS = (
    *("aliases", "link_local_ips", "mac_address", "driver_opts", "priority", "gw_priority", "interface_name"),
    *_ADDRESS_KEYS,
)
_INTERFACE_OPTION = "com.docker.network.endpoint.ifname"
_MAC_ADDRESS = re.compile(r"[0-9a-f]{2}([:-][0-9a-f]{2}){5}", re.IGNORECASE)
_PRIORITY_MIN = -(2**31)


def with_networks(
    services: Mapping[str, ServiceSpec], top: FileTable, notes: dict[str, None]
) -> dict[str, ServiceSpec]:
    """Return the services with their network settings. `top` is the whole file. Warnings are added to `notes`."""
    declared = {}
    for key, value in top.read("networks", _as_table_by_name, dict[str, Any]()).items():
        with top.problems.collecting():
            declared[key] = _read_network(key, FileTable(value, f"networks.{key}", _DEFINITION_KEYS, top.problems))
    result = dict(services)
    owners: dict[tuple[str, str], str] = {}  # the service that uses each fixed address, by network and address
    for name, spec in services.items():
        network_keys = {key: value for key, value in top.raw("services")[name].items() if key.lower() in NETWORK_KEYS}
        table = FileTable(network_keys, f"services.{name}", NETWORK_KEYS, top.problems)
        warnings: list[str] = []
        if not spec.task_template.is_container:
            top.problems.skipped.update(map(table.at, network_keys))
            continue
        with top.problems.collecting():
            result[name] = _with_network_settings(spec, table, declared, services, warnings)
        notes.update(dict.fromkeys(f"{name}: {text}" for text in warnings))
        for attachment in result[name].task_template.container_spec.networks:
            for address in attachment.addresses:
                owner = owners.setdefault((attachment.network.key, address), name)
                if owner != name:
                    table.refuse(f"networks.{attachment.network.key}", f"address {address} is already used by {owner}")
    return result


def _with_network_settings(
    spec: ServiceSpec,
    table: FileTable,
    declared: Mapping[str, NetworkSpec],
    services: Mapping[str, ServiceSpec],
    warnings: list[str],
) -> ServiceSpec:
    """Return a container service with its networks, its links and the dependencies that they imply.

    `declared` holds the project's top-level networks. Warnings are appended to `warnings`.
    """
    mode, attachments = _read_mode_and_networks(table, declared)
    peer = network_owner(mode)
    if peer in services and not services[peer].task_template.is_container:
        warnings.append(f"network_mode is ignored because {peer} is a process; connect to it by name, not at localhost")
        mode = ""
        peer = ""
        attachments = _read_attachments(table, declared)
    links: tuple[str, ...] = table.read("links", _as_strings, ())
    external_links: tuple[str, ...] = table.read("external_links", _as_strings, ())
    if mode and (links or external_links):
        warnings.append(f"links only set the start order with network_mode {mode}; their names do not resolve")

    depends_on = {dependency.service: dependency for dependency in spec.depends_on}
    keys_by_service = {link.partition(":")[0]: "links" for link in links}  # the key that names each needed service
    if peer:
        keys_by_service[peer] = "network_mode"
    for needed_service, key in keys_by_service.items():
        if needed_service not in services:
            table.refuse(key, f"no such service: {needed_service}", partial(typo_hint, needed_service, services))
            continue
        dependency = depends_on.get(needed_service, Dependency(needed_service))
        # A replaced container gets a new network namespace, so the services that share it must restart too.
        depends_on[needed_service] = attrs.evolve(dependency, restart=dependency.restart or needed_service == peer)

    aliased = tuple(link for link in (*links, *external_links) if ":" in link)
    container = attrs.evolve(spec.task_template.container_spec, network_mode=mode, networks=attachments, links=aliased)
    template = attrs.evolve(spec.task_template, container_spec=container)
    connected = attrs.evolve(spec, task_template=template, depends_on=tuple(depends_on.values()))
    why = _why_no_ports(container)
    if spec.endpoint_spec.ports and why:
        warnings.append(f"ports are not published because {why}")
        connected = attrs.evolve(connected, endpoint_spec=EndpointSpec())
    why = why_limited_to_one_task(connected)
    # Report this only if the networks are the cause. `read_service` has reported any other.
    if why and not why_limited_to_one_task(spec):
        table.refuse("networks", why)
    return connected


def _why_no_ports(container: ContainerSpec) -> str:
    """Return why the container cannot publish ports, or "" if it can."""
    mode = container.network_mode
    if mode in ("host", "none") or mode.startswith((SERVICE_MODE, CONTAINER_MODE)):
        return f"its network_mode is {mode}"
    if container.networks and all(attachment.network.internal for attachment in container.networks):
        return "all its networks are internal"
    return ""


def _read_mode_and_networks(
    table: FileTable, declared: Mapping[str, NetworkSpec]
) -> tuple[str, tuple[NetworkAttachment, ...]]:
    """Return the service's network mode and its networks. With a mode, it has no networks."""
    if mode := table.text("network_mode", ""):
        if mode in (SERVICE_MODE, CONTAINER_MODE):
            table.refuse("network_mode", f"needs a name after {mode!r}")
        if table.raw("networks"):
            table.refuse("network_mode", "cannot be combined with networks")
        return mode, ()
    attachments = _read_attachments(table, declared)
    # A stack file selects a network mode by attaching the service to a single built-in network.
    if len(attachments) == 1 and attachments[0].network.name in BUILT_IN_NETWORKS:
        return attachments[0].network.name, ()
    return "", attachments


def _read_attachments(table: FileTable, declared: Mapping[str, NetworkSpec]) -> tuple[NetworkAttachment, ...]:
    """Return a service's networks by priority and then name, or () if it just uses the default network."""
    ranked = {}
    networks = table.read("networks", _as_table_by_name, None) or {DEFAULT_NETWORK: {}}
    for key, value in networks.items():
        options = FileTable(value, table.at(f"networks.{key}"), _ATTACHMENT_KEYS, table.problems)
        rank = -options.integer("priority", 0, low=_PRIORITY_MIN), key
        ranked[rank] = _read_attachment(options, declared.get(key, NetworkSpec(key)))
    attachments = tuple(ranked[rank] for rank in sorted(ranked))
    return () if attachments == (NetworkAttachment(),) else attachments


def _read_attachment(table: FileTable, network: NetworkSpec) -> NetworkAttachment:
    interface = table.text("interface_name", "")
    attachment = NetworkAttachment(
        network,
        aliases=table.read("aliases", _as_strings, ()),
        ipv4_address=table.read("ipv4_address", _validating_reader(ipaddress.IPv4Address, "IPv4 address"), ""),
        ipv6_address=table.read("ipv6_address", _validating_reader(ipaddress.IPv6Address, "IPv6 address"), ""),
        link_local_ips=table.read("link_local_ips", lambda value: tuple(map(_address, _as_strings(value))), ()),
        mac_address=table.read("mac_address", read_mac_address, ""),
        driver_opts=table.pairs("driver_opts") | ({_INTERFACE_OPTION: interface} if interface else {}),
        gw_priority=table.integer("gw_priority", 0, low=_PRIORITY_MIN),
    )
    subnets = [ipaddress.ip_network(pool.subnet, strict=False) for pool in network.pools if pool.subnet]
    if not subnets:
        return attachment
    for key in _ADDRESS_KEYS:
        address = getattr(attachment, key)
        if address and not any(ipaddress.ip_address(address) in subnet for subnet in subnets):
            table.refuse(key, f"{address} is outside the network's subnets ({', '.join(map(str, subnets))})")
    return attachment


def _read_network(key: str, table: FileTable) -> NetworkSpec:
    name = table.text("name", "")
    if isinstance(table.raw("external"), dict):  # the older `external: {name: NAME}`
        return NetworkSpec(key, table.table("external", ("name",)).text("name", name or key), external=True)
    if table.flag("external", False):
        return NetworkSpec(key, name or key, external=True)
    ipam = table.table("ipam", ("driver", "config", "options"))
    pools = [
        FileTable(value, ipam.at(f"config[{position}]"), attrs.fields_dict(AddressPool), table.problems)
        for position, value in enumerate(ipam.read("config", _as_list, list[Any]()))
    ]
    driver = table.text("driver", "") or "bridge"
    options = table.pairs("driver_opts")
    if driver == "overlay":  # use a bridge: all nodes share one engine, which need not be in swarm mode
        driver = "bridge"
        options = {}
    flags: dict[str, Any] = {flag: table.flag(flag, default) for flag, default in _FLAGS.items()}
    return NetworkSpec(
        key,
        name,
        driver=driver,
        driver_opts=options,
        labels=table.pairs("labels"),
        ipam_driver=ipam.text("driver", "default"),
        ipam_options=ipam.pairs("options"),
        pools=tuple(map(_read_pool, pools)),
        **flags,
    )


def _read_pool(table: FileTable) -> AddressPool:
    return AddressPool(
        table.read("subnet", _subnet, ""),
        table.read("ip_range", _subnet, ""),
        table.read("gateway", _address, ""),
        table.pairs("aux_addresses"),
    )


def _as_table_by_name(value: Any) -> dict[str, Any]:
    return value if isinstance(value, dict) else {name: {} for name in _as_strings(value)}


def _as_list(value: Any) -> list[Any]:
    if not isinstance(value, list):
        raise ValueError(f"must be a list, not {describe_value(value)}")
    return value


def _as_strings(value: Any) -> tuple[str, ...]:
    return (value,) if isinstance(value, str) else tuple(map(as_scalar_text, _as_list(value)))


def _validating_reader(parse: Callable[[str], object], description: str) -> Callable[[Any], str]:
    """Return a reader for text that `parse` accepts. Empty text, as left by an unset variable, means no value."""

    def read(value: Any) -> str:
        try:
            if not as_text(value) or parse(value) is not None:
                return str(value)
        except ValueError:
            pass
        raise ValueError(f"invalid {description} {describe_value(value)}")

    return read


_address = _validating_reader(ipaddress.ip_address, "IP address")
_subnet = _validating_reader(lambda text: ipaddress.ip_interface(text) if "/" in text else None, "subnet")
read_mac_address = _validating_reader(_MAC_ADDRESS.fullmatch, "MAC address")
