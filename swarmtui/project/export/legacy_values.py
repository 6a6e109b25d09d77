"""Keeps the values that a running service got from swarmtui 0.6, which read some files differently from Docker.

For example, 0.6 read `PASSWORD: 010` as `010` where Docker reads `8`, and published the port `5432` as 5432:5432. Such
a value is called a legacy value. Deploying the same file again must not change a running service's password or port.
A spec does not record which version deployed it, so the legacy value is kept wherever the service already has it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.project.export.conversions import Conversion, ConversionReason
from swarmtui.project.export.mounts import mount_target, with_source

Path = tuple[str | int, ...]
Spec = Mapping[str, Any]


@attrs.frozen
class LegacyValue:
    """The value that swarmtui 0.6 read at `path` in the stack file, or None for a variable that it omitted.

    For a bind mount, `path` ends with the mount's target, and `value` is its source.
    """

    path: Path
    value: Any = attrs.field(repr=False)


def restore_deployed_values(
    tables: dict[str, Any], legacy_values: tuple[LegacyValue, ...], deployed: Mapping[str, Spec]
) -> list[Conversion]:
    """Restore in `tables` the values from swarmtui 0.6 that are still deployed, and return them as conversions.

    `tables` must be unescaped. `deployed` holds the unredacted specs, by the service's key in the file.
    """
    for key in deployed.keys() & tables["services"].keys():
        _keep_order_of_mounts(tables["services"][key], deployed[key])
    conversions = []
    for legacy in legacy_values:
        kind, name, *rest = legacy.path
        service = str(name) if kind == "services" else ""
        # A new service also gets a variable's 0.6 value if another service has it, so that shared passwords match.
        is_variable_of_new_service = service not in deployed and rest[0] == "environment" and legacy.value is not None
        is_shared = not service or is_variable_of_new_service
        specs = [spec for key, spec in deployed.items() if is_shared or key == service]
        if not any(_spec_has_legacy_value(spec, legacy) for spec in specs):
            continue
        _restore_legacy_value(tables, legacy)
        key = ".".join(map(str, rest if service else legacy.path))
        if rest[0] == "ports":
            conversions.append(
                Conversion(service, "ports", ConversionReason.KEPT, "free port", published_port_text(legacy.value))
            )
        else:
            conversions.append(Conversion(service, key, ConversionReason.KEPT))
    return conversions


def _restore_legacy_value(tables: dict[str, Any], legacy: LegacyValue) -> None:
    *parents, last = legacy.path
    table: Any = tables
    for key in parents:
        table = table[key]
    match legacy.path:
        case "services", _, "volumes", target:
            index = [mount_target(mount) for mount in table].index(str(target))
            table[index] = with_source(table[index], legacy.value)
        case "services", _, "ports", _ if isinstance(legacy.value, dict):
            table[last]["published"] = table[last]["target"]
        case _ if legacy.value is None:
            del table[last]
        case _:
            table[last] = legacy.value


def _keep_order_of_mounts(service: dict[str, Any], deployed: Spec) -> None:
    """Keep the deployed order of mounts, which 0.6 did not sort, because a new order would replace the tasks."""
    targets = [mount["Target"] for mount in deployed["TaskTemplate"]["ContainerSpec"].get("Mounts", ())]
    mounts = {mount_target(mount): mount for mount in service.get("volumes", ())}
    if mounts and sorted(mounts) == sorted(targets):
        service["volumes"] = [mounts[target] for target in targets]


def _spec_has_legacy_value(spec: Spec, legacy: LegacyValue) -> bool:
    """Whether a deployed spec has the value that swarmtui 0.6 read."""
    task = spec["TaskTemplate"]
    value = legacy.value
    container = task["ContainerSpec"]
    match legacy.path:
        case "services", _, "environment", name if value is None:
            return all(entry.partition("=")[0] != name for entry in container.get("Env", ()))
        case "services", _, "environment", name:
            return f"{name}={value}" in container.get("Env", ())
        case "services", _, "command" | "entrypoint" as key:
            field = "Args" if key == "command" else "Command"
            return bool(container.get(field, []) == value)
        case "services", _, "ports", _:
            return _has_port(spec, value)
        case "services", _, "volumes", target:
            return any(
                (mount.get("Source"), mount["Target"]) == (value, target) for mount in container.get("Mounts", ())
            )
    return _has_pair(spec, str(legacy.path[-1]), value)


def published_port_text(port: Any) -> str:
    """Return the published port of a port in the long or the short syntax."""
    return str(port.get("published") if isinstance(port, dict) else port.partition(":")[0])


def _has_port(spec: Spec, port: Any) -> bool:
    """Whether the spec publishes the port as 0.6 did: `5432` as 5432:5432, with no randomly assigned port."""
    protocol = (port.get("protocol") if isinstance(port, dict) else port.partition("/")[2]) or "tcp"
    first = published_port_text(port).partition("-")[0]
    ports = spec.get("EndpointSpec", {}).get("Ports", ())
    matching = (
        config
        for config in ports
        if (str(config.get("TargetPort")), config.get("Protocol")) == (first, protocol.lower())
    )
    published = {str(config.get("PublishedPort", "")) for config in matching}
    return first in published and "" not in published


def _has_pair(value: Any, name: str, text: str) -> bool:
    """Whether a label or option with this name and value occurs at any depth."""
    if isinstance(value, dict):
        return value.get(name) == text or _has_pair(list(value.values()), name, text)
    return isinstance(value, list) and any(_has_pair(item, name, text) for item in value)
