"""Finds the cluster to connect to, and lists the user's clusters on this machine.

The first of these wins: the name or directory that was given, SWARMTUI_CLUSTER, the nearest `.swarmtui/` upward, and the
cluster `demo` in the user's state directory if it runs. Commands add the rules that depend on project files
(`commands.selection`).

A directory that is found by searching must be the user's own and closed to others: whoever may write there could run
commands as us.

Each `up` leaves a small note in the state directory, which is how clusters are found by name.

A copy of a cluster's directory is no cluster until `up` makes one of it: whatever lies in it leads to the original
(`datadir.directory_identity`).
"""

from __future__ import annotations

import json
import os
import shlex
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

import attrs

from swarmtui.client.errors import NoCluster
from swarmtui.datadir import directory_identity, manifest_file
from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.layout import CLUSTER_FILE_NAME, DIRECTORY_NAME
from swarmtui.datadir.user_state import state_directory
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.files import replace_file

CLUSTER_VARIABLE = "SWARMTUI_CLUSTER"
DEFAULT_NAME = "demo"
DIRECTORY_DELETED = "the current directory no longer exists; change to another one"
CLUSTERS_MAX = 1_000  # notes that are read


@attrs.frozen
class FoundCluster:
    """One cluster of this user on this machine. `directory` is its `.swarmtui/`."""

    name: str
    id: str
    directory: Path
    running: bool
    nodes: int


class CopiedCluster(NoCluster):
    """The directory that is meant is a copy of another cluster's, and what is in it leads there."""

    def __init__(self, directory: Path, original: Path) -> None:
        super().__init__(
            f"{directory.parent} holds a copy of the cluster in {original.parent}; make it a separate cluster with swarmtui "
            f"up, or select the original with --cluster {shlex.quote(str(original.parent))}"
        )
        self.directory, self.original = directory, original


class UntrustedCluster(NoCluster):
    """A cluster's directory belongs to another user, or others may write to it."""

    def __init__(self, directory: Path) -> None:
        found, quoted = directory.stat(), shlex.quote(str(directory))
        if found.st_uid != os.getuid():
            fault = f"belongs to {directory_identity.user_name(found.st_uid)}, not to you"
            repair = f"sudo chown -R {os.getuid()}:{os.getgid()} {quoted} && chmod -R go-rwx {quoted}"
        else:
            fault, repair = "is writable by other users", f"chmod -R go-rwx {quoted}"
        self.directory = directory
        self.warning = f"{directory} {fault}; if the cluster is yours, repair it with: {repair}"
        anyway = f"; to use it as it is, add --cluster {shlex.quote(str(directory.parent))}"
        super().__init__(self.warning + (anyway if os.access(directory, os.R_OK | os.X_OK) else ""))


def default_base() -> Path:
    """The directory that holds the packaged default cluster's `.swarmtui/`."""
    return state_directory() / DEFAULT_NAME


def read_manifest(directory: Path) -> Manifest:
    """The manifest of this `.swarmtui/`. Raises NoCluster."""
    try:
        return manifest_file.read_manifest(directory)
    except manifest_file.UnreadableCluster as error:
        raise NoCluster(str(error)) from None


def original_of(directory: Path) -> Path | None:
    """The `.swarmtui/` that this one was copied from; None if it is a cluster's own. Raises NoCluster."""
    manifest = read_manifest(directory)
    return directory_identity.original_of(directory, manifest, _noted(manifest.id))


def find_cluster(
    selector: str | Path | None = None, start: Path | None = None, *, stopped_default: bool = False
) -> Path:
    """The `.swarmtui/` that is meant; with `stopped_default` the packaged default's also when it does not run. Raises
    NoCluster, and of that CopiedCluster."""
    found = _find(selector, start, stopped_default)
    original = original_of(found)
    if original is not None:
        raise CopiedCluster(found, original)
    return found


def _find(selector: str | Path | None, start: Path | None, stopped_default: bool) -> Path:
    if chosen := selector or os.environ.get(CLUSTER_VARIABLE):
        return _selected(str(chosen), start or Path())
    try:
        start = (start or Path()).resolve()
    except FileNotFoundError:
        raise NoCluster(DIRECTORY_DELETED) from None
    if nearest := nearest_cluster(start):
        _refuse_nearer_cluster_file(start, nearest)
        return nearest
    default = default_base() / DIRECTORY_NAME
    if holds_cluster(default) and (stopped_default or running_host(default) is not None):
        return default
    raise NoCluster(_none_here())


def _none_here() -> str:
    running = [found for found in list_clusters() if found.running]
    if not running:
        return "no cluster here, and none is running; start one with swarmtui up"
    if len(running) == 1:
        (only,) = running
        where = only.directory.parent
        return f"no cluster here; {only.name} is running in {where}: select it with --cluster {shlex.quote(_choice(only, running))}"
    names = ", ".join(_choice(found, running) for found in running)
    return f"no cluster here; {names} are running: select one with --cluster"


def _choice(found: FoundCluster, running: list[FoundCluster]) -> str:
    """What `--cluster` takes for it: its name, or its directory if another one has the same."""
    is_named_alone = [other.name for other in running].count(found.name) == 1
    return found.name if is_named_alone else str(found.directory.parent)


def _selected(chosen: str, start: Path) -> Path:
    path = (start / chosen).expanduser()
    for directory in (path, path / DIRECTORY_NAME):
        if holds_cluster(directory):
            return directory.resolve()
    if os.path.isdir(closed := path / DIRECTORY_NAME):
        check_trusted(closed)  # it cannot be read, so nobody can use it as it is
    named = [found for found in list_clusters() if found.name == chosen]
    running = [found for found in named if found.running] or named
    if len(running) == 1:
        return running[0].directory
    if running:
        where = ", ".join(str(found.directory.parent) for found in running)
        raise NoCluster(f"{len(running)} clusters are called {chosen}: specify a directory instead ({where})")
    raise NoCluster(f"no cluster {chosen!r}: expected a cluster's directory or a name from swarmtui ls")


def nearest_cluster(start: Path) -> Path | None:
    """The nearest `.swarmtui/` upward. Raises UntrustedCluster.

    Anybody could plant one in a shared directory. So one that cannot be trusted is passed over for a cluster further
    up, unless this user has started it."""
    untrusted: UntrustedCluster | None = None
    for base in (start, *start.parents):
        directory = base / DIRECTORY_NAME
        try:
            check_trusted(directory)
        except UntrustedCluster as error:
            if directory in _noted_directories().values():
                raise
            untrusted = untrusted or error
        else:
            if holds_cluster(directory):
                return directory
    if untrusted is not None:
        raise untrusted
    return None


def check_trusted(directory: Path) -> None:
    """Raises UntrustedCluster if this may be a cluster's directory, and another user may have written it."""
    if os.path.isdir(directory) and not directory_identity.is_ours_alone(directory) and _may_hold_cluster(directory):
        raise UntrustedCluster(directory)


def _may_hold_cluster(directory: Path) -> bool:
    return holds_cluster(directory) or (os.path.isdir(directory) and not os.access(directory, os.X_OK))


def _refuse_nearer_cluster_file(start: Path, cluster: Path) -> None:
    """A cluster.toml describes a cluster, so nothing reaches past it to another one."""
    for base in takewhile(lambda base: base != cluster.parent, (start, *start.parents)):
        file = base / CLUSTER_FILE_NAME
        if os.path.isfile(file) and file.stat().st_uid == os.getuid():
            raise NoCluster(no_cluster_yet(file, cluster))


def no_cluster_yet(file: Path, other: Path) -> str:
    """Says why a command does not use the cluster `other`."""
    return (
        f"{file} has no cluster yet: start one with swarmtui up, or select the one in {other.parent} with --cluster "
        f"{shlex.quote(str(other.parent))}"
    )


def holds_cluster(directory: Path) -> bool:
    """It is some cluster's `.swarmtui/`. Raises NoCluster for one of ours that may not be looked into; what is not ours is
    none."""
    try:
        return manifest_file.holds_manifest(directory)
    except PermissionError:
        if directory.name == DIRECTORY_NAME and directory_identity.is_ours_alone(directory):
            raise NoCluster(f"cannot read {directory}: Permission denied; swarmtui created it with chmod 700") from None
        return False


# ---------------------------------------------------------------------------------------------------------- the notes


def register_cluster(directory: Path) -> None:
    """Leave a note of this `.swarmtui/`, so that it is found by name from anywhere."""
    manifest = read_manifest(directory)
    notes = state_directory() / "clusters"
    notes.mkdir(parents=True, exist_ok=True, mode=0o700)
    note = notes / f"{manifest.id}.json"
    text = json.dumps({"name": manifest.name, "directory": str(directory.resolve())}) + "\n"
    with suppress(FileNotFoundError):  # another `up` has just put the same note there
        replace_file(note, text.encode(), durable=False)


def _noted(cluster_id: str) -> Path | None:
    """Where this cluster was at the last `up`."""
    try:
        return Path(json.loads((state_directory() / "clusters" / f"{cluster_id}.json").read_text())["directory"])
    except (OSError, ValueError, KeyError, TypeError):
        return None


def _noted_directories() -> dict[Path, Path | None]:
    """Each note, and the directory that it names."""
    notes = sorted((state_directory() / "clusters").glob("*.json"))[:CLUSTERS_MAX]
    return {note: _noted(note.stem) for note in notes}


def list_clusters() -> list[FoundCluster]:
    """Every cluster with a note that can be read, by name. Notes of those whose directory is gone are dropped."""
    found: list[FoundCluster] = []
    for note, directory in _noted_directories().items():
        if directory is None:
            note.unlink(missing_ok=True)
            continue
        try:
            if not _may_hold_cluster(directory):
                note.unlink(missing_ok=True)
                continue
            manifest = read_manifest(directory)
        except NoCluster:
            continue  # a newer version's, say, which finds it by this note
        if manifest.id != note.stem:  # its data was deleted, and another cluster lies there now with a note of its own
            note.unlink(missing_ok=True)
            continue
        running = running_host(directory) is not None
        found.append(FoundCluster(manifest.name, manifest.id, directory, running, len(manifest.nodes)))
    return sorted(found, key=lambda cluster: (cluster.name, str(cluster.directory)))
