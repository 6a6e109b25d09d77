"""Interprets the `engine_options` of a container or a mount.

These are settings for which a spec has no field of its own, such as Compose's `cap_add`. Each is stored under its
dotted path in the Engine API's request, as in `{"HostConfig.CapAdd": ["NET_ADMIN"]}`, and the agent copies it there
when it creates the container. A few options name another service, which the agent must first replace with the ID of
that service's container.
"""

from collections.abc import Mapping
from typing import Any

# Compose's `ipc` and `pid`. The value `service:NAME` shares that namespace with a container of the service NAME.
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
    """Return a copy of the request `body` with each option set at its dotted path.

    An option normally replaces what `body` has at that path. An option whose value is a mapping, such as `Labels`, is
    merged into the mapping in `body` instead. If both have the same key, the entry in `body` is kept, so an option
    cannot overwrite a label that swarmtui has set.
    """
    result = dict(body)
    for path, value in options.items():
        field, _, inner_path = path.partition(".")
        if inner_path:
            result[field] = with_options(result.get(field, {}), {inner_path: value})
        elif isinstance(value, Mapping):
            result[field] = {**value, **result.get(field, {})}
        else:
            result[field] = value
    return result


def shared_namespaces(options: Mapping[str, Any]) -> dict[str, str]:
    """Return the services whose IPC or PID namespace the container joins, as in `{"HostConfig.PidMode": "db"}`."""
    modes = {field: options.get(field, "") for field in NAMESPACE_FIELDS}
    return {field: mode.removeprefix("service:") for field, mode in modes.items() if mode.startswith("service:")}


def volume_owners(options: Mapping[str, Any]) -> list[str]:
    """Return the services that `volumes_from` names."""
    return [name for is_service, name, _ in parse_volumes_from(options) if is_service]


def parse_volumes_from(options: Mapping[str, Any]) -> list[tuple[bool, str, str]]:
    """Parse each entry of `volumes_from`, which names a service or a container whose mounts are inherited.

    Return (is a service, name, access suffix) for each. `db:ro` and `service:db:ro` become `(True, "db", ":ro")`, and
    `container:cache` becomes `(False, "cache", "")`.
    """
    owners = []
    for entry in options.get(VOLUMES_FROM, ()):
        name, colon, access = entry.removeprefix("container:").removeprefix("service:").partition(":")
        is_service = not entry.startswith("container:")
        owners.append((is_service, name, colon + access))
    return owners
