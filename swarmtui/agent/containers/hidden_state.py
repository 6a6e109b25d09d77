"""Hides `.swarmtui/` from containers that mount one of its parent directories.

`.swarmtui/` holds the cluster's data, so a container that ran `chown -R` on its mount would lock the user out. An empty
tmpfs is therefore mounted over it. The tmpfs is writable, so that `chown` still succeeds. A container that explicitly
mounts `.swarmtui/`, or a path inside it, sees the real files.
"""

import contextlib
import json
import os
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path, PurePosixPath

from msgspec import Struct

from swarmtui.engine.api import Engine
from swarmtui.engine.responses import Json
from swarmtui.engine.virtual_machine import has_other_kernel, local_path
from swarmtui.objects.project_paths import volume_bind_source
from swarmtui.util.threads import run_in_thread

HIDDEN = "swarmtui.hidden"  # a container label that lists the hidden directories, as JSON
SEARCH_DEPTH_MAX = 3  # how deep to search a mount for other projects' state directories
SEARCH_ENTRIES_MAX = 5000
MAPPED_ID_MAX = 65535  # the highest user or group ID that a rootless engine maps


class _Bind(Struct, frozen=True):
    source: Path
    target: PurePosixPath
    is_recursive: bool


async def with_state_hidden(engine: Engine, body: Json, mounts: Sequence[Json], state_directory: Path) -> Json:
    """Return the body of `containers/create` with a tmpfs over each state directory that `mounts` would expose.

    `mounts` are all of the container's mounts, as entries of `HostConfig.Mounts`. Raises EngineAway and EngineRefused.
    """
    resolved_mounts = [await _resolve_bind_mount(engine, mount) for mount in mounts]
    binds = [bind for bind in resolved_mounts if bind is not None]
    if not binds:
        return body
    tmpfs = body["HostConfig"]["Tmpfs"]
    targets = [_container_path(target) for target in tmpfs]
    targets += [_container_path(mount["Target"]) for mount in mounts]
    hidden = await run_in_thread(_directories_to_hide, binds, targets, state_directory)
    if not hidden:
        return body
    covers = dict.fromkeys(hidden, _tmpfs_options(is_podman=await engine.is_podman()))
    labels = {**body["Labels"], HIDDEN: json.dumps(sorted(set(hidden.values())))}
    return {**body, "Labels": labels, "HostConfig": {**body["HostConfig"], "Tmpfs": tmpfs | covers}}


def hidden_directories_exist(container: Json) -> bool:
    """Whether all hidden directories still exist. The engine would recreate a missing one as root, or fail."""
    return all(map(os.path.isdir, json.loads(container["Config"]["Labels"].get(HIDDEN, "[]"))))


async def _resolve_bind_mount(engine: Engine, mount: Json) -> _Bind | None:
    """Return the host directory that the mount exposes. Return None if it has none, or if hiding there is unsafe."""
    options = mount.get("BindOptions", {})
    source = mount["Source"]
    if options.get("Propagation") in ("shared", "rshared"):
        return None  # The tmpfs would propagate to the host and hide the directory from the cluster too.
    if mount["Type"] == "volume":
        if not source:
            return None
        source = await _bound_directory(engine, mount)
    elif mount["Type"] != "bind":
        return None
    elif source == "/" and await has_other_kernel(engine):
        return None  # This is the root of the engine's VM.
    is_recursive = mount["Type"] == "bind" and not options.get("NonRecursive")
    return _Bind(Path(source), _container_path(mount["Target"]), is_recursive) if source else None


async def _bound_directory(engine: Engine, mount: Json) -> str:
    """Return the host directory that a mount's volume is bound to, or "" if it is an ordinary volume."""
    options = mount.get("VolumeOptions", {})
    if volume := await engine.volume(mount["Source"]):
        device = volume_bind_source(volume.get("Driver", ""), volume.get("Options") or {})
    else:
        driver = options.get("DriverConfig", {})
        device = volume_bind_source(driver.get("Name", ""), driver.get("Options", {}))
    return device and os.path.join(local_path(device), options.get("Subpath", ""))


def _container_path(target: str) -> PurePosixPath:
    return PurePosixPath(os.path.normpath("/" + target.lstrip("/")))


def _directories_to_hide(binds: Sequence[_Bind], targets: Sequence[PurePosixPath], state_dir: Path) -> dict[str, str]:
    """Return the state directories that the binds expose, keyed by their path in the container."""
    hidden = {}
    for bind in binds:
        source = Path(os.path.realpath(bind.source))
        inner_targets = [target for target in targets if bind.target in target.parents]
        outer_state_dirs = (parent / state_dir.name for parent in state_dir.parents)
        for candidate in (state_dir, *outer_state_dirs, *_find_state_directories(source, state_dir.name)):
            directory = Path(os.path.realpath(candidate))
            if source in directory.parents and _is_exposed(directory, bind):
                target = bind.target / directory.relative_to(source)
                # If another mount covers this path, the container sees that mount instead of the directory.
                if not any(target.is_relative_to(other) for other in inner_targets):
                    hidden[str(target)] = str(directory)
    return hidden


def _is_exposed(directory: Path, bind: _Bind) -> bool:
    """Whether the directory shows through the bind. A bind that is not recursive omits other file systems below it."""
    try:
        return directory.is_dir() and (bind.is_recursive or directory.stat().st_dev == bind.source.stat().st_dev)
    except OSError:
        return False


def _find_state_directories(source: Path, name: str) -> Iterator[Path]:
    """Yield other projects' state directories below `source`, breadth first.

    The home directory is not searched, because macOS prompts for permission to list parts of it.
    """
    if Path(os.path.expanduser("~")).is_relative_to(source):
        return
    queue = deque([(source, 0)])
    entries_left = SEARCH_ENTRIES_MAX
    while queue:
        directory, depth = queue.popleft()
        if os.path.isdir(directory / name):
            yield directory / name
        if depth < SEARCH_DEPTH_MAX and entries_left:
            with contextlib.suppress(OSError), os.scandir(directory) as entries:
                for entry in islice(entries, entries_left):
                    entries_left -= 1
                    if entry.name not in (name, ".git", "node_modules") and entry.is_dir(follow_symlinks=False):
                        queue.append((Path(entry.path), depth + 1))


def _tmpfs_options(*, is_podman: bool) -> str:
    options = "size=64k,mode=755"
    if is_podman:
        return f"{options},notmpcopyup"  # By default Podman would copy the hidden files into the tmpfs.
    # Make this user own the tmpfs, so that a container with the same UID can `chmod -R` the mount.
    user = os.getuid()
    group = os.getgid()
    return f"{options},uid={user},gid={group}" if max(user, group) <= MAPPED_ID_MAX else options
