"""Reads the services, tasks and volumes that the rules about local volumes need."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import Survey
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.other_fields import with_other_fields
from swarmtui.docker_swarm.snapshot import SnapshotBuilder
from swarmtui.docker_swarm.specs import read_service_spec
from swarmtui.docker_swarm.volumes import read_node_volumes
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.volume_pins import has_volume, volumes_of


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
    survey = Survey(snapshot.nodes, snapshot.services)
    names = {spec.name for spec in specs}
    keys = {volume.key for spec in specs for volume in survey.volumes_to_pin(spec)}
    unlabelled = keys.difference(*map(volumes_of, snapshot.nodes))
    users = (service for service in survey.services if service.name in names or _mounts_any(service, keys, survey))
    ids = {service.id for service in users}
    await swarm.refresh_tasks(builder, None if unlabelled else ids)  # a new volume goes to a node that has room
    snapshot = builder.build(swarm.cluster, swarm.now())
    survey = Survey(snapshot.nodes, snapshot.services, snapshot.tasks)

    # A silent context costs seconds, so none is asked about a volume whose label and running tasks agree.
    to_ask = set(also_ask)
    for spec in specs:
        nodes = survey.nodes_of(survey.running_tasks(spec.name))
        for volume in survey.volumes_to_pin(spec):
            agrees = bool(nodes) and all(has_volume(node, volume.key) for node in nodes)
            if volume.is_listed and not agrees:
                to_ask.add(volume.source)
    return attrs.evolve(survey, copies=await read_node_volumes(swarm, to_ask))


def _mounts_any(service: Service, keys: Collection[str], survey: Survey) -> bool:
    return any(volume.key in keys for volume in survey.volumes_to_pin(service.spec))
