"""Warns when a volume, network or container cannot get its Compose-style name, which scripts may rely on."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

import attrs

from swarmtui.agent.containers.volumes import create_volume, engine_mount
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.loading.project import LoadedProject
from swarmtui.commands.resources.declared_volumes import ask_engine
from swarmtui.commands.up.engine_facts import first_node_environment, named_mounts
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, Owner, compose_container_name, compose_name, name_with_id, owner_from_labels
from swarmtui.engine.named_volumes import find_volume, volume_owner
from swarmtui.engine.networks import preferred_name
from swarmtui.objects.compose_containers import NAME_LABEL, is_compose_container
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount, ServiceSpec, replicas_of


async def claim_names(context: Context, project: LoadedProject, *, was_running: bool) -> None:
    """Create the named volumes, and report the name conflicts of what the cluster does not have yet."""
    manifest = context.machine.manifest(project.directory)
    services = [service for service in project.services.values() if service.task_template.is_container]
    env, notes = first_node_environment(project, manifest), []

    async def claim(engine: Engine) -> None:
        for mount in (one for one in named_mounts(services) if not one.external):
            if manifest.uses_compose_names:
                notes.extend(await _volume_notes(engine, mount, env, running=was_running))
            notes.extend(await _other_compose_volume_notes(engine, mount, manifest, project))
        notes.extend(await _network_name_notes(engine, manifest, services))
        notes.extend(await _container_name_notes(engine, manifest, services))

    with suppress(OSError):
        await ask_engine(context, claim)
    for note in notes:
        context.out.show(Note(note))


async def _other_compose_volume_notes(
    engine: Engine, mount: Mount, manifest: Manifest, project: LoadedProject
) -> list[str]:
    """Warn if Compose has data for these files under a name that the cluster lacks, as when a Procfile created it."""
    name = project.name_in_compose
    if not name or (name == manifest.compose_project and manifest.uses_compose_names):
        return []
    compose_volume, cluster_volume = f"{name}_{mount.source}", (await find_volume(engine, mount, manifest)).name
    if (
        compose_volume == cluster_volume
        or await volume_owner(engine, compose_volume, attrs.evolve(manifest, compose_project=name)) is not Owner.COMPOSE
    ):
        return []
    return [_describe_unused(compose_volume, Owner.COMPOSE, cluster_volume, mount)]


def _describe_unused(unused_name: str, owner: Owner, used_name: str, mount: Mount) -> str:
    problem = f"volume {unused_name} was created by {owner.value}, so this cluster uses {used_name}"
    return f"{problem}; to use {unused_name}, set it as the `name` of {mount.source} under the top-level `volumes`"


async def _volume_notes(engine: Engine, mount: Mount, env: TaskEnvironment, *, running: bool) -> list[str]:
    """Warn if a volume lacks its Compose-style name, because a backup script may then save the wrong volume."""
    volume, usual_name = await find_volume(engine, mount, env.manifest), compose_name(mount.source, env.manifest)
    if running and volume.owner is not None:
        return []
    if not running and volume.owner is None:  # two new clusters may compete for the name, so create the volume now
        volume = await create_volume(engine, mount, engine_mount(mount, env), env)
    if volume.name == usual_name:
        return []
    if (owner := await volume_owner(engine, usual_name, env.manifest)) is None:
        why = "is left to the main worktree" if env.manifest.is_linked_worktree else "was taken when it was created"
        return [f"volume {mount.source} is named {volume.name}, because {usual_name} {why}"]
    return [_describe_unused(usual_name, owner, volume.name, mount)]


async def _network_name_notes(engine: Engine, manifest: Manifest, services: Collection[ServiceSpec]) -> list[str]:
    networks = (one.network for service in services for one in service.task_template.container_spec.attachments)
    keys = {name: network.key for network in networks if (name := preferred_name(network, manifest, ""))}
    owners = {one["Name"]: owner_from_labels(one.get("Labels"), manifest) for one in await engine.list_networks({})}
    return [
        f"network {name} was created by {owner.value}, so this cluster uses {name_with_id(key, manifest)}"
        for name, key in keys.items()
        if (owner := owners.get(name)) and owner is not Owner.THIS_CLUSTER and name_with_id(key, manifest) not in owners
    ]


async def _container_name_notes(engine: Engine, manifest: Manifest, services: Collection[ServiceSpec]) -> list[str]:
    wanted_names = {name for service in services for name in _container_names(service, manifest)}
    taken_names = set[str]()
    for container in await engine.list_containers({}) if wanted_names else ():
        labels = container.get("Labels") or {}
        if labels.get(CLUSTER) != manifest.id:
            taken_names.update(name.lstrip("/") for name in container["Names"])
        elif container["State"] == "running":
            wanted_names.discard(labels.get(NAME_LABEL, ""))
    names = ", ".join(sorted(wanted_names & taken_names))
    return [f"these container names are taken, so this cluster uses generated ones: {names}"] if names else []


def _container_names(service: ServiceSpec, manifest: Manifest) -> list[str]:
    if name := service.task_template.container_spec.labels.get(NAME_LABEL):
        return [name]
    if not (manifest.uses_compose_names and is_compose_container(service.task_template)):
        return []
    slots = range(1, (replicas_of(service.mode) or 1) + 1)
    return [compose_container_name(service.name, slot, manifest) for slot in slots]
