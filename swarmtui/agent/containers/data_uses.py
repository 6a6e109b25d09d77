"""Finds the containers outside this cluster that write to the same volumes and directories as its own.

Each such case is a `DataUse`. `engine.one_writer` decides whether it is harmless, needs a warning or must be refused.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import product
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.agent.containers.shared_directories import is_shared_directory, real_path
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.markers.shared_volumes import SharedVolumes
from swarmtui.datadir.temporary_clusters import project_directory
from swarmtui.datadir.user_state import registered_directory
from swarmtui.engine.anonymous_volumes import declared_volumes
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.database_signs import MountPoint, find_database_sign
from swarmtui.engine.labels import (
    CLUSTER,
    COMPOSE_DIRECTORY,
    COMPOSE_HASHES,
    COMPOSE_ONE_OFF,
    COMPOSE_PROJECT,
    DIRECTORY,
    PROJECT,
    TASK,
    TEMPORARY,
    Owner,
)
from swarmtui.engine.named_volumes import find_volume, is_named_volume
from swarmtui.engine.one_writer import DataUse, ProjectRun, Relation, Runner, relation_between
from swarmtui.engine.responses import Json
from swarmtui.engine.virtual_machine import bind_source, local_path
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.project_paths import volume_bind_source
from swarmtui.objects.specs import ContainerSpec, Mount
from swarmtui.objects.states import MountType
from swarmtui.util.git import place_in_repository
from swarmtui.util.threads import run_in_thread

_LIVE_STATES = ("running", "paused", "restarting")


class _Place(Struct, frozen=True):
    """A volume, a directory, or a volume that is bound to a directory."""

    volume: str = ""
    path: Path | None = None

    def overlaps(self, other: _Place) -> bool:
        if self.path is not None and other.path is not None:
            return self.path.is_relative_to(other.path) or other.path.is_relative_to(self.path)
        return bool(self.volume) and self.volume == other.volume


class _OwnMount(Struct, frozen=True):
    """A writable mount of the container that is about to start, and where its data is."""

    mount: Mount
    image: str
    place: _Place
    is_composes_volume: bool = False  # whether Docker Compose created the volume, for this project


class _Overlap(Struct, frozen=True):
    """Another container's mount, at `target`, of the data behind one of our mounts."""

    own_mount: _OwnMount
    container: Json
    target: str
    run: ProjectRun
    relation: Relation
    directory: Path | None  # the directory that both mounts can write to; None for an ordinary volume


def run_labels(manifest: Manifest, directory: Path) -> dict[str, str]:
    """Return the labels by which other runs of the project recognise a container of this `.swarmtui/`."""
    labels = {PROJECT: manifest.project_name, DIRECTORY: os.path.realpath(project_directory(directory, manifest))}
    if manifest.is_temporary:
        labels[TEMPORARY] = "true"
    return labels


async def find_data_uses(
    engine: Engine, specs: Iterable[ContainerSpec], env: TaskEnvironment, shared: SharedVolumes
) -> list[DataUse]:
    """Return the uses of these containers' data from outside the cluster. Raises EngineAway and EngineRefused."""
    mounts = [(mount, spec.image) for spec in specs for mount in spec.mounts if _is_own_data(mount)]
    if not mounts:
        return []
    containers = await engine.list_containers({})
    other_writers = [
        container
        for container in containers
        if _labels(container).get(CLUSTER) != env.manifest.id and _writable_mounts(container)
    ]
    if not other_writers:
        return []
    own_mounts = [await _locate(engine, mount, image, env) for mount, image in mounts]
    devices = {}  # the directory that each volume is bound to, or ""
    if any(own_mount.place.path for own_mount in own_mounts):
        for volume in await engine.list_volumes({}):
            devices[volume["Name"]] = volume_bind_source(volume["Driver"], volume.get("Options") or {})
    overlaps = await run_in_thread(lambda: list(_find_overlaps(own_mounts, other_writers, devices, env, shared)))
    return [await _describe_use(engine, overlap) for overlap in overlaps]


async def read_mount_point(engine: Engine, image: str, target: str) -> MountPoint:
    """Return `target` together with the paths that the image declares as volumes. Raises EngineAway.

    An image that is missing, or that the engine refuses to inspect, counts as declaring none.
    """
    with suppress(EngineRefused):
        return MountPoint(target, declared_volumes(await engine.image(image)))
    return MountPoint(target)


async def find_volume_files(engine: Engine, name: str) -> Path | None:
    """Return the directory with a volume's files. Usually only root can read it, or the user of a rootless engine."""
    volume = await engine.volume(name) or {}
    path = volume_bind_source(volume.get("Driver", ""), volume.get("Options") or {}) or volume.get("Mountpoint")
    return Path(local_path(path)) if path else None


def _is_own_data(mount: Mount) -> bool:
    """Whether the mount is a directory or named volume that the container writes to and does not mean to share."""
    if mount.read_only or mount.must_exist:  # An `external` volume exists to be shared.
        return False
    return mount.type is MountType.BIND or is_named_volume(mount)


async def _locate(engine: Engine, mount: Mount, image: str, env: TaskEnvironment) -> _OwnMount:
    """Find the volume or directory behind one of our mounts."""
    if mount.type is MountType.BIND:
        return _OwnMount(mount, image, _Place(path=real_path(mount.source, env)))
    volume = await find_volume(engine, mount, env.manifest)
    device = volume_bind_source(mount.driver, mount.driver_opts)
    place = _Place(volume.name, real_path(device, env) if device else None)
    return _OwnMount(mount, image, place, volume.owner is Owner.COMPOSE and not mount.external)


def _find_overlaps(
    own_mounts: Sequence[_OwnMount],
    containers: Sequence[Json],
    devices: Mapping[str, str],
    env: TaskEnvironment,
    shared: SharedVolumes,
) -> Iterator[_Overlap]:
    """Yield each mount of `containers` that writes to the same data as one of ours, unless that data may be shared.

    `devices` maps each volume's name to the directory that it is bound to. Running Git is slow, so it is asked only
    about mounts that overlap, and the answers are cached.
    """
    repository_of = cache(_repository)
    is_shared = cache(partial(is_shared_directory, env, shared))
    our_run = read_run({**run_labels(env.manifest, env.state_directory), CLUSTER: env.manifest.id})
    own_paths = [str(own_mount.place.path) for own_mount in own_mounts if own_mount.place.path]
    for container in containers:
        other_run = read_run(_labels(container))
        places = {
            mount["Destination"]: _place_of(container, mount, devices, own_paths)
            for mount in _writable_mounts(container)
        }
        for own_mount, (target, place) in product(own_mounts, places.items()):
            if not own_mount.place.overlaps(place):
                continue
            if own_mount.mount.source in shared.allowed or own_mount.place.volume in shared.allowed:
                continue
            # Check the outer path too: a mount of a whole project contains its data, but is not a database's mount.
            paths = sorted(filter(None, (own_mount.place.path, place.path)))  # the outer path comes first
            own_path = own_mount.place.path
            if own_path and any(is_shared(path, other_run.directory) for path in (own_path, paths[0])):
                continue
            relation = relation_between(our_run, other_run)
            if relation is Relation.UNRELATED:
                runs = [attrs.evolve(run, repository=repository_of(run.directory)) for run in (our_run, other_run)]
                relation = relation_between(*runs)
            yield _Overlap(own_mount, container, target, other_run, relation, max(paths, default=None))


async def _describe_use(engine: Engine, overlap: _Overlap) -> DataUse:
    own_mount = overlap.own_mount
    container = overlap.container
    our_point = await read_mount_point(engine, own_mount.image, own_mount.mount.target)
    other_point = await read_mount_point(engine, container["ImageID"], overlap.target)
    files = overlap.directory or await find_volume_files(engine, own_mount.place.volume)
    return DataUse(
        data=f"volume {own_mount.place.volume}" if own_mount.place.volume else f"directory {own_mount.place.path}",
        key=own_mount.mount.source,
        container=container["Names"][0].lstrip("/"),
        run=overlap.run,
        relation=overlap.relation,
        is_running=_may_write(container),
        is_one_off=_labels(container).get(COMPOSE_ONE_OFF) == "True",
        database_sign=await run_in_thread(find_database_sign, (our_point, other_point), files),
        is_composes_volume=own_mount.is_composes_volume,
    )


def _may_write(container: Json) -> bool:
    """Whether the container runs, or belongs to a task and is about to start."""
    # Created containers count so that, of two tasks that start at once, at least one sees the other.
    return container["State"] in _LIVE_STATES or (container["State"] == "created" and TASK in _labels(container))


def read_run(labels: Mapping[str, str]) -> ProjectRun:
    """Return the run of a project that a container with these labels belongs to."""
    if CLUSTER in labels:
        if DIRECTORY not in labels:  # from before 0.8.0
            home = registered_directory(labels[CLUSTER])
            if home:
                with suppress(UnreadableCluster):
                    labels = {**labels, **run_labels(read_manifest(home), home)}
        if TEMPORARY in labels:
            runner = Runner.TEMPORARY_CLUSTER
        elif labels[CLUSTER] in ("", labels.get(TASK)):  # a `swarmtui run` outside any cluster
            runner = Runner.ONE_OFF
        else:
            runner = Runner.CLUSTER
        return ProjectRun(runner, labels[CLUSTER], labels.get(PROJECT, ""), labels.get(DIRECTORY, ""))
    # The project label alone proves nothing: every container inherits it from an image that Compose built.
    if COMPOSE_HASHES.intersection(labels):
        directory = labels.get(COMPOSE_DIRECTORY, "")
        return ProjectRun(
            Runner.COMPOSE, "", labels.get(COMPOSE_PROJECT, ""), directory and os.path.realpath(directory)
        )
    return ProjectRun(Runner.OTHER)


def _repository(directory: str) -> str:
    return directory and place_in_repository(Path(directory))


def _place_of(container: Json, mount: Json, devices: Mapping[str, str], own_paths: Sequence[str]) -> _Place:
    """Return the volume or directory behind another container's mount. `own_paths` help to decode a path of WSL."""
    volume = mount.get("Name") or ""
    path = local_path(devices.get(volume, ""), own_paths) if volume else bind_source(container, mount, own_paths)
    return _Place(volume, Path(os.path.realpath(path)) if path else None)


def _writable_mounts(container: Json) -> list[Json]:
    mounts = container.get("Mounts") or ()
    return [mount for mount in mounts if mount.get("RW") and mount.get("Type") in ("bind", "volume")]


def _labels(container: Json) -> Mapping[str, str]:
    return container.get("Labels") or {}
