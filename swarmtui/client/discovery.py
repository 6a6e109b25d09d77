"""Finds the cluster to connect to, and lists the user's clusters on this machine.

Meant is, in this order: what `--cluster NAME|DIR` says, SWARMTUI_CLUSTER, the nearest `.swarmtui/` upward that is one's
own and that nobody else may write to (whoever may write there could run commands as us), and then the cluster `demo` of
the user's state directory if it runs.

Each `up` leaves a small note in the state directory, which is how clusters are found by name.

A copy of a cluster's directory is no cluster until `up` makes one of it: whatever lies in it leads to the original
(`datadir.directory_identity`).
"""

from __future__ import annotations

import json
import os
import shlex
from contextlib import suppress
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
    chosen = selector or os.environ.get(CLUSTER_VARIABLE)
    if chosen:
        return _selected(str(chosen), start or Path.cwd())
    nearest = _nearest(start or Path.cwd())
    if nearest is not None:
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
    named = [found for found in list_clusters() if found.name == chosen]
    running = [found for found in named if found.running] or named
    if len(running) == 1:
        return running[0].directory
    if running:
        where = ", ".join(str(found.directory.parent) for found in running)
        raise NoCluster(f"{len(running)} clusters are called {chosen}: specify a directory instead ({where})")
    raise NoCluster(f"no cluster {chosen!r}: expected a cluster's directory or a name from swarmtui ls")


def _nearest(start: Path) -> Path | None:
    """The nearest cluster upward. Raises NoCluster if a nearer cluster.toml has none yet, as in a work tree within another: what
    is said there does not mean the outer one."""
    without: Path | None = None
    for base in (start.resolve(), *start.resolve().parents):
        directory, file = base / DIRECTORY_NAME, base / CLUSTER_FILE_NAME
        if is_own_cluster(directory):
            if without is None:
                return directory
            raise NoCluster(
                f"{without} has no cluster yet: start one with swarmtui up, or select the one in {base} with --cluster "
                f"{shlex.quote(str(base))}"
            )
        if without is None and file.is_file() and file.stat().st_uid == os.getuid():
            without = file
    return None


def holds_cluster(directory: Path) -> bool:
    """It is some cluster's `.swarmtui/`. Raises NoCluster for one of ours that may not be looked into; what is not ours is
    none."""
    try:
        return manifest_file.holds_manifest(directory)
    except PermissionError:
        if directory.name == DIRECTORY_NAME and directory_identity.is_ours_alone(directory):
            raise NoCluster(f"cannot read {directory}: Permission denied; swarmtui created it with chmod 700") from None
        return False


def is_own_cluster(directory: Path) -> bool:
    """It is the `.swarmtui/` of a cluster of ours that nobody else may write to: what lies around is not to be believed.
    Raises NoCluster for one that may not be looked into."""
    return holds_cluster(directory) and directory_identity.is_ours_alone(directory)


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


def list_clusters() -> list[FoundCluster]:
    """Every cluster with a note that can be read, by name. Notes of those whose directory is gone are dropped."""
    found: list[FoundCluster] = []
    for note in sorted((state_directory() / "clusters").glob("*.json"))[:CLUSTERS_MAX]:
        directory = _noted(note.stem)
        if directory is None:
            note.unlink(missing_ok=True)
            continue
        try:
            if not holds_cluster(directory):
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
