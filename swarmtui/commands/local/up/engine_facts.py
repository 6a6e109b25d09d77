"""Asks the container engine what `up` and `run` must know about a project's volumes. Nothing is changed."""

import re
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path

import attrs

from swarmtui.agent.containers.data_uses import find_data_uses
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.up.checkouts import Checkout
from swarmtui.commands.local.up.plan import DirectoryState
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.directory_id import directory_id
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.shared_volumes import SharedVolumes
from swarmtui.engine.adopted_volumes import RANDOM_NAME
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, COMPOSE_DIRECTORY, COMPOSE_PROJECT, Owner
from swarmtui.engine.named_volumes import find_volume, is_named_volume
from swarmtui.engine.one_writer import DataUse
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec
lazy from swarmtui.commands.framework.machine_api import Machine

HOW_TO_USE = "to use one, set its `name` under the top-level `volumes`"


def _container_specs(services: Iterable[ServiceSpec]) -> list[ContainerSpec]:
    return [service.task_template.container_spec for service in services if service.task_template.is_container]


def named_mounts(services: Iterable[ServiceSpec]) -> list[Mount]:
    """Return a mount for each named volume of the services' containers."""
    mounts = [mount for spec in _container_specs(services) for mount in spec.mounts if is_named_volume(mount)]
    return list({(mount.source, mount.external): mount for mount in mounts}.values())


def first_node_environment(project: LoadedProject, manifest: Manifest) -> TaskEnvironment:
    """Return the task environment of the first node, for calling the agent's functions that resolve mounts."""
    node = manifest.nodes[0]
    return TaskEnvironment(manifest, node, Layout(project.directory).node(node.name).directory, {})


async def read_data_uses(
    place: Place, project: LoadedProject, manifest: Manifest, shared: SharedVolumes
) -> list[DataUse]:
    """Return other containers' mounts of the project's volumes and directories."""
    specs = _container_specs(project.services.values())
    env = first_node_environment(project, manifest)
    return await ask_engine(place, lambda engine: find_data_uses(engine, specs, env, shared)) or []


async def with_compose_history(place: Place, checkout: Checkout, name: str, base: Path) -> Checkout:
    """Add what Compose's containers and volumes show about the directory in which it ran this project."""

    async def ask(engine: Engine) -> Checkout:
        containers = await engine.list_containers({COMPOSE_PROJECT: name})
        paths = (container["Labels"].get(COMPOSE_DIRECTORY) for container in containers)
        compose_directories = {directory_id(Path(path)) for path in paths if path}
        volumes = await engine.list_volumes({COMPOSE_PROJECT: name})
        creation_times = [
            datetime.fromisoformat(volume["CreatedAt"]).timestamp()
            for volume in volumes
            if CLUSTER not in volume["Labels"] and volume.get("CreatedAt")
        ]
        this_directory = directory_id(base)
        younger_than_volumes_s = 0.0
        if this_directory is not None and creation_times:
            younger_than_volumes_s = this_directory.born_ns / 1e9 - max(creation_times)
        return attrs.evolve(
            checkout,
            compose_ran_here=this_directory in compose_directories,
            compose_ran_elsewhere=bool(compose_directories - {this_directory, None}),
            younger_than_volumes_s=younger_than_volumes_s,
        )

    return await ask_engine(place, ask) or checkout


async def list_compose_volumes(place: Place, project: LoadedProject, manifest: Manifest) -> list[str]:
    """Name the project's own volumes that Docker Compose has created. One with a `name` may be shared."""

    async def ask(engine: Engine) -> list[str]:
        mounts = (mount for mount in named_mounts(project.services.values()) if not mount.external)
        volumes = [await find_volume(engine, mount, manifest) for mount in mounts]
        return [volume.name for volume in volumes if volume.owner is Owner.COMPOSE]

    return await ask_engine(place, ask) or []


async def describe_existing_data(
    place: Place, machine: Machine, project: LoadedProject, manifest: Manifest, state: DirectoryState
) -> list[str]:
    """Return notes on the volumes that exist already: those that the cluster takes over, and those that it leaves."""

    async def ask(engine: Engine) -> list[str]:
        volumes = [await find_volume(engine, mount, manifest) for mount in named_mounts(project.services.values())]
        notes = []
        compose_volumes = [volume.name for volume in volumes if volume.owner is Owner.COMPOSE]
        if compose_volumes and manifest.uses_compose_volumes:
            notes.append(f"using volumes created by Docker Compose: {', '.join(compose_volumes)}")
        earlier_volumes = [volume.name for volume in volumes if volume.owner is Owner.THIS_CLUSTER]
        if earlier_volumes and state is DirectoryState.DELETED:
            notes.append(f"using the volumes of this directory's earlier cluster: {', '.join(earlier_volumes)}")
        if not state.has_cluster:
            notes += await _orphan_volume_notes(machine, engine, manifest)
            notes += await _anonymous_volume_notes(engine, manifest)
        return notes

    return await ask_engine(place, ask) or []


async def _orphan_volume_notes(machine: Machine, engine: Engine, manifest: Manifest) -> list[str]:
    """Report volumes left by an unregistered cluster of the same name, which may have been moved and not deleted."""
    known_ids = {manifest.id[:8], *(cluster.id[:8] for cluster in machine.clusters())}
    pattern = re.compile(rf"{re.escape(manifest.name)}-([a-z0-9]{{8}})_.+")
    orphans = []
    for volume in await engine.list_volumes({}):
        match = pattern.fullmatch(volume["Name"])
        if match and match[1] not in known_ids:
            orphans.append(volume["Name"])
    if not orphans:
        return []
    problem = f"an earlier cluster named {manifest.name} left volumes that this one does not use"
    return [f"{problem}: {', '.join(orphans)}; {HOW_TO_USE}"]


async def _anonymous_volume_notes(engine: Engine, manifest: Manifest) -> list[str]:
    """Report the anonymous volumes of the containers that Compose has created, if they are another checkout's."""
    if not manifest.compose_project or manifest.uses_compose_volumes:
        return []
    volumes = []
    for container in await engine.list_containers({COMPOSE_PROJECT: manifest.compose_project}):
        for mount in container.get("Mounts") or ():
            if RANDOM_NAME.fullmatch(mount.get("Name") or ""):
                container_name = container["Names"][0].lstrip("/")
                volumes.append(f"{mount['Name']} ({container_name}:{mount['Destination']})")
    return [f"not using Docker Compose's anonymous volumes: {', '.join(volumes)}; {HOW_TO_USE}"] if volumes else []
