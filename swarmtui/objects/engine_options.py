"""Interprets `engine_options`: fields of an Engine API request, keyed by dotted path such as `HostConfig.CapAdd`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

NAMESPACE_FIELDS = ("HostConfig.IpcMode", "HostConfig.PidMode")
VOLUMES_FROM = "HostConfig.VolumesFrom"

SWARM_NAMES = {
    "HostConfig.CapAdd": "CapabilityAdd",
    "HostConfig.CapDrop": "CapabilityDrop",
    "HostConfig.Dns": "DNSConfig.Nameservers",
    "HostConfig.DnsOptions": "DNSConfig.Options",
    "HostConfig.DnsSearch": "DNSConfig.Search",
    "HostConfig.GroupAdd": "Groups",
    "HostConfig.Init": "Init",
    "HostConfig.Isolation": "Isolation",
    "HostConfig.OomScoreAdj": "OomScoreAdj",
    "HostConfig.ReadonlyRootfs": "ReadOnly",
    "HostConfig.Sysctls": "Sysctls",
    "HostConfig.Ulimits": "Ulimits",
    "Hostname": "Hostname",
}
"""The engine options that Docker Swarm services also support, each with its path in Docker's ContainerSpec."""


def with_options(body: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of `body` with the options set. Mappings are merged, and existing entries win."""
    result = dict(body)
    for path, value in options.items():
        field, _, rest = path.partition(".")
        if rest:
            result[field] = with_options(result.get(field, {}), {rest: value})
        elif isinstance(value, Mapping):
            result[field] = {**value, **result.get(field, {})}
        else:
            result[field] = value
    return result


def shared_namespaces(options: Mapping[str, Any]) -> dict[str, str]:
    """Map each field that is set to `service:NAME` to that name."""
    modes = {field: options.get(field, "") for field in NAMESPACE_FIELDS}
    return {field: mode.removeprefix("service:") for field, mode in modes.items() if mode.startswith("service:")}


def volume_owners(options: Mapping[str, Any]) -> list[str]:
    """Return the services that `volumes_from` names."""
    return [name for is_service, name, _ in parse_volumes_from(options) if is_service]


def parse_volumes_from(options: Mapping[str, Any]) -> list[tuple[bool, str, str]]:
    """Parse each entry of `volumes_from` into (is a service, name, suffix), with the suffix `:ro`, `:rw` or ""."""
    owners = []
    for entry in options.get(VOLUMES_FROM, ()):
        name, colon, access = entry.removeprefix("container:").removeprefix("service:").partition(":")
        owners.append((not entry.startswith("container:"), name, colon + access))
    return owners
