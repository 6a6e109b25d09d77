"""Records what the tasks of a deploy have shown, once its wait is over.

Docker places the first task of a service with a bind mount, so its node is known only now. So is an image that no
context had before a task pulled it.
"""

from collections.abc import Sequence

from swarmtui.commands.docker_swarm.deploy.volumes import DeployPins
from swarmtui.commands.docker_swarm.volumes.homes import Survey
from swarmtui.commands.docker_swarm.volumes.losses import describe_unkept_paths
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan, plan_pins
from swarmtui.commands.docker_swarm.volumes.survey import survey_volumes
from swarmtui.commands.docker_swarm.volumes.writing import describe_pins, write_labels, write_pins
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.docker_swarm.volumes import read_image_volumes
from swarmtui.objects.records import Service
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.objects.specs import ServiceSpec


async def record_first_tasks(context: Context, pins: DeployPins) -> None:
    """Label the nodes that the deploy could not know, and name the volumes of the images that it could not check."""
    if pins.unplaced:
        await _record_nodes(context, pins.unplaced)
    images = await read_image_volumes(context.swarm, {_image_of(spec): () for spec in pins.unchecked})
    for spec in pins.unchecked:
        if _image_of(spec) in images:
            for warning in describe_unkept_paths(spec, images):
                context.out.show(Note(warning))


async def _record_nodes(context: Context, specs: Sequence[ServiceSpec]) -> None:
    survey = await survey_volumes(context.swarm, specs)
    names = {spec.name for spec in specs}
    # A task that has failed may have been on the wrong node.
    services = [service for service in survey.services if service.name in names and _has_running_task(service, survey)]
    homes = plan_pins([service.spec for service in services], survey).homes
    pins = PinPlan(survey, {key: home for key, home in homes.items() if not home.doubt and not home.is_new})
    await write_labels(context, pins)
    for line in pins.describe_labels():
        context.out.show(Note(line))
    for service in services:
        keys = pins.missing_pins(service.spec)
        if keys and service.previous_spec is None and not service.is_job:
            await write_pins(context, service, keys, is_last_write=True)
            context.out.show(Note(describe_pins(service.name, keys)))
        elif keys:
            text = f"{service.name} gets its pin with its next change, so that this release can still be rolled back"
            context.out.show(Note(text))


def _has_running_task(service: Service, survey: Survey) -> bool:
    return any(map(is_running, survey.running_tasks(service.name)))


def _image_of(spec: ServiceSpec) -> str:
    return spec.task_template.container_spec.image
