"""Checks, tags and releases the images that a cluster's services are pinned to (`objects.image_pins`)."""

from collections.abc import Collection, Iterable
from contextlib import aclosing, suppress

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note, Output
from swarmtui.datadir.built_images import other_builder
from swarmtui.datadir.markers.image_engines import record_image_engine
from swarmtui.engine.pin_tags import is_tag_of, needed_tags, pin_repository
from swarmtui.objects.image_pins import built_image
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service
from swarmtui.objects.stacks import stack_of
lazy from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
lazy from swarmtui.commands.local.images.build import tagged_image
lazy from swarmtui.engine.api import Engine, EngineAway, EngineRefused


def refuse_image_of_other_checkout(context: Context, service: Service, image_id: str) -> None:
    """Raise CommandFailed if the project builds this service's image, but another checkout has built this one."""
    if not built_image(service.spec):
        return
    if stack_of(service.spec.labels):
        return  # a stack's files may be anywhere
    image = tagged_image(service.spec)
    project_directory = context.cluster.directory / context.cluster.manifest.base_directory
    if other_directory := other_builder(image, image_id, project_directory):
        raise CommandFailed(f"the image {image} was built in {other_directory}; build it here with: swarmtui build")


async def add_pin_tags(context: Context, services: Iterable[Service]) -> None:
    """Tag the services' pinned images now. The host does the same, but only once a node has used the engine."""

    async def add_tags(engine: Engine) -> None:
        record_image_engine(context.cluster.directory, engine.address)
        for tag, image_id in needed_tags(services).items():
            await engine.add_tag(image_id, pin_repository(context.cluster.manifest), tag)

    with suppress(OSError):  # `up` has reported a directory that is not writable
        await ask_engine(context.place, add_tags)


async def remove_pin_tags(
    out: Output, engines: Collection[str], manifest: Manifest, services: Collection[str] | None = None
) -> None:
    """Remove a stopped cluster's tags, or those of some services. An image that has no other name goes with its tag.

    A tag holds no data, so a failure is only shown.
    """
    repository = pin_repository(manifest)
    for address in engines:
        reason = await _remove_from_engine(address, repository, services)
        if reason is not None:
            out.show(Note(f"kept image tags ({reason}); list them with: docker images {repository}"))


async def _remove_from_engine(address: str, repository: str, services: Collection[str] | None) -> str | None:
    """Remove the tags from one engine. Return why some were kept, or None if all are gone."""
    reason = None
    try:
        async with aclosing(Engine(address)) as engine:
            tags = await engine.tags(repository)
            if services is not None:
                tags = [tag for tag in tags if any(is_tag_of(tag, name) for name in services)]
            for tag in tags:
                was_removed = await engine.remove_tag(repository, tag)
                if not was_removed:
                    reason = "a container uses them"
    except (EngineAway, EngineRefused) as error:
        return str(error)
    return reason
