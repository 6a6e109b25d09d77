"""Maps a named volume of the project to a volume in the engine.

For `data` in the project `shop`, the first of these that applies is used:

   shop-k3v9x2ab_data   exists              always preferred, so that a cluster never switches volumes
   shop_data            is this cluster's
   shop_data            is Compose's        mounted and never deleted, if the cluster `uses_compose_volumes`
   shop_data            is free             created, if the cluster `uses_compose_names` and is in no linked worktree
   shop-k3v9x2ab_data   otherwise           created

The choice is not stored; the engine's labels are read at each start. Only the CLUSTER label proves that a volume
belongs to a cluster. It takes precedence over Compose's labels, which a cluster's volume also carries so that Compose
accepts it.
"""

from msgspec import Struct

from swarmtui.engine.api import Engine
from swarmtui.engine.labels import (
    CLUSTER,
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


class NamedVolume(Struct, frozen=True):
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
    unique_name = name_with_id(mount.source, manifest)
    if owner := await volume_owner(engine, unique_name, manifest):
        return NamedVolume(unique_name, owner)
    if manifest.compose_project:
        name = compose_name(mount.source, manifest)
        owner = await volume_owner(engine, name, manifest)
        may_adopt = owner is Owner.COMPOSE and manifest.uses_compose_volumes
        may_create = owner is None and manifest.uses_compose_names and not manifest.is_linked_worktree
        if owner is Owner.THIS_CLUSTER or may_adopt or may_create:
            return NamedVolume(name, owner)
    return NamedVolume(unique_name, None)


def volume_labels(mount: Mount, name: str, manifest: Manifest) -> dict[str, str]:
    labels = {CLUSTER: manifest.id}
    if name == compose_name(mount.source, manifest):
        labels |= {COMPOSE_PROJECT: manifest.compose_project, COMPOSE_VOLUME: mount.source}
    return labels
