"""Maps a named volume of the project to a volume in the engine.

For `data` in the project `shop`, the first of these that applies is used:

   shop-k3v9x2ab_data   exists              always preferred, so that a cluster never switches volumes
   shop_data            is this cluster's
   shop_data            is Compose's        mounted and never deleted, if the cluster `uses_compose_volumes`
   shop_data            is free             created, if the cluster `uses_compose_names`
   shop-k3v9x2ab_data   otherwise           created

The choice is not stored; the engine's labels are read at each start. Only the CLUSTER label proves that a volume
belongs to a cluster. It takes precedence over Compose's labels, which a cluster's volume also carries so that Compose
accepts it.
"""

from __future__ import annotations

from collections.abc import Iterable

import attrs

from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import (
    CLUSTER,
    COMPOSE_HASHES,
    COMPOSE_PROJECT,
    COMPOSE_VOLUME,
    Owner,
    compose_name,
    name_with_id,
    owner_from_labels,
)
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType


@attrs.frozen
class NamedVolume:
    """A volume's name in the engine, and its owner, which is None if the volume does not exist yet."""

    name: str
    owner: Owner | None


def is_named_volume(mount: Mount) -> bool:
    return mount.type is MountType.VOLUME and bool(mount.source)


async def volume_owner(engine: Engine, name: str, manifest: Manifest) -> Owner | None:
    """Return who created a volume, or None if it does not exist."""
    volume = await engine.volume(name)
    return None if volume is None else owner_from_labels(volume.get("Labels"), manifest)


async def find_volume(engine: Engine, mount: Mount, manifest: Manifest) -> NamedVolume:
    """Return the volume that the mount would get now. Raises EngineAway or EngineRefused."""
    if mount.external:
        return NamedVolume(mount.source, await volume_owner(engine, mount.source, manifest))
    with_id = name_with_id(mount.source, manifest)
    if owner := await volume_owner(engine, with_id, manifest):
        return NamedVolume(with_id, owner)
    if manifest.compose_project:
        name = compose_name(mount.source, manifest)
        owner = await volume_owner(engine, name, manifest)
        if (
            owner is Owner.THIS_CLUSTER
            or (owner is Owner.COMPOSE and manifest.uses_compose_volumes)
            or (owner is None and manifest.uses_compose_names)
        ):
            return NamedVolume(name, owner)
    return NamedVolume(with_id, None)


def volume_labels(mount: Mount, name: str, manifest: Manifest) -> dict[str, str]:
    labels = {CLUSTER: manifest.id}
    if name == compose_name(mount.source, manifest):
        labels |= {COMPOSE_PROJECT: manifest.compose_project, COMPOSE_VOLUME: mount.source}
    return labels


async def compose_volumes(engine: Engine, manifest: Manifest) -> list[str]:
    labelled = await engine.volumes({COMPOSE_PROJECT: manifest.compose_project})
    return [name for name in labelled if await volume_owner(engine, name, manifest) is Owner.COMPOSE]


async def refuse_if_in_use(engine: Engine, manifest: Manifest, volumes: Iterable[NamedVolume]) -> None:
    """Raise EngineRefused if an outside container uses one of these volumes, because sharing could corrupt it.

    For a volume that Compose created, any container outside the cluster is a conflict. For the cluster's own volumes,
    only Compose's containers of this project are, so that a backup job can still mount them.
    """
    for volume in volumes:
        is_composes = volume.owner is Owner.COMPOSE and manifest.uses_compose_volumes
        if not is_composes and not (volume.owner is Owner.THIS_CLUSTER and manifest.uses_compose_names):
            continue
        for user in await engine.list_containers({}, volume=[volume.name]):
            labels, container = user.get("Labels") or {}, user["Names"][0].lstrip("/")
            if user["State"] not in ("running", "paused", "restarting") or labels.get(CLUSTER) == manifest.id:
                continue
            # The project label alone proves nothing: every container inherits it from an image that Compose built.
            project = labels.get(COMPOSE_PROJECT) if COMPOSE_HASHES.intersection(labels) else None
            if is_composes or project == manifest.compose_project:
                stop = f"docker compose -p {project} down" if project else f"docker stop {container}"
                raise EngineRefused(
                    409, f"volume {volume.name} is in use by container {container}; stop it with: {stop}"
                )
