"""Finds the services that are pinned to an image that their tag no longer refers to (`objects.image_pins`)."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.objects.records import Service


async def newer_images(context: Context, services: Iterable[Service]) -> dict[str, str]:
    """Return the tag's current image ID for each outdated service, by service ID.

    A service whose pinned image is gone from the engine needs no update, because its next task resolves the tag anyway.
    """
    pinned = [service for service in services if service.image_id]
    if not pinned:
        return {}
    from swarmtui.commands.interactive.attach import NotReached
    from swarmtui.commands.interactive.containers import connect_to_engine  # loads an HTTP client
    from swarmtui.engine.address import NoEngine, find_engine
    from swarmtui.engine.leftovers import node_engines

    newer, addresses = {}, node_engines(context.cluster.directory)
    with suppress(NoEngine):  # right after a start, no node has recorded its engine yet
        addresses = addresses or [str(find_engine(context.place.environment))]
    for address in addresses:
        with suppress(NotReached):  # the tasks report an unreachable engine
            async with connect_to_engine(address) as engine:
                images = {name: await engine.image(name) for name in set(map(_image_name, pinned))}
                for service in pinned:
                    image = images[_image_name(service)]
                    if image is not None and image["Id"] != service.image_id and await engine.image(service.image_id):
                        newer[service.id] = str(image["Id"])
    return newer


def _image_name(service: Service) -> str:
    return service.spec.task_template.container_spec.image
