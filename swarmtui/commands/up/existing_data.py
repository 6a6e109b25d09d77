"""Reports what the engine already has for a project, from Docker Compose or another cluster, and the names that are taken."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from contextlib import aclosing, suppress

import trio

from swarmtui.commands.deploy.declared_volumes import CHECK_LIMIT_S
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.adopted_volumes import RANDOM_NAME
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import (
    CLUSTER,
    COMPOSE_PROJECT,
    Owner,
    compose_container_name,
    compose_name,
    own_name,
    owner_of,
)
from swarmtui.engine.named_volumes import NamedVolume, find_volume, is_named_volume, refuse_if_in_use, volume_owner
from swarmtui.engine.networks import preferred_name
from swarmtui.objects.compose_containers import NAME_LABEL, follows_compose
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount, ServiceSpec, replicas_of
from swarmtui.project.cluster_file import ClusterFile

HOW_TO_USE = "to use one, set its `name` under the top-level `volumes`"


async def check_existing_data(context: Context, file: ClusterFile, existing: Manifest | None, *, running: bool) -> None:
    """Raises CommandFailed if Compose runs on one of the volumes. If the engine does not answer, each task checks that when it
    starts. For a `running` cluster, only what it has yet to create is reported."""
    services = [one for one in file.services.values() if one.task_template.is_container]
    manifest = existing or _planned_manifest(file)
    with trio.move_on_after(CHECK_LIMIT_S), suppress(NoEngine, EngineAway, EngineRefused):
        async with aclosing(Engine(find_engine(context.place.environment))) as engine:
            mounts = {
                (mount.source, mount.external): mount
                for service in services
                for mount in service.task_template.container_spec.mounts
                if is_named_volume(mount)
            }
            volumes = [(mount, await find_volume(engine, mount, manifest)) for mount in mounts.values()]
            notes = [] if running else await _compose_notes(engine, manifest, [volume for _, volume in volumes])
            for mount, volume in volumes:
                if manifest.uses_compose_names and not mount.external and not (running and volume.owner):
                    notes += await _volume_name_notes(engine, manifest, mount, volume)
            if existing is None:
                notes += await _orphan_notes(context, engine, manifest)
                notes += await _anonymous_notes(engine, manifest)
            notes += await _network_name_notes(engine, manifest, services)
            notes += await _container_name_notes(engine, manifest, services)
            for note in notes:
                context.out.show(Note(note))


def _planned_manifest(file: ClusterFile) -> Manifest:
    return Manifest(
        id="",
        name=file.name,
        profile=file.profile,
        created_at=0,
        nodes=(),
        compose_project=file.compose_project,
        uses_compose_volumes=file.uses_compose_volumes,
        uses_compose_names=bool(file.compose_project),
    )


async def _compose_notes(engine: Engine, manifest: Manifest, volumes: Sequence[NamedVolume]) -> list[str]:
    try:
        await refuse_if_in_use(engine, manifest, volumes)
    except EngineRefused as error:
        raise CommandFailed(str(error)) from None
    names = [volume.name for volume in volumes if volume.owner is Owner.COMPOSE and manifest.uses_compose_volumes]
    return [f"using volumes created by Docker Compose: {', '.join(names)}"] if names else []


async def _volume_name_notes(engine: Engine, manifest: Manifest, mount: Mount, volume: NamedVolume) -> list[str]:
    """Repeated at each start of the cluster, because a backup of the usual name would save the wrong data."""
    usual = compose_name(mount.source, manifest)
    if volume.name == usual:
        return []
    owner = await volume_owner(engine, usual, manifest)
    if owner is None:
        return [f"volume {mount.source} is named {volume.name}, because {usual} was taken when it was created"]
    taken = f"volume {usual} was created by {owner.value}, so this cluster uses {_shown_name(mount.source, manifest)}"
    return [f"{taken}; to use {usual}, set it as the `name` of {mount.source} under the top-level `volumes`"]


def _shown_name(key: str, manifest: Manifest) -> str:
    """A cluster has no id until it is created."""
    return own_name(key, manifest) if manifest.id else f"{manifest.name}-<cluster ID>_{key}"


async def _orphan_notes(context: Context, engine: Engine, manifest: Manifest) -> list[str]:
    """They are only named: a project that was moved looks the same as one that was deleted."""
    known = {cluster.id[:8] for cluster in context.machine.clusters()}
    pattern = re.compile(rf"{re.escape(manifest.name)}-([a-z0-9]{{8}})_.+")
    orphans = [
        name for name in await engine.volumes({}) if (match := pattern.fullmatch(name)) and match[1] not in known
    ]
    earlier = f"an earlier cluster named {manifest.name} left volumes that this one does not use"
    return [f"{earlier}: {', '.join(orphans)}; {HOW_TO_USE}"] if orphans else []


async def _anonymous_notes(engine: Engine, manifest: Manifest) -> list[str]:
    project = manifest.compose_project
    containers = await engine.list_containers({COMPOSE_PROJECT: project}) if project else []
    volumes = [
        f"{mount['Name']} ({container['Names'][0].lstrip('/')}:{mount['Destination']})"
        for container in containers
        for mount in container.get("Mounts") or ()
        if RANDOM_NAME.fullmatch(mount.get("Name") or "")
    ]
    return [f"not using Docker Compose's anonymous volumes: {', '.join(volumes)}; {HOW_TO_USE}"] if volumes else []


async def _network_name_notes(engine: Engine, manifest: Manifest, services: Collection[ServiceSpec]) -> list[str]:
    keys = {
        name: one.network.key
        for service in services
        for one in service.task_template.container_spec.attachments
        if (name := preferred_name(one.network, manifest, ""))
    }
    owners = {one["Name"]: owner_of(one.get("Labels"), manifest) for one in await engine.list_networks({})}
    return [
        f"network {name} was created by {owner.value}, so this cluster uses {_shown_name(key, manifest)}"
        for name, key in keys.items()
        if (owner := owners.get(name)) and owner is not Owner.THIS_CLUSTER and own_name(key, manifest) not in owners
    ]


async def _container_name_notes(engine: Engine, manifest: Manifest, services: Collection[ServiceSpec]) -> list[str]:
    wanted = {name for service in services for name in _container_names(service, manifest)}
    taken = set[str]()
    for container in await engine.list_containers({}) if wanted else ():
        labels = container.get("Labels") or {}
        if labels.get(CLUSTER) != manifest.id:
            taken.update(name.lstrip("/") for name in container["Names"])
        elif container["State"] == "running":
            wanted.discard(labels.get(NAME_LABEL, ""))
    names = ", ".join(sorted(wanted & taken))
    return [f"these container names are taken, so this cluster uses generated ones: {names}"] if names else []


def _container_names(service: ServiceSpec, manifest: Manifest) -> list[str]:
    if name := service.task_template.container_spec.labels.get(NAME_LABEL):
        return [name]
    if not (manifest.uses_compose_names and follows_compose(service.task_template)):
        return []
    slots = range(1, (replicas_of(service.mode) or 1) + 1)
    return [compose_container_name(service.name, slot, manifest) for slot in slots]
