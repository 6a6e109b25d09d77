"""Reports the data that the engine already has for a project: from Docker Compose, or from a cluster whose directory was deleted."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import aclosing, suppress

import trio

from swarmtui.commands.deploy.declared_volumes import CHECK_LIMIT_S
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.adopted_volumes import RANDOM_NAME
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.compose_volumes import PROJECT, compose_volumes, refuse_if_in_use
from swarmtui.engine.labels import CLUSTER
from swarmtui.objects.compose_containers import NAME_LABEL
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ContainerSpec, Mount
from swarmtui.project.cluster_file import ClusterFile

HOW_TO_USE = "to use one, set its `name` under the top-level `volumes`"


async def check_existing_data(context: Context, file: ClusterFile, existing: Manifest | None) -> None:
    """Raises CommandFailed if another container runs on one of Compose's volumes. If the engine does not answer, each task checks
    that when it starts."""
    specs = [one.task_template.container_spec for one in file.services.values() if one.task_template.is_container]
    mounts = [mount for spec in specs for mount in spec.mounts]
    manifest = existing or _planned_manifest(file)
    with trio.move_on_after(CHECK_LIMIT_S), suppress(NoEngine, EngineAway, EngineRefused):
        async with aclosing(Engine(find_engine(context.place.environment))) as engine:
            notes = await _compose_notes(engine, manifest, mounts, is_new=existing is None)
            if existing is None:
                notes += await _orphan_notes(context, engine, manifest)
                notes += await _anonymous_notes(engine, manifest)
            for note in (*notes, *await _name_notes(engine, manifest, specs)):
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
    )


async def _compose_notes(engine: Engine, manifest: Manifest, mounts: Sequence[Mount], *, is_new: bool) -> list[str]:
    found = await compose_volumes(engine, manifest, mounts)
    if not manifest.uses_compose_volumes:
        unused = ", ".join(name for own, name in found.items() if name != own)
        why = "this cluster is a copy, a restored backup or a second checkout"
        return [f"not using Docker Compose's volumes ({unused}): {why}; {HOW_TO_USE}"] if unused and is_new else []
    try:
        await refuse_if_in_use(engine, manifest, found.values())
    except EngineRefused as error:
        raise CommandFailed(str(error)) from None
    return [f"using volumes created by Docker Compose: {', '.join(found.values())}"] if found else []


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
    containers = await engine.list_containers({PROJECT: manifest.compose_project}) if manifest.compose_project else []
    volumes = [
        f"{mount['Name']} ({container['Names'][0].lstrip('/')}:{mount['Destination']})"
        for container in containers
        for mount in container.get("Mounts") or ()
        if RANDOM_NAME.fullmatch(mount.get("Name") or "")
    ]
    return [f"not using Docker Compose's anonymous volumes: {', '.join(volumes)}; {HOW_TO_USE}"] if volumes else []


async def _name_notes(engine: Engine, manifest: Manifest, specs: Sequence[ContainerSpec]) -> list[str]:
    wanted = {f"/{spec.labels[NAME_LABEL]}" for spec in specs if NAME_LABEL in spec.labels}
    return [
        f"container_name {name[1:]} is taken by another container, so the service's container gets a generated name"
        for container in (await engine.list_containers({}) if wanted else ())
        for name in wanted.intersection(container["Names"])
        if (container.get("Labels") or {}).get(CLUSTER) != manifest.id
    ]
