"""Reads the services, tasks, volumes and images that the rules about local volumes need."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import Survey
from swarmtui.commands.docker_swarm.volumes.losses import find_losses
from swarmtui.commands.docker_swarm.volumes.mounts import volumes_to_pin
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, TaskChange
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.other_fields import with_other_fields
from swarmtui.docker_swarm.snapshot import SnapshotBuilder
from swarmtui.docker_swarm.specs import read_service_spec
from swarmtui.docker_swarm.volumes import read_image_volumes, read_node_volumes
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.volume_pins import volumes_of


def read_posted_spec(posted: Mapping[str, Any]) -> ServiceSpec:
    """Convert Docker's JSON, with the platforms of its image, which limit its nodes too."""
    spec = read_service_spec(posted)
    return attrs.evolve(spec, task_template=with_other_fields(spec.task_template, posted["TaskTemplate"]))


async def survey_volumes(swarm: DockerSwarm, specs: Sequence[ServiceSpec], also_ask: Collection[str] = ()) -> Survey:
    """Read the swarm for a change to these services. The nodes are asked about the volumes `also_ask` too."""
    builder = SnapshotBuilder()
    await swarm.read_nodes(builder)
    await swarm.read_services(builder, with_counts=False)
    snapshot = builder.build(swarm.cluster, swarm.now())
    names = {spec.name for spec in specs}
    keys = {volume.key for spec in specs for volume in volumes_to_pin(spec)}
    unlabelled = keys.difference(*map(volumes_of, snapshot.nodes))
    ids = {service.id for service in snapshot.services if service.name in names or _mounts_any(service.spec, keys)}
    await swarm.refresh_tasks(builder, None if unlabelled else ids)  # a new volume goes to a node that has room
    snapshot = builder.build(swarm.cluster, swarm.now())
    survey = Survey(snapshot.nodes, snapshot.services, snapshot.tasks)

    # A silent context costs seconds, so none is asked about a volume whose label and running tasks tell enough.
    to_ask = set(also_ask)
    for spec in specs:
        is_idle = not survey.running_tasks(spec.name)
        listed = (volume for volume in volumes_to_pin(spec) if volume.is_listed)
        to_ask.update(volume.source for volume in listed if is_idle or volume.key in unlabelled)
    return attrs.evolve(survey, copies=await read_node_volumes(swarm, to_ask))


async def review_losses(swarm: DockerSwarm, pins: PinPlan, changes: Sequence[TaskChange]) -> Findings:
    images = await read_image_volumes(swarm, [*change.ended for change in changes])
    return sum((find_losses(change, pins, images) for change in changes), Findings())


def _mounts_any(spec: ServiceSpec, keys: Collection[str]) -> bool:
    return any(volume.key in keys for volume in volumes_to_pin(spec))
