"""Decides whether a `.swarmtui/` is the cluster's own directory, perhaps moved, or a copy of it.

A copy has the original's cluster ID, which leads to the original's volumes, and its addresses and certificates. So
commands refuse to use it, and `up` turns it into a separate cluster.

A rename keeps a directory's ID (`directory_id`), which the cluster records at each start (`markers.home`). A directory
with another ID is a copy if the original still exists. Otherwise it was moved between disks, or put back from a backup.
"""

import enum
import pwd
from contextlib import suppress
from itertools import islice
from pathlib import Path

from msgspec import Struct

from swarmtui.datadir.directory_id import directory_id
from swarmtui.datadir.host_info import is_same_directory, read_info, served_directory
from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.markers.home import COPIED_NAME, MOVED_NAME, deleted_at, exists_elsewhere, read_home
from swarmtui.datadir.markers.volume_engines import volume_engines
from swarmtui.objects.manifest import Manifest
from swarmtui.util import file_status

NEIGHBOURS_MAX = 2_000  # the most directories that are searched for a renamed original
MOVE_S_MAX = 60.0  # from the start of a move between disks until the source is deleted
CREATION_S_MAX = 0.5  # from a manifest's `created_at` until its directory exists


class Origin(enum.Enum):
    """Whether a `.swarmtui/` is its cluster's own directory or a copy."""

    ORIGINAL = enum.auto()
    PROBABLY_MOVED = enum.auto()  # It becomes the original at its next start; until then it may not delete volumes.
    COPY = enum.auto()
    UNCERTAIN = enum.auto()


class OriginFacts(Struct, frozen=True, kw_only=True):
    """The evidence from which `judge_origin` decides."""

    rival: Path | None = None  # a directory that holds the same cluster, with a better claim to it
    is_recorded: bool = False  # this is the very directory in which the cluster last started
    declared: Origin | None = None  # what the user said, by creating a file
    original_exists: bool | None = None  # None if nothing shows it either way
    coexisted_s: float = 0.0  # how long this directory existed before the original was deleted
    has_recorded_name: bool = False  # the project's directory has the name that it had at the last start
    has_engine_volumes: bool = False


def judge_origin(facts: OriginFacts) -> Origin:
    if facts.rival is not None:
        return Origin.COPY
    if facts.is_recorded:
        return Origin.ORIGINAL
    if facts.declared is not None:
        return facts.declared
    if facts.original_exists:
        return Origin.COPY
    # Mistaking a copy for the original gives it the original's volumes. That is acceptable in two cases. Compose, too,
    # shares volumes between directories of the same name. And without volumes in an engine there is nothing to share,
    # because those of processes are inside `.swarmtui/`.
    if facts.has_recorded_name or not facts.has_engine_volumes:
        return Origin.ORIGINAL
    # A move between disks copies the directory and then deletes the original. If both existed for longer than that
    # takes, this may be an earlier copy, and the original may have been moved somewhere else.
    is_like_a_move = facts.original_exists is False and facts.coexisted_s < MOVE_S_MAX
    return Origin.PROBABLY_MOVED if is_like_a_move else Origin.UNCERTAIN


def read_origin_facts(directory: Path, manifest: Manifest, registered: Path | None) -> OriginFacts:
    """Gather the facts about a `.swarmtui/`. `registered` is where `up` last saw the cluster."""
    if not Layout(directory).nodes.is_dir():
        return OriginFacts(is_recorded=True)  # a task's directory of credentials, which is never copied
    homes = [Path(manifest.home)] if manifest.home else []
    is_recorded = _is_recorded(directory, manifest)
    neighbours = [] if is_recorded or not homes else _neighbours(homes[0])
    known_places = [registered, *homes] if registered is not None else homes
    candidates = [*known_places, *neighbours]
    rival = _find_rival(directory, manifest, candidates, registered) or _served_elsewhere(directory, manifest)
    if rival is not None or is_recorded:
        return OriginFacts(rival=rival, is_recorded=is_recorded)
    declarations = {COPIED_NAME: Origin.COPY, MOVED_NAME: Origin.ORIGINAL}
    declared = next((origin for name, origin in declarations.items() if (directory / name).exists()), None)
    original_exists = _project_survives(directory, candidates) or exists_elsewhere(manifest.id, directory)
    original_deleted_at = deleted_at(manifest.id)
    current_id = directory_id(directory)
    created_at = current_id.born_ns / 1e9 if current_id else 0
    return OriginFacts(
        declared=declared,
        original_exists=original_exists,
        coexisted_s=original_deleted_at - created_at,
        has_recorded_name=not homes or homes[0].parent.name == directory.resolve().parent.name,
        has_engine_volumes=bool(volume_engines(directory)),
    )


def _is_recorded(directory: Path, manifest: Manifest) -> bool:
    """Whether this is the very directory in which the cluster last started."""
    current_id = directory_id(directory)
    if (home := read_home(directory)) is not None:
        return home.cluster == current_id
    # An earlier release wrote no record. Its original directory was created at the same time as its manifest.
    return current_id is not None and abs(current_id.born_ns / 1e9 - manifest.created_at) < CREATION_S_MAX


def _neighbours(home: Path) -> list[Path]:
    """Return where `.swarmtui/` would be if its project had been renamed."""
    project_parent = home.parent.parent  # `home` is PROJECT/.swarmtui
    try:
        return [project / DIRECTORY_NAME for project in islice(project_parent.iterdir(), NEIGHBOURS_MAX)]
    except OSError:
        return []


def _find_rival(directory: Path, manifest: Manifest, candidates: list[Path], registered: Path | None) -> Path | None:
    """Return the first candidate that holds the same cluster and has a better claim to be its original."""

    def claim(holder: Path, holder_manifest: Manifest) -> tuple[bool, bool, bool]:
        """Return the evidence that `holder` is the original, strongest first, so that two results can be compared."""
        is_at_home = bool(holder_manifest.home) and is_same_directory(Path(holder_manifest.home), holder)
        is_registered = registered is not None and is_same_directory(registered, holder)
        return _is_recorded(holder, holder_manifest), is_at_home, is_registered

    for other in candidates:
        if is_same_directory(directory, other):
            continue
        try:
            other_manifest = _same_cluster_in(other, manifest)
        except PermissionError:
            if other in (registered, Path(manifest.home)):
                return other  # assume that ours is the copy, because a copy deletes nothing of the original
            continue
        if other_manifest is not None and claim(other, other_manifest) > claim(directory, manifest):
            return other
    return None


def _served_elsewhere(directory: Path, manifest: Manifest) -> Path | None:
    """Return the directory of the running host that `host.json` names, if that is another one."""
    info = read_info(Layout(directory))
    served = served_directory(info) if info is not None else None
    if served is None or is_same_directory(directory, served):
        return None
    with suppress(PermissionError):
        if _same_cluster_in(served, manifest) is None:
            return None
    return served


def _same_cluster_in(other: Path, manifest: Manifest) -> Manifest | None:
    """Return the manifest in `other` if it is the same cluster's. Raises PermissionError."""
    try:
        other_manifest = read_manifest(other) if file_status.is_directory(Layout(other).nodes) else None
    except UnreadableCluster as error:
        if isinstance(error.__cause__, PermissionError):
            raise error.__cause__ from None
        return None
    return other_manifest if other_manifest is not None and other_manifest.id == manifest.id else None


def _project_survives(directory: Path, candidates: list[Path]) -> bool:
    """Whether the original's project directory still exists elsewhere, although its `.swarmtui/` may not.

    A new cluster there would take the volumes back (`cluster_records`), so this directory must count as a copy.
    """
    home = read_home(directory)
    if home is None or home.project is None or home.project == directory_id(directory.parent):
        return False
    return home.project.is_unique and any(directory_id(other.parent) == home.project for other in candidates)


def user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"user {uid}"
