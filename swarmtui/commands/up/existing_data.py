"""Reports a project's leftover volumes from Docker Compose or from a deleted cluster."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from contextlib import aclosing, suppress

import trio

from swarmtui.commands.deploy.declared_volumes import CHECK_LIMIT_S
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.adopted_volumes import RANDOM_NAME
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import COMPOSE_PROJECT, Owner
from swarmtui.engine.named_volumes import NamedVolume, find_volume, is_named_volume, refuse_if_in_use
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile

HOW_TO_USE = "to use one, set its `name` under the top-level `volumes`"


async def check_existing_data(context: Context, file: ClusterFile, existing: Manifest | None) -> None:
    """Report existing volumes, and raise CommandFailed if Docker Compose is running on one of them.

    If the engine is unreachable, each task makes the same check when it starts.
    """
    manifest = existing or _planned_manifest(file)
    with trio.move_on_after(CHECK_LIMIT_S), suppress(NoEngine, EngineAway, EngineRefused):
        async with aclosing(Engine(find_engine(context.place.environment))) as engine:
            volumes = [await find_volume(engine, mount, manifest) for mount in named_mounts(file.services.values())]
            notes = await _check_compose_volumes(engine, manifest, volumes)
            if existing is None:
                notes += await _orphan_volume_notes(context, engine, manifest)
                notes += await _anonymous_volume_notes(engine, manifest)
            for note in notes:
                context.out.show(Note(note))


def named_mounts(services: Iterable[ServiceSpec]) -> list[Mount]:
    templates = [service.task_template for service in services if service.task_template.is_container]
    mounts = [mount for template in templates for mount in template.container_spec.mounts if is_named_volume(mount)]
    return list({(mount.source, mount.external): mount for mount in mounts}.values())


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


async def _check_compose_volumes(engine: Engine, manifest: Manifest, volumes: Sequence[NamedVolume]) -> list[str]:
    try:
        await refuse_if_in_use(engine, manifest, volumes)
    except EngineRefused as error:
        raise CommandFailed(str(error)) from None
    names = [volume.name for volume in volumes if volume.owner is Owner.COMPOSE and manifest.uses_compose_volumes]
    return [f"using volumes created by Docker Compose: {', '.join(names)}"] if names else []


async def _orphan_volume_notes(context: Context, engine: Engine, manifest: Manifest) -> list[str]:
    """Report volumes left by an unregistered cluster of the same name.

    They are never reused, because that cluster may have been moved rather than deleted.
    """
    known = {cluster.id[:8] for cluster in context.machine.clusters()}
    pattern = re.compile(rf"{re.escape(manifest.name)}-([a-z0-9]{{8}})_.+")
    orphans = [
        name for name in await engine.volumes({}) if (match := pattern.fullmatch(name)) and match[1] not in known
    ]
    earlier = f"an earlier cluster named {manifest.name} left volumes that this one does not use"
    return [f"{earlier}: {', '.join(orphans)}; {HOW_TO_USE}"] if orphans else []


async def _anonymous_volume_notes(engine: Engine, manifest: Manifest) -> list[str]:
    project = manifest.compose_project
    containers = await engine.list_containers({COMPOSE_PROJECT: project}) if project else []
    volumes = [
        f"{mount['Name']} ({container['Names'][0].lstrip('/')}:{mount['Destination']})"
        for container in containers
        for mount in container.get("Mounts") or ()
        if RANDOM_NAME.fullmatch(mount.get("Name") or "")
    ]
    return [f"not using Docker Compose's anonymous volumes: {', '.join(volumes)}; {HOW_TO_USE}"] if volumes else []
