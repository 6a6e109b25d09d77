"""Finds the volumes that Docker Compose created for a project, so that its cluster continues with their data.

Nothing is recorded: a volume of the cluster's own always wins, and none is created while Compose's exists. Compose's volumes lack
the cluster's label, so the cluster never deletes them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import CLUSTER, own_name
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType

PROJECT = "com.docker.compose.project"


async def compose_volumes(engine: Engine, manifest: Manifest, mounts: Iterable[Mount]) -> dict[str, str]:
    """Maps the names that these mounts would otherwise have to the names of Compose's volumes."""
    named = [mount for mount in mounts if mount.type is MountType.VOLUME and mount.source]
    if not named or not manifest.compose_project:
        return {}
    theirs = await engine.volumes({PROJECT: manifest.compose_project})
    found = {}
    for mount in named:
        own, name = own_name(mount.source, manifest), f"{manifest.compose_project}_{mount.source}"
        if mount.external:
            if mount.source in theirs:
                found[mount.source] = mount.source
        elif name in theirs and await engine.volume(own) is None:
            found[own] = name
    return found


async def mount_compose_volumes(
    engine: Engine, manifest: Manifest, mounts: Iterable[Mount], config: Mapping[str, Any]
) -> None:
    """Puts them into the body of `containers/create`. Raises EngineRefused if another container runs on one."""
    found = await compose_volumes(engine, manifest, mounts) if manifest.uses_compose_volumes else {}
    await refuse_if_in_use(engine, manifest, found.values())
    for entry in config["HostConfig"]["Mounts"]:
        entry["Source"] = found.get(entry["Source"], entry["Source"])


async def refuse_if_in_use(engine: Engine, manifest: Manifest, names: Iterable[str]) -> None:
    """Two databases on one volume would corrupt it. Raises EngineRefused."""
    for name in names:
        for user in await engine.list_containers({}, volume=[name]):
            labels, container = user.get("Labels") or {}, user["Names"][0].lstrip("/")
            if user["State"] in ("running", "paused", "restarting") and labels.get(CLUSTER) != manifest.id:
                is_compose = PROJECT in labels and CLUSTER not in labels  # an image that Compose built has its label
                stop = f"docker compose -p {labels[PROJECT]} down" if is_compose else f"docker stop {container}"
                raise EngineRefused(409, f"volume {name} is in use by container {container}; stop it with: {stop}")
