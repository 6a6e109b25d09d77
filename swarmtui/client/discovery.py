"""Finds the cluster to connect to, and lists the user's clusters on this machine.

The first match wins: the given name or directory, SWARMTUI_CLUSTER, the nearest `.swarmtui/` upward, and the cluster
`demo` in the user's state directory if it is running. Commands add the rules that depend on project files
(`commands.selection`).

A directory that is found by searching must belong to the user and be writable by no one else, because anyone who can
write to it could run commands as this user.

Each `up` registers its cluster with a small file in the state directory, which is how clusters are found by name.

A copy of a cluster's directory is refused until `up` turns it into a separate cluster, because its addresses and
certificates still lead to the original (`datadir.directory_identity`).
"""

import json
import os
import shlex
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

from msgspec import Struct

from swarmtui.client.errors import NoCluster
from swarmtui.datadir import directory_identity, manifest_file
from swarmtui.datadir.directory_identity import Origin, judge_origin, read_origin_facts
from swarmtui.datadir.files import is_writable_only_by_us
from swarmtui.datadir.host_info import is_same_directory, running_host
from swarmtui.datadir.layout import CLUSTER_FILE_NAME, DIRECTORY_NAME
from swarmtui.datadir.markers.home import COPIED_NAME, MOVED_NAME
from swarmtui.datadir.user_state import CLUSTERS_MAX, registered_directory, registry_directory, state_directory
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.files import replace_file
from swarmtui.util.git import linked_worktree_around

CLUSTER_VARIABLE = "SWARMTUI_CLUSTER"
DEFAULT_NAME = "demo"
DIRECTORY_DELETED = "the current directory no longer exists; change to another one"


class FoundCluster(Struct, frozen=True):
    """One of the user's clusters on this machine. `directory` is its `.swarmtui/`."""

    name: str
    id: str
    directory: Path
    running: bool
    nodes: int


class NoClusterHere(NoCluster):
    """Nothing selects a cluster, and the search has found none. `others` says how to select a running one, or is ""."""

    def __init__(self, others: str) -> None:
        if others:
            super().__init__(f"no cluster here; {others}")
        else:
            super().__init__("no cluster here, and none is running; start one with swarmtui up")
        self.others = others


class CopiedCluster(NoCluster):
    """The selected directory is a copy of another cluster's, and still refers to that cluster."""

    def __init__(self, directory: Path, original: Path) -> None:
        advice = "make it a separate cluster with swarmtui up"
        if _is_other_cluster(original, directory):
            advice += f", or select the original with {cluster_option(original.parent)}"
        super().__init__(f"{describe_copy(directory, original)}; {advice}")
        self.directory = directory
        self.original = original


class UntrustedCluster(NoCluster):
    """A cluster's directory belongs to another user, or others may write to it."""

    def __init__(self, directory: Path) -> None:
        stat = directory.stat()
        quoted = shlex.quote(str(directory))
        if stat.st_uid != os.getuid():
            fault = f"belongs to {directory_identity.user_name(stat.st_uid)}, not to you"
            repair = f"sudo chown -R {os.getuid()}:{os.getgid()} {quoted} && chmod -R go-rwx {quoted}"
        else:
            fault = "is writable by other users"
            repair = f"chmod -R go-rwx {quoted}"
        self.directory = directory
        self.warning = f"{directory} {fault}; if the cluster is yours, repair it with: {repair}"
        message = self.warning
        if os.access(directory, os.R_OK | os.X_OK):
            message += f"; to use it as it is, add {cluster_option(directory.parent)}"
        super().__init__(message)


def default_cluster_parent() -> Path:
    """Return the directory that holds the default cluster's `.swarmtui/`."""
    return state_directory() / DEFAULT_NAME


def read_manifest(directory: Path) -> Manifest:
    """Read the manifest in a `.swarmtui/` directory. Raises NoCluster."""
    try:
        return manifest_file.read_manifest(directory)
    except manifest_file.UnreadableCluster as error:
        raise NoCluster(str(error)) from None


def find_copy_source(directory: Path) -> Path | None:
    """Return where the original of this `.swarmtui/` is or was, or None if it is not a copy.

    Raises NoCluster if the manifest is unreadable, or if it is uncertain whether the directory was moved or copied.
    """
    manifest = read_manifest(directory)
    facts = read_origin_facts(directory, manifest, registered_directory(manifest.id))
    origin = judge_origin(facts)
    if origin is Origin.UNCERTAIN:
        raise NoCluster(uncertain_origin_message(directory, manifest))
    if origin is not Origin.COPY:
        return None
    # The rival is another directory that holds this cluster now. Without one, name where the cluster last started.
    return facts.rival or Path(manifest.home or directory)


def uncertain_origin_message(directory: Path, manifest: Manifest) -> str:
    moved_marker, copied_marker = (shlex.quote(str(directory / name)) for name in (MOVED_NAME, COPIED_NAME))
    return (
        f"cannot tell whether {directory.parent} was moved or copied from {Path(manifest.home).parent}; "
        f"if it was moved, and the volumes are its own: touch {moved_marker}; if it is a copy: touch {copied_marker}"
    )


def describe_copy(directory: Path, original: Path) -> str:
    if _is_other_cluster(original, directory):
        return f"{directory.parent} holds a copy of the cluster in {original.parent}"
    return f"{directory.parent} holds a copy of the cluster that was in {original.parent}"


def _is_other_cluster(original: Path, directory: Path) -> bool:
    """Whether `original` still holds a cluster, and is not just another path to `directory`."""
    return os.path.isdir(original / "nodes") and not is_same_directory(original, directory)


def find_cluster(
    selector: str | Path | None = None, start: Path | None = None, *, stopped_default: bool = False
) -> Path:
    """Return the selected cluster's `.swarmtui/`. Raises NoCluster or its subclass CopiedCluster.

    With `stopped_default`, the default cluster is found even if it is not running.
    """
    directory = _find_cluster_directory(selector, start, stopped_default)
    original = find_copy_source(directory)
    if original is not None:
        raise CopiedCluster(directory, original)
    return directory


def _find_cluster_directory(selector: str | Path | None, start: Path | None, stopped_default: bool) -> Path:
    if selection := selector or os.environ.get(CLUSTER_VARIABLE):
        return _find_selected(str(selection), start or Path())
    try:
        start = (start or Path()).resolve()
    except FileNotFoundError:
        raise NoCluster(DIRECTORY_DELETED) from None
    if nearest := nearest_cluster(start):
        _refuse_nearer_cluster_file(start, nearest)
        return nearest
    default = default_cluster_parent() / DIRECTORY_NAME
    if holds_cluster(default) and (stopped_default or running_host(default) is not None):
        return default
    raise NoClusterHere(_advice_to_select())


def _advice_to_select() -> str:
    """Say how to select one of the running clusters, or return "" if there is none."""
    running = [cluster for cluster in list_clusters() if cluster.running]
    if not running:
        return ""
    if len(running) == 1:
        (cluster,) = running
        project = cluster.directory.parent
        selector = shlex.quote(_selector_for(cluster, running))
        return f"{cluster.name} is running in {project}: select it with --cluster {selector}"
    names = ", ".join(_selector_for(cluster, running) for cluster in running)
    return f"{names} are running: select one with --cluster"


def _selector_for(cluster: FoundCluster, running: list[FoundCluster]) -> str:
    """Return the `--cluster` value that selects this cluster: its name if that is unique, otherwise its directory."""
    has_unique_name = [other.name for other in running].count(cluster.name) == 1
    return cluster.name if has_unique_name else str(cluster.directory.parent)


def _find_selected(selection: str, start: Path) -> Path:
    """Return the `.swarmtui/` that a directory or a cluster's name selects. Among namesakes, a running one wins."""
    path = (start / selection).expanduser()
    for directory in (path, path / DIRECTORY_NAME):
        if holds_cluster(directory):
            return directory.resolve()
    unreadable = path / DIRECTORY_NAME
    if os.path.isdir(unreadable):
        check_trusted(unreadable)  # it may be unreadable because it belongs to another user
    namesakes = [cluster for cluster in list_clusters() if cluster.name == selection]
    matches = [cluster for cluster in namesakes if cluster.running] or namesakes
    if len(matches) == 1:
        return matches[0].directory
    if matches:
        directories = ", ".join(str(cluster.directory.parent) for cluster in matches)
        raise NoCluster(f"{len(matches)} clusters are called {selection}: specify a directory instead ({directories})")
    raise NoCluster(f"no cluster {selection!r}: expected a cluster's directory or a name from swarmtui ls")


def nearest_cluster(start: Path) -> Path | None:
    """Return the nearest `.swarmtui/` at or above `start`, or None. Raises UntrustedCluster.

    The search stops at the root of a linked Git worktree, because a cluster above that is another checkout's.

    Another user could plant a `.swarmtui/` in a shared directory, so the search skips one that is not trusted and
    continues upward. The error is raised only if that directory is registered, which means that this user started its
    cluster, or if there is no trusted cluster further up.
    """
    untrusted: UntrustedCluster | None = None
    for base in (start, *start.parents):
        directory = base / DIRECTORY_NAME
        try:
            check_trusted(directory)
        except UntrustedCluster as error:
            if directory in _registrations().values():
                raise
            untrusted = untrusted or error
        else:
            if holds_cluster(directory):
                return directory
        if os.path.isfile(base / ".git") and linked_worktree_around(base):
            break
    if untrusted is not None:
        raise untrusted
    return None


def check_trusted(directory: Path) -> None:
    """Raise UntrustedCluster if the directory may hold a cluster and another user could have written to it."""
    is_exposed = os.path.isdir(directory) and not is_writable_only_by_us(directory)
    if is_exposed and _may_hold_cluster(directory):
        raise UntrustedCluster(directory)


def _may_hold_cluster(directory: Path) -> bool:
    """Whether the directory holds a cluster, or cannot be entered to find out."""
    return holds_cluster(directory) or (os.path.isdir(directory) and not os.access(directory, os.X_OK))


def _refuse_nearer_cluster_file(start: Path, cluster: Path) -> None:
    """Raise NoCluster if another project's cluster.toml is closer to `start` than `cluster` is."""
    for base in takewhile(lambda base: base != cluster.parent, (start, *start.parents)):
        file = base / CLUSTER_FILE_NAME
        if os.path.isfile(file) and file.stat().st_uid == os.getuid():
            raise NoCluster(no_cluster_yet_message(file, cluster))


def cluster_option(base: Path) -> str:
    """Return the option that selects the cluster of this project directory, for a message."""
    return f"--cluster {shlex.quote(str(base))}"


def no_cluster_yet_message(file: Path, other: Path) -> str:
    return (
        f"{file} has no cluster yet: start one with swarmtui up, "
        f"or select the one in {other.parent} with {cluster_option(other.parent)}"
    )


def holds_cluster(directory: Path) -> bool:
    """Whether the directory is a cluster's `.swarmtui/`. Raises NoCluster if it is the user's own but unreadable."""
    try:
        return manifest_file.has_manifest(directory)
    except PermissionError:
        if directory.name == DIRECTORY_NAME and is_writable_only_by_us(directory):
            raise NoCluster(f"cannot read {directory}: Permission denied; swarmtui created it with chmod 700") from None
        return False


# ---- registration ----


def register_cluster(directory: Path) -> None:
    """Register a `.swarmtui/` directory, so that its cluster can be found by name from anywhere."""
    manifest = read_manifest(directory)
    registry = registry_directory()
    registry.mkdir(parents=True, exist_ok=True, mode=0o700)
    registration = registry / f"{manifest.id}.json"
    text = json.dumps({"name": manifest.name, "directory": str(directory.resolve())}) + "\n"
    with suppress(FileNotFoundError):  # a concurrent `up` has just written the same file
        replace_file(registration, text.encode(), durable=False)


def _registrations() -> dict[Path, Path | None]:
    """Return the registered directories, keyed by their registration file."""
    registry = sorted(registry_directory().glob("*.json"))[:CLUSTERS_MAX]
    return {registration: registered_directory(registration.stem) for registration in registry}


def list_clusters() -> list[FoundCluster]:
    """Return the registered clusters, sorted by name. Delete the registrations of those that no longer exist."""
    clusters: list[FoundCluster] = []
    for registration, directory in _registrations().items():
        if directory is None:
            registration.unlink(missing_ok=True)
            continue
        try:
            if not _may_hold_cluster(directory):
                registration.unlink(missing_ok=True)
                continue
            manifest = read_manifest(directory)
        except NoCluster:
            continue  # keep the registration: a newer version may be able to read this cluster
        if manifest.id != registration.stem:  # the cluster was deleted, and another one now uses its directory
            registration.unlink(missing_ok=True)
            continue
        is_running = running_host(directory) is not None
        clusters.append(FoundCluster(manifest.name, manifest.id, directory, is_running, len(manifest.nodes)))
    return sorted(clusters, key=lambda cluster: (cluster.name, str(cluster.directory)))
