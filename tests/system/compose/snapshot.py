"""Flattens `docker inspect` of an engine's containers, networks and volumes into comparable fields.

Only notation is normalized here: ids, generated names, list order, empty values, and the two ways to request a mount.
Anything that a user could notice belongs in `differences.py`.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

from tests.support.real_engine.container_engine import OwnEngine

PROJECT = "shop"
Json = dict[str, Any]
Snapshot = dict[tuple[str, str], Any]  # by object and field, as in ("container web", "HostConfig.CapAdd")

_ENDPOINT_FIELDS = ("IPAMConfig", "Links", "DriverOpts")  # the engine assigns the others
_SETS = ("CapAdd", "CapDrop", "ExtraHosts", "Ulimits", "SecurityOpt", "Links")
_GENERATED_VOLUME = re.compile(r"[0-9a-f]{64}|.*\.[0-9a-f]{8}\.\w{8}")


def take_snapshot(engine: OwnEngine) -> Snapshot:
    containers = _inspect(engine, "container", "--all")
    networks = _inspect(engine, "network", "--filter", "type=custom")
    objects = {f"network {one['Name']}": _network(one, engine.automatic_subnets) for one in networks}
    objects |= {f"volume {one['Name']}": _volume(one) for one in _inspect(engine, "volume") if _volume_name(one)}
    names = {one["Id"]: one["Name"] for one in networks}
    for container in sorted(containers, key=lambda one: one["Name"]):
        labels = container["Config"]["Labels"]
        service = labels.get("swarmtui.service") or labels["com.docker.compose.service"]
        replica = sum(name.startswith(f"container {service}.") for name in objects) + 1
        objects[f"container {service}.{replica}"] = _container(container)
        names |= dict.fromkeys((container["Id"], container["Id"][:12]), f"<id of {service}>")
    text = json.dumps(objects)
    for generated, name in names.items():
        text = text.replace(generated, name)
    return {(name, field): value for name, one in json.loads(text).items() for field, value in _flatten(one)}


def _inspect(engine: OwnEngine, kind: str, *options: str) -> list[Json]:
    ids = engine.docker(kind, "ls", "--quiet", *options).stdout.decode().split()
    return json.loads(engine.docker(kind, "inspect", *ids).stdout) if ids else []


def _container(container: Json) -> Json:
    config, host = container["Config"], container["HostConfig"]
    requested = {mount["Target"]: mount for mount in host.get("Mounts") or ()}
    return {
        "Name": container["Name"],
        "Status": container["State"]["Status"],
        "Config": {
            **config,
            "Env": {entry.partition("=")[0]: entry for entry in config["Env"] or () if "=" in entry},
            "Labels": _labels(config),
            "ExposedPorts": dict.fromkeys(config.get("ExposedPorts") or (), True),
            "StopSignal": config.get("StopSignal") or "SIGTERM",
            "StopTimeout": str(config.get("StopTimeout", 10)),
            "Volumes": None,  # compared under Mounts
        },
        "HostConfig": {
            **_without(host, "Binds", "Mounts"),
            "Tmpfs": {target: options or "defaults" for target, options in (host.get("Tmpfs") or {}).items()},
        },
        "Mounts": {
            one["Destination"]: _mount(one, requested.get(one["Destination"], {})) for one in container["Mounts"]
        },
        "Networks": {
            name: _endpoint(one, config["Hostname"]) for name, one in container["NetworkSettings"]["Networks"].items()
        },
    }


def _mount(mount: Json, request: Json) -> Json:
    modes = set(mount["Mode"].split(","))
    return {
        **{field: mount.get(field) for field in ("Type", "Driver", "RW", "Propagation")},
        "Source": _volume_name(mount) if mount["Type"] == "volume" else mount["Source"],
        "Relabel": sorted(modes & {"z", "Z"}) if mount["Type"] == "bind" else None,
        "NoCopy": "nocopy" in modes or request.get("VolumeOptions", {}).get("NoCopy"),
        "Subpath": request.get("VolumeOptions", {}).get("Subpath"),
        "TmpfsOptions": request.get("TmpfsOptions"),
    }


def _endpoint(endpoint: Json, hostname: str) -> Json:
    # The host name always resolves, but newer engines do not always list it.
    aliases = dict.fromkeys((hostname, *(endpoint["Aliases"] or ())), True)
    return {"Joined": True, "Aliases": aliases, **{field: endpoint.get(field) for field in _ENDPOINT_FIELDS}}


def _network(network: Json, automatic: list[str]) -> Json:
    pools = [pool for pool in network["IPAM"]["Config"] or () if pool["Subnet"] not in automatic]
    settings = _without(network, "Id", "Created", "Containers", "Status")
    return {**settings, "IPAM": {**network["IPAM"], "Config": pools}, "Labels": _labels(network)}


def _volume(volume: Json) -> Json:
    return {**_without(volume, "CreatedAt", "Mountpoint"), "Labels": _labels(volume)}


def _volume_name(volume: Json) -> str:
    """Return the volume's name, or "" if it is anonymous."""
    return "" if _GENERATED_VOLUME.fullmatch(volume["Name"]) else volume["Name"]


def _labels(owner: Json) -> Json:
    """Return the labels with the key in each value, so that an empty label differs from a missing one."""
    return {key: f"{key}={value}" for key, value in (owner["Labels"] or {}).items()}


def _without(table: Json, *keys: str) -> Json:
    return {key: value for key, value in table.items() if key not in keys}


def _flatten(table: Json, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{key}.")
        elif value:
            yield prefix + key, sorted(value, key=str) if key in _SETS else value
