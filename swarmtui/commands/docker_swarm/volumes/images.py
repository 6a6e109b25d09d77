"""Reads which paths the images of a change declare with VOLUME, and judges the change by them (`losses`).

An image that no context's node has is read from its registry. The Engine API cannot do that without a pull, but
`docker buildx imagetools` can. An image that stays unknown is named as unchecked, and is no reason to refuse.
"""

import subprocess
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress

import msgspec
import trio

from swarmtui.commands.docker_swarm.volumes.losses import ImageVolumes, find_losses, needs_new_image
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, TaskChange
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.machine.docker_command import run_docker
from swarmtui.commands.machine.docker_logins import with_variable_logins
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.transport import docker_environment
from swarmtui.docker_swarm.volumes import read_image_volumes
from swarmtui.util.exception_groups import open_unwrapping_nursery

REGISTRY_LIMIT_S = 20.0  # for each image
REGISTRY_READS_MAX = 8  # at a time


def has_digest(image: str) -> bool:
    """Whether the image is known to come from a registry, which has exactly that image."""
    return "@" in image


async def review_losses(swarm: DockerSwarm, pins: PinPlan, changes: Sequence[TaskChange]) -> Findings:
    images = await read_images(swarm, pins, changes, has_digest)
    return sum((find_losses(change, pins, images) for change in changes), Findings())


async def read_images(
    swarm: DockerSwarm, pins: PinPlan, changes: Sequence[TaskChange], is_in_registry: Callable[[str], bool]
) -> ImageVolumes:
    """Read the images that `find_losses` needs."""
    node_ids: defaultdict[str, set[str]] = defaultdict(set)
    for change in changes:
        for task in (*change.ended, *change.uncertain):
            node_ids[task.spec.container_spec.image].add(task.node_id)
        if needs_new_image(change, pins.survey):
            node_ids.setdefault(change.spec.task_template.container_spec.image, set())
    found = await read_image_volumes(swarm, node_ids)
    return found | await _read_registries([image for image in node_ids.keys() - found.keys() if is_in_registry(image)])


async def _read_registries(images: Collection[str]) -> dict[str, list[str]]:
    found = {}
    limiter = trio.CapacityLimiter(REGISTRY_READS_MAX)

    async def read(image: str) -> None:
        async with limiter:
            with trio.move_on_after(REGISTRY_LIMIT_S), suppress(CommandFailed, msgspec.DecodeError):
                found[image] = declared_volumes(await _inspect_in_registry(image))

    async with open_unwrapping_nursery() as nursery:
        for image in images:
            nursery.start_soon(read, image)
    return found


async def _inspect_in_registry(image: str) -> bytes:
    """Return the image's configuration as JSON. Raises CommandFailed."""
    command = ("docker", "buildx", "imagetools", "inspect", "--format", "{{json .Image}}", "--", image)
    with with_variable_logins(docker_environment()) as environment:
        # In its own session, a credential helper cannot prompt on the console's terminal.
        result = await run_docker(
            environment, command, capture_stdout=True, stderr=subprocess.DEVNULL, start_new_session=True
        )
    if result.returncode:
        raise CommandFailed(f"cannot read {image} from its registry")
    return result.stdout


def declared_volumes(answer: bytes) -> list[str]:
    """Read buildx's answer, which is one configuration, or one for each platform. Raises msgspec.DecodeError."""
    fields = JsonFields(msgspec.json.decode(answer, type=dict))
    images = [fields] if "rootfs" in fields else [fields[platform] for platform in fields.json]
    return sorted({path for image in images for path in image["config"]["Volumes"].json})
