"""Finds the other containers that write to our volumes and directories. `engine.one_writer` judges them."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import islice
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.stored_paths import resolve_path
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.markers.shared_volumes import SharedVolumes
from swarmtui.datadir.temporary_clusters import project_directory
from swarmtui.datadir.user_state import registered_directory
from swarmtui.engine.api import Engine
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
from swarmtui.engine.one_writer import DataUse, Relation, Run, Runner, Sharing, relation_between
from swarmtui.engine.responses import Json
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.project_paths import volume_bind_source
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType
from swarmtui.util.git import place_in_repository, tracked_files
from swarmtui.util.threads import run_in_thread

SOCKETS_MAX = 100  # the most entries of a directory of sockets
_LIVE_STATES = ("running", "paused", "restarting")
_DESKTOP_PREFIX = "/host_mnt"  # where Docker Desktop's VM has this machine's files
_SYSTEM_DIRECTORIES = re.compile(
    r"(?!/run/media/|/dev/shm/)/(dev|proc|sys|run)(/.*)?|(/private)?/(tmp|var/tmp|var/run)"
)
_SETTINGS_SUFFIXES = (".conf", ".cnf", ".cfg", ".ini")
_PLACEHOLDER = re.compile(r"\..*|(readme|keep|placeholder|empty)(\..*)?", re.IGNORECASE)


class _Place(Struct, frozen=True):
    """A volume, a directory, or a volume that is bound to a directory."""

    volume: str = ""
    path: Path | None = None

    def overlaps(self, other: _Place) -> bool:
        if self.path is not None and other.path is not None:
            return self.path.is_relative_to(other.path) or other.path.is_relative_to(self.path)
        return bool(self.volume) and self.volume == other.volume


class _Wanted(Struct, frozen=True):
    mount: Mount
    place: _Place
    is_composes_volume: bool = False


def run_labels(manifest: Manifest, directory: Path) -> dict[str, str]:
    """Return the labels by which other runs of the project recognise a container of this `.swarmtui/`."""
    labels = {PROJECT: manifest.project_name, DIRECTORY: os.path.realpath(project_directory(directory, manifest))}
    return labels | ({TEMPORARY: "true"} if manifest.is_temporary else {})


async def find_data_uses(
    engine: Engine, mounts: Iterable[Mount], env: TaskEnvironment, shared: SharedVolumes
) -> list[DataUse]:
    """Return the uses of these mounts by containers outside the cluster. Raises EngineAway and EngineRefused."""
    writable = [one for one in mounts if not one.read_only and (one.type is MountType.BIND or is_named_volume(one))]
    containers = await engine.list_containers({}) if writable else []
    others = [one for one in containers if _labels(one).get(CLUSTER) != env.manifest.id and _writable_mounts(one)]
    if not others:
        return []
    wanted = [await _locate(engine, mount, env) for mount in writable]
    volumes = await engine.list_volumes({}) if any(one.place.path for one in wanted) else []
    devices = {one["Name"]: volume_bind_source(one["Driver"], one.get("Options") or {}) for one in volumes}
    return await run_in_thread(lambda: list(_compare(wanted, others, devices, env, shared)))


def is_shared_directory(mount: Mount, env: TaskEnvironment, shared: SharedVolumes) -> bool:
    """Whether a bind mount may have several writers."""
    path = _real_path(mount.source, env)
    declared = _declared_sharing(_Wanted(mount, _Place(path=path)), env, shared)
    return (declared or _directory_sharing(env, shared, path, "")) is not None


async def _locate(engine: Engine, mount: Mount, env: TaskEnvironment) -> _Wanted:
    if mount.type is MountType.BIND:
        return _Wanted(mount, _Place(path=_real_path(mount.source, env)))
    volume, device = await find_volume(engine, mount, env.manifest), volume_bind_source(mount.driver, mount.driver_opts)
    place = _Place(volume.name, _real_path(device, env) if device else None)
    return _Wanted(mount, place, volume.owner is Owner.COMPOSE and not mount.external)


def _compare(
    wanted: Sequence[_Wanted],
    containers: Sequence[Json],
    devices: Mapping[str, str],
    env: TaskEnvironment,
    shared: SharedVolumes,
) -> Iterator[DataUse]:
    """Yield a use for each overlap. Git is asked only then, and once for each directory."""
    repository_of, sharing_of = cache(_repository), cache(partial(_directory_sharing, env, shared))
    ours = _read_run({**run_labels(env.manifest, env.state_directory), CLUSTER: env.manifest.id})
    for container in containers:
        theirs = _read_run(_labels(container))
        places = [_place_of(mount, devices) for mount in _writable_mounts(container)]
        for own, place in ((own, place) for own in wanted for place in places if own.place.overlaps(place)):
            relation = relation_between(ours, theirs)
            if relation is Relation.UNRELATED:
                relation = relation_between(
                    *(attrs.evolve(run, repository=repository_of(run.directory)) for run in (ours, theirs))
                )
            # A mount of a whole project contains its data directories, but is not how a database gets them.
            paths = (own.place.path, min(own.place.path, place.path)) if own.place.path and place.path else ()
            found = next(filter(None, (sharing_of(path, theirs.directory) for path in paths)), None)
            yield DataUse(
                data=f"volume {own.place.volume}" if own.place.volume else f"directory {own.place.path}",
                key=own.mount.source,
                container=container["Names"][0].lstrip("/"),
                run=theirs,
                relation=relation,
                is_running=_may_write(container),
                is_one_off=_labels(container).get(COMPOSE_ONE_OFF) == "True",
                sharing=_declared_sharing(own, env, shared) or found,
                is_composes_volume=own.is_composes_volume,
            )


def _may_write(container: Json) -> bool:
    """Whether the container runs, or is a task's and about to. Of two that start at once, one must see the other."""
    return container["State"] in _LIVE_STATES or (container["State"] == "created" and TASK in _labels(container))


def _read_run(labels: Mapping[str, str]) -> Run:
    if CLUSTER in labels:
        if DIRECTORY not in labels and (home := registered_directory(labels[CLUSTER])):  # from before 0.8.0
            with suppress(UnreadableCluster):
                labels = {**labels, **run_labels(read_manifest(home), home)}
        has_no_cluster = labels[CLUSTER] in ("", labels.get(TASK))
        runner = Runner.ONE_OFF if has_no_cluster else Runner.CLUSTER
        runner = Runner.TEMPORARY_CLUSTER if TEMPORARY in labels else runner
        return Run(runner, labels[CLUSTER], labels.get(PROJECT, ""), labels.get(DIRECTORY, ""))
    # The project label alone proves nothing: every container inherits it from an image that Compose built.
    if COMPOSE_HASHES.intersection(labels):
        directory = labels.get(COMPOSE_DIRECTORY, "")
        return Run(Runner.COMPOSE, "", labels.get(COMPOSE_PROJECT, ""), directory and os.path.realpath(directory))
    return Run(Runner.OTHER)


def _declared_sharing(wanted: _Wanted, env: TaskEnvironment, shared: SharedVolumes) -> Sharing | None:
    if wanted.mount.must_exist:
        return Sharing.EXTERNAL
    path = wanted.place.path
    is_named = wanted.mount.source in shared.allowed or wanted.place.volume in shared.allowed
    is_inside = path is not None and any(path.is_relative_to(_real_path(one, env)) for one in shared.allowed)
    return Sharing.ALLOWED if is_named or is_inside else None


def _directory_sharing(env: TaskEnvironment, shared: SharedVolumes, path: Path, other_project: str) -> Sharing | None:
    is_system = _SYSTEM_DIRECTORIES.fullmatch(str(path)) and not path.is_relative_to(_real_path(".", env))
    if is_system or _holds_no_data(path):
        return Sharing.NO_DATA
    projects = [_real_path(".", env), *([Path(other_project)] if other_project else [])]
    if any(project.is_relative_to(path) for project in projects):
        return Sharing.SOURCE
    if path in (_real_path(context, env) for context in shared.build_contexts):
        return Sharing.SOURCE
    return Sharing.SOURCE if _holds_source(path) else None


def _holds_source(directory: Path) -> bool:
    """Whether Git tracks files here, other than placeholders and the settings of a database beside its data."""
    tracked = tracked_files(directory)
    files = [one for one in tracked if not _is_placeholder(one)]
    if any(one.suffix not in _SETTINGS_SUFFIXES for one in files):
        return True
    names = {one.relative_to(directory).parts[0] for one in tracked}
    return bool(files) and all(one.name in names or _is_placeholder(one) for one in directory.glob("*"))


def _holds_no_data(path: Path) -> bool:
    """Whether the path is not a directory, or has only sockets. A missing path becomes a directory."""
    try:
        if not stat.S_ISDIR(path.stat().st_mode):
            return True
        entries = [one for one in islice(path.iterdir(), SOCKETS_MAX) if one.suffix not in (".lock", ".pid")]
        return bool(entries) and all(one.is_socket() for one in entries)
    except OSError:
        return False


def _is_placeholder(path: Path) -> bool:
    """Whether a file may be there only to keep an empty directory in Git."""
    return bool(_PLACEHOLDER.fullmatch(path.name)) or (os.path.isfile(path) and os.path.getsize(path) == 0)


def _repository(directory: str) -> str:
    return directory and place_in_repository(Path(directory))


def _place_of(mount: Json, devices: Mapping[str, str]) -> _Place:
    volume = mount.get("Name") or ""
    path = devices.get(volume, "") if volume else mount["Source"].removeprefix(_DESKTOP_PREFIX)
    return _Place(volume, Path(os.path.realpath(path)) if path else None)


def _writable_mounts(container: Json) -> list[Json]:
    return [one for one in container.get("Mounts") or () if one.get("RW") and one.get("Type") in ("bind", "volume")]


def _labels(container: Json) -> Mapping[str, str]:
    return container.get("Labels") or {}


def _real_path(stored: str, env: TaskEnvironment) -> Path:
    return Path(os.path.realpath(os.path.normpath(resolve_path(stored, env.state_directory, env.manifest))))
