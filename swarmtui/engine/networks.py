"""Finds and creates a project's networks in the engine.

With `uses_compose_names`, a network gets the name that Compose would give it. If a network without the cluster's label
already has that name, a name that contains the cluster's ID is used instead.
"""

import hashlib
import json
import secrets
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import trio

from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import (
    CLUSTER,
    COMPOSE_NETWORK,
    COMPOSE_PROJECT,
    compose_name,
    name_with_id,
    network_labels,
    network_name,
)
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import NetworkAttachment, NetworkSpec

DEFINITION = "swarmtui.definition"  # a label with the digest of the network's settings; absent for default settings
FIXED_SUBNET = "swarmtui.fixed-subnet"  # a label; see `has_fixed_subnet`
SUBNET_ATTEMPTS_MAX = 4
ENABLE_IPV4_MINOR = 48  # API versions before 1.48 ignore EnableIPv4
ALL_NETWORKS_MINOR = 44  # from this API version on, a container can be created with several networks


async def enable_mac_addresses(engine: Engine, service: str, attachments: Sequence[NetworkAttachment]) -> None:
    """Use an API version that takes the MAC addresses of these networks. Raises EngineRefused if there is none."""
    has_later_mac = any(attachment.mac_address for attachment in attachments[1:])
    if has_later_mac and not await engine.use_version(ALL_NETWORKS_MINOR):
        problem = f"{service}: mac_address on a second network needs Docker Engine 25 or later"
        raise EngineRefused(400, f"{problem}; set it on one network only, and give that the highest priority")


async def find_network(
    engine: Engine, spec: NetworkSpec, manifest: Manifest | None, stack: str
) -> dict[str, Any] | None:
    """Return a network's description, or None if it must be created. `manifest` is None if the cluster has none.

    Raises EngineRefused if an external network is missing, or if the cluster created this one with other settings.
    """
    if spec.external:
        if (network := await engine.network(spec.name)) is None:
            advice = f"create it with: docker network create {spec.name}"
            raise EngineRefused(404, f"external network {spec.name} not found; {advice}")
        return network
    if manifest is None:
        return None
    if (network := await find_by_name(engine, spec, manifest, stack)) is None:
        return None
    labels = network.get("Labels") or {}
    is_ours = network_labels(manifest.id, stack).items() <= labels.items()
    if is_ours and labels.get(DEFINITION, "") != _settings_digest(spec):
        command = f"stack rm {stack}" if stack else "down"
        raise EngineRefused(
            409, f"cannot change the settings of the existing network {spec.key}; first run: swarmtui {command}"
        )
    return network


async def find_by_name(engine: Engine, spec: NetworkSpec, manifest: Manifest, stack: str) -> dict[str, Any] | None:
    """Return the description of the network with one of this network's names, whatever its settings are."""
    if name := preferred_name(spec, manifest, stack):
        cluster_networks = {network["Name"]: network for network in await engine.list_networks({CLUSTER: manifest.id})}
        return cluster_networks.get(network_name(spec, manifest, stack)) or cluster_networks.get(name)
    return await engine.network(network_name(spec, manifest, stack))


async def ensure_network(
    engine: Engine, spec: NetworkSpec, manifest: Manifest, stack: str, *, fix_subnet: bool = False
) -> dict[str, Any]:
    """Return a network's description like `find_network`, creating the network if it is missing.

    With `fix_subnet`, a new bridge lets its containers ask for an address (`has_fixed_subnet`).
    """
    if network := await find_network(engine, spec, manifest, stack):
        return network
    # A name with the cluster's prefix refers to a network that others in the cluster share. It is labelled as the
    # project's, so that `stack rm` of this stack does not remove it.
    is_shared = spec.name.startswith(name_with_id("", manifest))
    labels = {
        **spec.labels,
        **network_labels(manifest.id, "" if is_shared else stack),
        **without_empty_values({DEFINITION: _settings_digest(spec)}),
    }
    if not spec.enable_ipv4:
        await engine.use_version(ENABLE_IPV4_MINOR)
    settings = {**_network_settings(spec), "Labels": labels}
    try:
        if fix_subnet and (spec.driver, spec.ipam_driver) == ("bridge", "default") and not await engine.is_podman():
            for _ in range(SUBNET_ATTEMPTS_MAX):
                fixed_settings = await _with_fixed_subnet(engine, settings, manifest)
                with suppress(EngineRefused):  # Another network has taken the subnet meanwhile.
                    return await _create(engine, spec, manifest, stack, fixed_settings)
        return await _create(engine, spec, manifest, stack, settings)
    except EngineRefused as error:
        raise EngineRefused(error.status, f"cannot create network {spec.key}: {error}") from None


def has_fixed_subnet(network: Mapping[str, Any]) -> bool:
    """Whether a container may ask for an address. Docker refuses that on a network whose subnet it chose itself."""
    return FIXED_SUBNET in (network.get("Labels") or {})


async def _with_fixed_subnet(engine: Engine, settings: Mapping[str, Any], manifest: Manifest) -> dict[str, Any]:
    """Return the settings with the subnets that the engine would choose, which a short-lived network reveals."""
    trial = await engine.create_network(name_with_id(f"subnet-{secrets.token_hex(4)}", manifest), settings)
    with trio.CancelScope(shield=True):
        await engine.remove_network(trial["Id"])
    # An older engine reports an IPv6 gateway with a prefix length, which it then refuses.
    pools = [{**pool, "Gateway": pool.get("Gateway", "").partition("/")[0]} for pool in trial["IPAM"]["Config"]]
    ipam = {**settings.get("IPAM", {}), "Config": list(map(without_empty_values, pools))}
    return {**settings, "IPAM": ipam, "Labels": {**settings["Labels"], FIXED_SUBNET: "true"}}


async def _create(
    engine: Engine, spec: NetworkSpec, manifest: Manifest, stack: str, settings: Mapping[str, Any]
) -> dict[str, Any]:
    """Create the network under Compose's name if it may have that and the name is free, or else under its own."""
    if name := preferred_name(spec, manifest, stack):
        compose_labels = {COMPOSE_PROJECT: manifest.compose_project, COMPOSE_NETWORK: spec.key}
        if created := await _create_if_free(engine, name, {**settings, "Labels": settings["Labels"] | compose_labels}):
            return created
    return await engine.create_network(network_name(spec, manifest, stack), settings)


async def _create_if_free(engine: Engine, name: str, settings: Mapping[str, Any]) -> dict[str, Any] | None:
    """Create a network, or return None if the name is taken. Before Docker 25, a race can create duplicates."""
    try:
        created = await engine.create_network(name, settings)
    except EngineRefused:
        if await networks_named(engine, name):
            return None
        raise
    if len(await networks_named(engine, name)) == 1:
        return created
    await engine.remove_network(created["Id"])
    return None


async def networks_named(engine: Engine, name: str) -> list[dict[str, Any]]:
    return [network for network in await engine.list_networks({}) if network["Name"] == name]


def preferred_name(spec: NetworkSpec, manifest: Manifest, stack: str) -> str:
    """Return the name that Compose would give this network, or "" if the name from `network_name` must be used."""
    is_project_network = not spec.external and network_name(spec, manifest, stack) == name_with_id(spec.key, manifest)
    return compose_name(spec.key, manifest) if manifest.uses_compose_names and is_project_network else ""


def without_empty_values(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in fields.items() if value}


def _settings_digest(spec: NetworkSpec) -> str:
    """Return a hash of the network's settings, or "" if they are the defaults."""
    settings = _network_settings(spec)
    if settings == _network_settings(NetworkSpec()):
        return ""
    return hashlib.sha256(json.dumps(settings, sort_keys=True).encode()).hexdigest()


def _network_settings(spec: NetworkSpec) -> dict[str, Any]:
    pools = [
        {
            "Subnet": pool.subnet,
            "IPRange": pool.ip_range,
            "Gateway": pool.gateway,
            "AuxiliaryAddresses": dict(pool.aux_addresses),
        }
        for pool in spec.pools
    ]
    ipam = {
        "Driver": spec.ipam_driver,
        "Options": dict(spec.ipam_options),
        "Config": list(map(without_empty_values, pools)),
    }
    settings = {
        "Driver": spec.driver,
        "Options": dict(spec.driver_opts),
        "Internal": spec.internal,
        "Attachable": spec.attachable,
        "EnableIPv6": spec.enable_ipv6,
        "IPAM": without_empty_values(ipam),
    }
    settings = without_empty_values(settings)
    if not spec.enable_ipv4:
        settings["EnableIPv4"] = False
    return settings
