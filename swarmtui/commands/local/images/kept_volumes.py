"""Reports the volumes that hide files of a newly built image, as one at `/app/node_modules` does.

The engine fills a new volume from the image, and never again. So a volume hides something if the image has files at
its path that were made after the volume. A database's directory is empty in the image, and is never reported.
"""

import io
import tarfile
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime

import trio
from msgspec import Struct

from swarmtui.commands.framework.place import Place
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.commands.interactive.containers import connect_to_engine
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import CLUSTER, SERVICE, normalize_target
from swarmtui.engine.stopped_names import is_set_aside
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import MountType

LOOK_LIMIT_S = 30.0  # some storage drivers copy the image for each container
REMOVE_LIMIT_S = 10.0
# An archive lists a directory before its content, so the one that has gained a package comes early.
ARCHIVE_BYTES_MAX = 4 * 1024 * 1024


class _Volume(Struct, frozen=True):
    target: str
    created_at: float


async def describe_kept_volumes(place: Place, cluster_id: str, spec: ServiceSpec, image_id: str) -> list[str]:
    """Return the notes for a service that has got this image. There are none if the engine does not answer."""
    with trio.move_on_after(LOOK_LIMIT_S), suppress(NoEngine, TaskUnreachable):
        async with connect_to_engine(find_engine(place.environment)) as engine:
            volumes = await _find_older_volumes(engine, cluster_id, spec.name, image_id)
            return describe_hidden_paths(spec, await _find_hidden_paths(engine, image_id, volumes) if volumes else ())
    return []


def describe_hidden_paths(spec: ServiceSpec, paths: Iterable[str]) -> list[str]:
    name = spec.name
    mounts = (mount for mount in spec.task_template.container_spec.mounts if mount.type is MountType.VOLUME)
    sources = {normalize_target(mount.target): mount.source for mount in mounts}
    notes = []
    for path in sorted(paths):
        if source := sources.get(path):
            volume = f"the volume {source}"
            advice = "for a new volume with the image's files, give it another name in the file"
        else:
            volume = "its anonymous volume"
            advice = f"to discard all anonymous volumes of {name}, run: swarmtui up -V {name}"
        notes.append(f"{name} has a new image, but keeps the old files in {volume} at {path}; {advice}")
    return notes


async def _find_older_volumes(engine: Engine, cluster_id: str, service: str, image_id: str) -> list[_Volume]:
    """Return the volumes of the service's newest container that were created before the image."""
    listed = await engine.list_containers({CLUSTER: cluster_id, SERVICE: service})
    container = next((container for container in listed if not is_set_aside(container)), None)
    image = await engine.image(image_id)
    if container is None or image is None:
        return []
    volumes = []
    for mount in container["Mounts"]:
        volume = await engine.volume(mount["Name"]) if mount["Type"] == "volume" else None
        if volume is not None and "CreatedAt" in volume:  # a plugin's volume may lack it
            volumes.append(_Volume(mount["Destination"], datetime.fromisoformat(volume["CreatedAt"]).timestamp()))
    built_at = int(datetime.fromisoformat(image["Created"]).timestamp())  # a volume's time has whole seconds
    return [volume for volume in volumes if volume.created_at < built_at]


async def _find_hidden_paths(engine: Engine, image_id: str, volumes: Iterable[_Volume]) -> list[str]:
    """An image's files can be read only through a container. This one is never started."""
    name = f"swarmtui-files-{new_id()}"
    paths = []
    try:
        await engine.create(name, {"Image": image_id, "Cmd": ["unused"], "HostConfig": {"NetworkMode": "none"}})
        for volume in volumes:
            with suppress(EngineRefused):  # the image lacks the path
                archive = await engine.read_archive(name, volume.target, ARCHIVE_BYTES_MAX)
                if has_newer_files(archive, volume.created_at):
                    paths.append(volume.target)
    finally:
        with trio.move_on_after(REMOVE_LIMIT_S, shield=True):
            await engine.remove(name, with_volumes=True)
    return paths


def has_newer_files(archive: bytes, since: float) -> bool:
    """Whether the start of a tar archive has content, and an entry newer than `since`. A `.gitkeep` is no content."""
    members: list[tarfile.TarInfo] = []
    with suppress(tarfile.ReadError), tarfile.open(fileobj=io.BytesIO(archive), mode="r|") as entries:  # it is cut off
        members.extend(entries)
    has_content = any(member.size or member.issym() for member in members)
    return has_content and any(int(member.mtime) > since for member in members)
