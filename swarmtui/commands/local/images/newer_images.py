"""Finds the services that are pinned to an image that their tag no longer refers to (`objects.image_pins`)."""

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from swarmtui.commands.framework.context import Context
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.engine.labels import CLUSTER, SERVICE
from swarmtui.engine.leftovers import cluster_engines
from swarmtui.objects.records import Service
from swarmtui.objects.updates import is_rolling_back
lazy from swarmtui.commands.interactive.containers import connect_to_engine

if TYPE_CHECKING:
    from swarmtui.engine.api import Engine


async def newer_images(context: Context, services: Iterable[Service]) -> dict[str, str]:
    """Return the tag's current image ID for each outdated service, by service ID.

    A service whose pinned image is gone from the engine needs no update, because its next task resolves the tag anyway.
    That does not hold in a rollback, or while a container still runs that image, as the containerd image store allows.
    """
    pinned = [service for service in services if service.image_id]
    if not pinned:
        return {}
    newer_ids = {}
    for address in cluster_engines(context.cluster.directory, context.place.environment):
        with suppress(TaskUnreachable):  # the tasks report an unreachable engine
            async with connect_to_engine(address) as engine:
                images = {name: await engine.image(name) for name in set(map(_image_name, pinned))}
                for service in pinned:
                    image = images[_image_name(service)]
                    if image is None or image["Id"] == service.image_id:
                        continue
                    if is_rolling_back(service) or await _is_pin_usable(engine, service, context.cluster.manifest.id):
                        newer_ids[service.id] = str(image["Id"])
    return newer_ids


async def _is_pin_usable(engine: Engine, service: Service, cluster_id: str) -> bool:
    """Whether the service's pinned image still exists, by itself or in one of the service's running containers."""
    if await engine.image(service.image_id):
        return True
    running = await engine.list_containers({CLUSTER: cluster_id, SERVICE: service.name}, status=("running", "paused"))
    return any(container.get("ImageID") == service.image_id for container in running)


def _image_name(service: Service) -> str:
    return service.spec.task_template.container_spec.image
