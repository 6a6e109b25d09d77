"""Remembers a cluster beyond its `.swarmtui/`, so that the project's next cluster finds the volumes that are left.

    STATE/records/CLUSTER_ID.json     written by `up`, `run` and `down`; outlives `git clean`
    PROJECT/.swarmtui/kept.json       written by a `down --volumes` that kept some volumes

With the second file, `.swarmtui/` is a *remainder*: it holds no cluster, only that record and the kept volumes of
processes. A record applies only to the very directory for which it was written, not to another one at the same path.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from itertools import islice
from pathlib import Path

import attrs

from swarmtui.datadir.directory_id import DirectoryId, directory_id
from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.manifest_file import has_manifest
from swarmtui.datadir.markers.adopted_volumes import (
    adopted_volumes,
    compose_volumes,
    mark_as_composes,
    record_adopted_volume,
)
from swarmtui.datadir.markers.given.file import read_kept_files
from swarmtui.datadir.markers.home import exists_elsewhere, forget_home, record_home
from swarmtui.datadir.markers.image_engines import image_engines, record_image_engine
from swarmtui.datadir.markers.kept_volumes import keep_volume, kept_volumes
from swarmtui.datadir.markers.volume_engines import record_volume_engine, volume_engines
from swarmtui.datadir.output_directory import ORPHAN_AGE_MAX_S
from swarmtui.datadir.user_state import state_directory
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.files import replace_file
from swarmtui.util import file_status

REMAINDER_NAME = "kept.json"
RECORDS_MAX = 10_000  # the most records that are read


@attrs.frozen(kw_only=True)
class ClusterRecord:
    """What identifies a cluster's volumes. The last five fields are copies of its marker files."""

    manifest: Manifest
    project: DirectoryId | None  # the ID of the project's directory, which holds `.swarmtui/`
    is_named_by_run: bool = False  # as in `KeptFiles`
    engines: tuple[str, ...] = ()  # the addresses of the engines that may hold its volumes
    image_engines: tuple[str, ...] = ()  # the addresses of the engines that hold tags for its pinned images
    kept: tuple[str, ...] = ()  # the names of the volumes that `down --volumes` spares
    adopted: Mapping[str, str] = frozendict()  # as `adopted_volumes` returns them
    from_compose: tuple[str, ...] = ()  # those among them that Compose has created

    @property
    def directory(self) -> Path:
        """The path that `.swarmtui/` had when the record was written."""
        return Path(self.manifest.home)

    def continued_by(self, new: Manifest) -> Manifest:
        """Return the manifest `new`, changed so that its cluster takes over the volumes of the recorded one.

        The volumes' names and labels depend on the cluster's ID, its name and a few settings, so those are copied.
        """
        old = self.manifest.with_home(new.home)
        return attrs.evolve(
            new,
            id=old.id,
            name=old.name,
            compose_project=old.compose_project,
            uses_compose_volumes=old.uses_compose_volumes,
            uses_compose_names=old.uses_compose_names,
            is_linked_worktree=old.is_linked_worktree,
            former_homes=old.former_homes,
        )

    def restore_markers(self, directory: Path) -> None:
        """Write the marker files into a new `.swarmtui/`. Raises OSError."""
        for address in self.engines:
            record_volume_engine(directory, address)
        for address in self.image_engines:
            record_image_engine(directory, address)
        for name in self.kept:
            keep_volume(directory, name)
        for name in self.from_compose:
            mark_as_composes(directory, name)
        for name, key in self.adopted.items():
            record_adopted_volume(directory, key, name)


def describe_cluster(directory: Path, manifest: Manifest, engines: Iterable[str] = ()) -> ClusterRecord:
    """Return the record of the cluster in this `.swarmtui/`.

    `engines` are the addresses of further engines to list, on which the cluster may be about to create volumes.
    """
    return ClusterRecord(
        manifest=attrs.evolve(manifest.with_home(str(directory)), nodes=()),
        project=directory_id(directory.parent),
        is_named_by_run=read_kept_files(directory, manifest).is_named_by_run,
        engines=tuple(sorted({*volume_engines(directory), *engines})),
        image_engines=tuple(image_engines(directory)),
        kept=tuple(sorted(kept_volumes(directory))),
        adopted=adopted_volumes(directory),
        from_compose=tuple(sorted(compose_volumes(directory))),
    )


def remember_cluster(directory: Path, manifest: Manifest, engines: Iterable[str] = ()) -> None:
    """Record the cluster in this `.swarmtui/`, as far as the directories can be written."""
    with suppress(OSError):
        record_home(directory, manifest.id)
    save_record(describe_cluster(directory, manifest, engines))


def prune_records(now: float) -> None:
    """Forget the deleted clusters that had no containers, once their output has expired too."""
    for record in _deleted_clusters():
        with suppress(OSError):
            is_old = now - _record_path(record.manifest.id).stat().st_mtime > ORPHAN_AGE_MAX_S
            if is_old and not record.engines and not file_status.exists(record.directory):
                forget_record(record.manifest.id)


def save_record(record: ClusterRecord) -> None:
    """Save the record in the state directory, if that is writable."""
    path = _record_path(record.manifest.id)
    if _read(path) != record:
        with suppress(OSError):
            for parent in (state_directory(), path.parent):
                parent.mkdir(mode=PRIVATE_DIRECTORY, parents=True, exist_ok=True)
            replace_file(path, encode_json(record).encode())


def forget_record(cluster_id: str) -> None:
    forget_home(cluster_id)
    with suppress(OSError):
        _record_path(cluster_id).unlink()


def write_remainder(directory: Path, record: ClusterRecord) -> None:
    """Save the record in a `.swarmtui/` whose cluster is about to be deleted. Raises OSError."""
    replace_file(directory / REMAINDER_NAME, encode_json(record).encode())


def read_remainder(directory: Path) -> ClusterRecord | None:
    """Return the record of a remainder, unless it was copied from another project's directory."""
    record = _read(directory / REMAINDER_NAME) if is_remainder(directory) else None
    return record if record is not None and record.project == directory_id(directory.parent) else None


def is_remainder(directory: Path) -> bool:
    try:
        return (directory / REMAINDER_NAME).is_file() and not has_manifest(directory)
    except OSError:
        return False


def former_clusters(project: Path) -> list[ClusterRecord]:
    """Return the deleted clusters of a project's directory, the most recent first.

    A `.swarmtui/` that was moved away, for example to the trash, counts as deleted as long as the project has no
    cluster. If it has since been started in another project, its record names that project and no longer matches.
    """
    project_id = directory_id(project)
    remainder = read_remainder(project / DIRECTORY_NAME)
    records = _deleted_clusters() if has_manifest(project / DIRECTORY_NAME) else _read_records()
    project_records = []
    if project_id is not None and project_id.is_unique:
        project_records = [record for record in records if record.project == project_id]
    if remainder is None:
        return project_records
    return [remainder, *(record for record in project_records if record.manifest.id != remainder.manifest.id)]


def abandoned_clusters() -> list[ClusterRecord]:
    """Return the clusters whose project directory has been deleted, or moved to another disk."""
    return [record for record in _deleted_clusters() if _is_project_gone(record)]


def _is_project_gone(record: ClusterRecord) -> bool:
    project = record.directory.parent
    return directory_id(project) != record.project and not file_status.is_unreadable(project)


def _deleted_clusters() -> list[ClusterRecord]:
    """Return the records of the clusters whose `.swarmtui/` is not known to exist."""
    return [record for record in _read_records() if not exists_elsewhere(record.manifest.id)]


def _read_records() -> list[ClusterRecord]:
    records = filter(None, map(_read, islice(_record_path("").parent.glob("*.json"), RECORDS_MAX)))
    return sorted(records, key=lambda record: record.manifest.created_at, reverse=True)


def _record_path(cluster_id: str) -> Path:
    return state_directory() / "records" / f"{cluster_id}.json"


def _read(path: Path) -> ClusterRecord | None:
    try:
        return decode_json(path.read_bytes(), ClusterRecord)
    except OSError, MalformedObject:
        return None
