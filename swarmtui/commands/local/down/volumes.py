"""Finds a cluster's volumes: directories in `.swarmtui/volumes/`, and volumes in the engines that it has used."""

import contextlib
import itertools
from collections.abc import AsyncIterator, Collection
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.commands.local.down.plan import Rules, Volume
from swarmtui.datadir.cluster_records import ClusterRecord
from swarmtui.datadir.markers.home import has_moved_home
from swarmtui.datadir.markers.volume_engines import VOLUME_ENGINES_NAME
from swarmtui.engine.address import is_selected_engine
from swarmtui.engine.anonymous_volumes import has_anonymous_volume
from swarmtui.engine.labels import (
    CLUSTER,
    COMPOSE_VOLUME,
    Owner,
    name_with_id,
    owner_from_labels,
    parse_slot_volume,
    slot_volume_key,
)
from swarmtui.objects.templates import VOLUMES_DIRECTORY
lazy from swarmtui.commands.interactive.containers import connect_to_engine

if TYPE_CHECKING:
    from swarmtui.engine.api import Engine


async def find_volumes(place: Place, record: ClusterRecord, directory: Path | None, rules: Rules) -> tuple[Volume, ...]:
    """Return the volumes that the cluster created or mounts. `directory` is its `.swarmtui/`.

    Raises CommandFailed if an engine whose volumes may be deleted is unreachable.
    """
    paths = volume_directories(directory) if directory is not None else []
    volumes = [
        Volume(name=path.name, key=path.name, is_recorded_as_protected=path.name in record.kept) for path in paths
    ]
    is_moved = has_moved_home(record.manifest.id, record.directory)
    for address in record.engines:
        is_elsewhere = not is_selected_engine(address, place.environment)
        try:
            async with engine_of_volumes(address, record) as engine:
                engine_volumes = await _engine_volumes(engine, record, rules.mounted_by_name)
        except CommandFailed:
            if rules.is_full_reset or not is_elsewhere:
                raise
            engine_volumes = [Volume(name="", engine=address)]  # stands for whatever the unreachable engine holds
        volumes += [
            replace(volume, is_elsewhere=is_elsewhere, is_of_moved_cluster=is_moved) for volume in engine_volumes
        ]
    return tuple(volumes)


async def find_unmounted(record: ClusterRecord, volumes: Collection[Volume], rules: Rules) -> frozenset[str]:
    """Return the slot keys of the anonymous volumes that the services do not mount with these files."""
    if rules.is_full_reset:
        return frozenset()
    unmounted = set()
    anonymous = [volume for volume in volumes if volume.service in rules.services and not volume.is_elsewhere]
    for address in {volume.engine for volume in anonymous}:
        async with engine_of_volumes(address, record) as engine:
            for volume, specs in itertools.product(anonymous, rules.containers):
                spec = specs[volume.service]
                image: dict[str, Any] | None = {}
                if spec.image:
                    image = await engine.image(spec.image)
                if not has_anonymous_volume(spec, image, partial(_is_path_of, volume)):
                    unmounted.add(volume.slot_key)
    return frozenset(unmounted)


def _is_path_of(volume: Volume, target: str) -> bool:
    """Whether this is the anonymous volume that its slot mounts at `target`."""
    slot = volume.slot_key.rpartition(".")[0]  # the key's last part is derived from the path
    return slot_volume_key(slot, target) == volume.slot_key


def volume_directories(directory: Path) -> list[Path]:
    """Return the volumes of processes, which are the entries of `.swarmtui/volumes/`.

    The files that a link leads to are not the cluster's to delete. So there are no volumes if `volumes` itself is a
    link, and an entry that is a link stands only for the link.
    """
    parent = directory / VOLUMES_DIRECTORY
    try:
        return [] if parent.is_symlink() else sorted(parent.iterdir())
    except OSError:
        return []


async def _engine_volumes(engine: Engine, record: ClusterRecord, mounted_by_name: Collection[str]) -> list[Volume]:
    """Return the engine's volumes that the cluster has created, or has taken over from Compose, or mounts by name."""
    manifest = record.manifest
    volumes = []
    outside_containers = {}  # for each volume's name, a container outside this cluster that mounts it
    for container in await engine.list_containers({}):
        if (container.get("Labels") or {}).get(CLUSTER) != manifest.id:
            for mount in container.get("Mounts") or ():
                outside_containers[mount.get("Name")] = container["Names"][0].lstrip("/")
    for listed_volume in await engine.list_volumes({}):
        name = listed_volume["Name"]
        labels = listed_volume.get("Labels") or {}
        owner = Owner.THIS_CLUSTER if name in record.adopted else owner_from_labels(labels, manifest)
        if name in record.from_compose:
            owner = Owner.COMPOSE
        is_mounted = name in mounted_by_name or (owner is Owner.COMPOSE and manifest.uses_compose_volumes)
        if owner is Owner.THIS_CLUSTER or is_mounted:
            slot = parse_slot_volume(record.adopted.get(name, name), manifest)
            key = labels.get(COMPOSE_VOLUME) or name.removeprefix(name_with_id("", manifest))
            volumes.append(
                Volume(
                    name=name,
                    engine=engine.address,
                    owner=owner,
                    key="" if slot else key,
                    service=slot.service if slot else "",
                    slot_key=slot.key if slot else "",
                    is_recorded_as_protected=name in record.kept,
                    outside_container=outside_containers.get(name, ""),
                )
            )
    return volumes


@contextlib.asynccontextmanager
async def engine_of_volumes(address: str, record: ClusterRecord) -> AsyncIterator[Engine]:
    """Connect to an engine that holds the cluster's volumes. Raises CommandFailed."""
    try:
        async with connect_to_engine(address) as engine:
            yield engine
    except TaskUnreachable as error:
        marker = record.directory / VOLUME_ENGINES_NAME
        problem = f"cannot delete the container volumes, so the cluster's data was kept: {error}"
        advice = f". To leave them behind, delete {marker}" if marker.exists() else ""
        raise CommandFailed(f"{problem}{advice}") from None
