"""Keeps a mount that the files have dropped, if an anonymous volume would take its place.

Compose hands such a mount from the old container to the new one. Without that, a database would start on other data
after an `up` that leaves out the override file with its volume.
"""

from collections.abc import Iterable

import attrs

from swarmtui.commands.apply.inputs import ApplyRequest, Verb
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.engine.anonymous_volumes import has_anonymous_volume
from swarmtui.engine.labels import normalize_target
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.resources.declared_volumes import ask_engine


async def with_dropped_mounts(context: Context, request: ApplyRequest, stored: Iterable[Service]) -> ClusterFile:
    """Return the file with the dropped mounts that its services keep, and report them.

    A service keeps such a mount until `down` or `up -V`. As in Compose, `run` keeps none: tests whose files drop a
    volume must not work on its data.
    """
    if request.verb is Verb.DEPLOY:
        return request.file
    may_keep = request.was_running and request.verb is Verb.UP
    services = dict(request.file.services)
    for service in stored:
        name = service.name
        if name not in services or (request.recreate.with_volumes and name in request.recreate.names):
            continue
        if service.file_spec is None or not is_compose_container(services[name].task_template):
            continue
        old_spec = service.file_spec.task_template.container_spec
        new_spec = services[name].task_template.container_spec
        for mount in await _replaced_by_anonymous_volumes(context, old_spec, new_spec):
            place = f"{mount.source} at {mount.target}"
            if may_keep and not service.left_out:
                services[name] = _with_mount(services[name], mount)
                text = f"{name} keeps {place} until `down`, as in Compose, although these files do not mount it"
            else:
                text = f"{name} now has an anonymous volume at {mount.target}; its earlier data is in {mount.source}"
            context.out.show(Note(text))
    return attrs.evolve(request.file, services=services)


async def _replaced_by_anonymous_volumes(
    context: Context, old_spec: ContainerSpec, new_spec: ContainerSpec
) -> list[Mount]:
    """Return the named volumes and bind mounts of `old_spec` at whose paths `new_spec` gets an anonymous volume."""

    def is_replaced(mount: Mount, image: dict[str, object] | None) -> bool:
        return bool(mount.source) and has_anonymous_volume(new_spec, image, normalize_target(mount.target).__eq__)

    # Without an image, every path is assumed to be a `VOLUME`. The engine is asked only if that leaves a candidate.
    dropped = [mount for mount in old_spec.mounts if is_replaced(mount, None)]
    if not dropped:
        return []
    image = await ask_engine(context, lambda engine: engine.image(new_spec.image))
    return [mount for mount in dropped if is_replaced(mount, image or {})]


def _with_mount(spec: ServiceSpec, mount: Mount) -> ServiceSpec:
    """Put the mount in the place of any other at its path."""
    container = spec.task_template.container_spec
    path = normalize_target(mount.target)
    mounts = (*(other for other in container.mounts if normalize_target(other.target) != path), mount)
    template = attrs.evolve(spec.task_template, container_spec=attrs.evolve(container, mounts=mounts))
    return attrs.evolve(spec, task_template=template)
