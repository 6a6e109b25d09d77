"""Moves volume settings from the mounts back to the top-level `volumes`, where Compose has them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Any

DECLARED_KEYS = ("name", "driver", "driver_opts", "labels")


def with_declared_volumes(services: Mapping[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the services and the top-level volumes. Mounts that disagree about a volume stay as they are."""
    found = defaultdict(list)
    for service in services.values():
        for mount in _mounts(service):
            found[_volume_name(mount)].append(_declaration(mount))
    volumes = {name: first for name, (first, *rest) in found.items() if first and all(one == first for one in rest)}
    volumes.pop("", None)

    def shortened(mount: Any) -> Any:
        if (name := _volume_name(mount)) not in volumes:
            return mount
        return {key: item for key, item in mount.items() if key not in DECLARED_KEYS} | {"source": name}

    return {
        name: {**service, "volumes": list(map(shortened, _mounts(service)))} if "volumes" in service else service
        for name, service in services.items()
    }, volumes


def _mounts(service: Mapping[str, Any]) -> list[Any]:
    mounts = service.get("volumes", [])
    return mounts if isinstance(mounts, list) else [mounts]


def _volume_name(mount: Any) -> str:
    if isinstance(mount, dict):
        return str(mount.get("name") or mount["source"]) if mount.get("source") else ""
    return str(mount).partition(":")[0]


def _declaration(mount: Any) -> dict[str, Any]:
    return {key: mount[key] for key in DECLARED_KEYS if key in mount} if isinstance(mount, dict) else {}
