"""Keeps a mount that the files have dropped, if an anonymous volume would take its place.

Compose hands such a mount from the old container to the new one. Without that, a database would start on other data
after an `up` that leaves out the override file with its volume.
"""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from operator import methodcaller
from typing import Any

import attrs
from msgspec import Struct

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.apply.inputs import ApplyRequest, Verb
from swarmtui.engine.anonymous_volumes import has_anonymous_volume
from swarmtui.engine.labels import CLUSTER, NODE, SERVICE, normalize_target
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
lazy from swarmtui.commands.local.images.pull_policy import never_pulled_images
lazy from swarmtui.commands.local.images.transfer import built_images, pull_images

type Images = Mapping[str, Mapping[str, Any] | None]  # as inspected, by name; None if the engine does not show one


class DroppedMount(Struct, frozen=True):
    """A named volume or bind mount that the files no longer have."""

    service: Service
    mount: Mount
    old_spec: ContainerSpec
    new_spec: ContainerSpec

    def may_get_anonymous_volume(self) -> bool:
        """Whether that is possible with any image. It is not if the new spec has a source for the mount's path."""
        return has_anonymous_volume(self.new_spec, None, self._is_path)

    def gets_anonymous_volume(self, images: Images) -> bool:
        """If the new image could not be pulled, the old one shows the `VOLUME` paths. Without both, data is at risk."""
        image = images.get(self.new_spec.image) or images.get(self.old_spec.image)
        return has_anonymous_volume(self.new_spec, image, self._is_path)

    def _is_path(self, path: str) -> bool:
        return path == normalize_target(self.mount.target)


async def with_dropped_mounts(context: Context, request: ApplyRequest, stored: Iterable[Service]) -> ClusterFile:
    """Return the file with the dropped mounts that its services keep, and report them."""
    dropped_mounts = find_dropped_mounts(request, stored)
    if not dropped_mounts:
        return request.file
    await _pull_new_images(context, request.file, dropped_mounts)
    image_names = {spec.image for dropped in dropped_mounts for spec in (dropped.old_spec, dropped.new_spec)}
    images = {name: await ask_engine(context.place, methodcaller("image", name)) for name in image_names}
    labels = {CLUSTER: context.cluster.manifest.id}
    containers = await ask_engine(context.place, methodcaller("list_containers", labels)) or []
    with_containers = {container["Labels"].get(SERVICE) for container in containers if NODE in container["Labels"]}
    file, notes = keep_dropped_mounts(request, dropped_mounts, images, with_containers)
    for note in notes:
        context.out.show(Note(note))
    return file


async def _pull_new_images(context: Context, file: ClusterFile, dropped_mounts: Iterable[DroppedMount]) -> None:
    """Pull the missing images now and not when their tasks start, because their `VOLUME` paths decide."""
    images = {dropped.new_spec.image for dropped in dropped_mounts} - built_images(file) - never_pulled_images(file)
    with suppress(CommandFailed):  # The node tries too, and reports the failure.
        await pull_images(context, file, images, "missing", quiet=True, may_fail=True)


def find_dropped_mounts(request: ApplyRequest, stored: Iterable[Service]) -> list[DroppedMount]:
    """Return the mounts whose place an anonymous volume may take. Only their images need to be looked up."""
    if request.verb is Verb.DEPLOY:
        return []
    found = []
    for service in stored:
        spec = request.file.services.get(service.name)
        renews_volumes = request.recreate.with_volumes and service.name in request.recreate.names
        if spec is None or renews_volumes or service.file_spec is None or not is_compose_container(spec.task_template):
            continue
        old_spec = service.file_spec.task_template.container_spec
        for mount in old_spec.mounts:
            dropped = DroppedMount(service, mount, old_spec, spec.task_template.container_spec)
            if mount.source and dropped.may_get_anonymous_volume():
                found.append(dropped)
    return found


def keep_dropped_mounts(
    request: ApplyRequest, dropped_mounts: Iterable[DroppedMount], images: Images, with_containers: Collection[str]
) -> tuple[ClusterFile, list[str]]:
    """Return the file with the mounts that stay, and the notes for the user.

    A service keeps such a mount until `down` or `up -V`. `with_containers` are the services that still have a
    container, as after Ctrl-C. As in Compose, `run` keeps none: tests whose files drop a volume must not use its data.
    """
    may_keep = request.verb is Verb.UP
    services = dict(request.file.services)
    notes = []
    for dropped in dropped_mounts:
        if not dropped.gets_anonymous_volume(images):
            continue
        name = dropped.service.name
        mount = dropped.mount
        is_deployed = request.was_running and not dropped.service.left_out
        if may_keep and (is_deployed or name in with_containers):
            services[name] = _with_mount(services[name], mount)
            place = f"{mount.source} at {mount.target}"
            notes.append(f"{name} keeps {place} until `down`, as in Compose, although these files do not mount it")
        else:
            notes.append(f"{name} now has an anonymous volume at {mount.target}; its earlier data is in {mount.source}")
    return attrs.evolve(request.file, services=services), notes


def _with_mount(spec: ServiceSpec, mount: Mount) -> ServiceSpec:
    """Put the mount in the place of any other at its path."""
    container = spec.task_template.container_spec
    path = normalize_target(mount.target)
    mounts = (*(other for other in container.mounts if normalize_target(other.target) != path), mount)
    template = attrs.evolve(spec.task_template, container_spec=attrs.evolve(container, mounts=mounts))
    return attrs.evolve(spec, task_template=template)
