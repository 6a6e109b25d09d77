"""Warns when a volume, network or container cannot get its Compose-style name, which scripts may rely on."""

from collections.abc import Collection
from contextlib import suppress

import attrs

from swarmtui.agent.containers.volumes import create_volume, engine_mount
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.up.engine_facts import first_node_environment, named_mounts
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, Owner, compose_container_name, compose_name, name_with_id, owner_from_labels
from swarmtui.engine.named_volumes import find_volume, volume_owner
from swarmtui.engine.networks import preferred_name
from swarmtui.objects.compose_containers import NAME_LABEL, is_compose_container
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount, ServiceSpec, replicas_of


async def claim_names(context: Context, project: LoadedProject, *, was_running: bool) -> None:
    """Warn of each volume, network or container that the cluster has yet to create, and whose name is taken.

    If the cluster was not running, its volumes are created now, before another new cluster can take their names.
    """
    manifest = context.machine.manifest(project.directory)
    services = [service for service in project.services.values() if service.task_template.is_container]
    env = first_node_environment(project, manifest)
    notes = []

    async def claim(engine: Engine) -> None:
        for mount in named_mounts(services):
            if mount.external:
                continue
            if manifest.uses_compose_names:
                notes.extend(await _volume_notes(engine, mount, env, is_running=was_running))
            notes.extend(await _other_compose_volume_notes(engine, mount, manifest, project))
        notes.extend(await _network_name_notes(engine, manifest, services))
        notes.extend(await _container_name_notes(engine, manifest, services))

    with suppress(OSError):
        await ask_engine(context.place, claim)
    for note in notes:
        context.out.show(Note(note))


async def _other_compose_volume_notes(
    engine: Engine, mount: Mount, manifest: Manifest, project: LoadedProject
) -> list[str]:
    """Warn if Compose has a volume for this mount that the cluster does not use, because it names volumes differently.

    That happens, for example, if the cluster was created from a Procfile and is now started with a Compose file.
    """
    name = project.source.name_in_compose if isinstance(project.source, SelectedFiles) else ""
    if not name or (name == manifest.compose_project and manifest.uses_compose_names):
        return []
    compose_volume = f"{name}_{mount.source}"
    cluster_volume = (await find_volume(engine, mount, manifest)).name
    if compose_volume == cluster_volume:
        return []
    owner = await volume_owner(engine, compose_volume, attrs.evolve(manifest, compose_project=name))
    if owner is not Owner.COMPOSE:
        return []
    return [_describe_unused(compose_volume, Owner.COMPOSE, cluster_volume, mount)]


def _describe_unused(unused_name: str, owner: Owner, used_name: str, mount: Mount) -> str:
    problem = f"volume {unused_name} was created by {owner.value}, so this cluster uses {used_name}"
    return f"{problem}; to use {unused_name}, set it as the `name` of {mount.source} under the top-level `volumes`"


async def _volume_notes(engine: Engine, mount: Mount, env: TaskEnvironment, *, is_running: bool) -> list[str]:
    """Warn if a volume lacks its Compose-style name, because a backup script may then save the wrong volume."""
    volume = await find_volume(engine, mount, env.manifest)
    usual_name = compose_name(mount.source, env.manifest)
    if is_running and volume.owner is not None:
        return []
    if not is_running and volume.owner is None:  # two new clusters may compete for the name, so create the volume now
        volume = await create_volume(engine, mount, engine_mount(mount, env), env)
    if volume.name == usual_name:
        return []
    owner = await volume_owner(engine, usual_name, env.manifest)
    if owner is not None:
        return [_describe_unused(usual_name, owner, volume.name, mount)]
    if env.manifest.is_linked_worktree:
        return [f"volume {mount.source} is named {volume.name}, because {usual_name} is left to the main worktree"]
    return [f"volume {mount.source} is named {volume.name}, because {usual_name} was taken when it was created"]


async def _network_name_notes(engine: Engine, manifest: Manifest, services: Collection[ServiceSpec]) -> list[str]:
    keys_by_name = {}
    for service in services:
        for attachment in service.task_template.container_spec.attachments:
            if name := preferred_name(attachment.network, manifest, ""):
                keys_by_name[name] = attachment.network.key
    networks = await engine.list_networks({})
    owners = {network["Name"]: owner_from_labels(network.get("Labels"), manifest) for network in networks}
    notes = []
    for name, key in keys_by_name.items():
        owner = owners.get(name)
        fallback_name = name_with_id(key, manifest)
        if owner and owner is not Owner.THIS_CLUSTER and fallback_name not in owners:
            notes.append(f"network {name} was created by {owner.value}, so this cluster uses {fallback_name}")
    return notes


async def _container_name_notes(engine: Engine, manifest: Manifest, services: Collection[ServiceSpec]) -> list[str]:
    wanted_names = {*_container_names(service, manifest) for service in services}
    if not wanted_names:
        return []
    taken_names = set[str]()
    for container in await engine.list_containers({}):
        labels = container.get("Labels") or {}
        if labels.get(CLUSTER) != manifest.id:
            taken_names.update(name.lstrip("/") for name in container["Names"])
        elif container["State"] == "running":
            wanted_names.discard(labels.get(NAME_LABEL, ""))
    names = ", ".join(sorted(wanted_names & taken_names))
    return [f"these container names are taken, so this cluster uses generated ones: {names}"] if names else []


def _container_names(service: ServiceSpec, manifest: Manifest) -> list[str]:
    """Return the Compose-style names that the service's containers are to get, or [] if their names are generated."""
    if name := service.task_template.container_spec.labels.get(NAME_LABEL):
        return [name]
    if not (manifest.uses_compose_names and is_compose_container(service.task_template)):
        return []
    slots = range(1, (replicas_of(service.mode) or 1) + 1)
    return [compose_container_name(service.name, slot, manifest) for slot in slots]
