"""Warns when a volume, network or container cannot get its Compose-style name, which scripts may rely on."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import aclosing, suppress

import trio

from swarmtui.agent.containers.volumes import create_volume, engine_mount
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.commands.deploy.declared_volumes import CHECK_LIMIT_S
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.up.create import Deployment
from swarmtui.commands.up.existing_data import named_mounts
from swarmtui.datadir.layout import Layout
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, Owner, compose_container_name, compose_name, name_with_id, owner_from_labels
from swarmtui.engine.named_volumes import find_volume, volume_owner
from swarmtui.engine.networks import preferred_name
from swarmtui.objects.compose_containers import NAME_LABEL, is_compose_container
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount, ServiceSpec, replicas_of


async def report_taken_names(context: Context, deployment: Deployment) -> None:
    """Report the name conflicts, skipping objects that a running cluster already has. Ignores engine errors."""
    manifest = deployment.manifest
    services = [one for one in deployment.plan.services.values() if one.task_template.is_container]
    node = manifest.nodes[0]
    env = TaskEnvironment(manifest, node, Layout(deployment.plan.directory).node(node.name).directory, {})
    notes = []
    with trio.move_on_after(CHECK_LIMIT_S), suppress(NoEngine, EngineAway, EngineRefused, OSError):
        async with aclosing(Engine(find_engine(context.place.environment))) as engine:
            for mount in named_mounts(services):
                if manifest.uses_compose_names and not mount.external:
                    notes += await _volume_notes(engine, mount, env, running=deployment.was_running)
            notes += await _network_name_notes(engine, manifest, services)
            notes += await _container_name_notes(engine, manifest, services)
    for note in notes:
        context.out.show(Note(note))


async def _volume_notes(engine: Engine, mount: Mount, env: TaskEnvironment, *, running: bool) -> list[str]:
    """Warn if a volume lacks its Compose-style name, because a backup script may then save the wrong volume."""
    volume, usual = await find_volume(engine, mount, env.manifest), compose_name(mount.source, env.manifest)
    if running and volume.owner is not None:
        return []
    if not running and volume.owner is None:  # two new clusters may compete for the name, so create the volume now
        volume = await create_volume(engine, mount, engine_mount(mount, env), env)
    if volume.name == usual:
        return []
    if (owner := await volume_owner(engine, usual, env.manifest)) is None:
        return [f"volume {mount.source} is named {volume.name}, because {usual} was taken when it was created"]
    taken = f"volume {usual} was created by {owner.value}, so this cluster uses {volume.name}"
    return [f"{taken}; to use {usual}, set it as the `name` of {mount.source} under the top-level `volumes`"]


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
    if not (manifest.uses_compose_names and is_compose_container(service.task_template)):
        return []
    slots = range(1, (replicas_of(service.mode) or 1) + 1)
    return [compose_container_name(service.name, slot, manifest) for slot in slots]
