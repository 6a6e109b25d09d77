"""Says which mounts of a service on a Docker swarm hold data that only one node has.

A named volume is data, whoever mounts it. A writable bind mount is as often a configuration file that every node has,
so it counts only for a service of one replica, and its label only says where that service has run.
"""

import hashlib
import posixpath
import re
from collections.abc import Collection, Iterable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.objects.one_off import ONE_OFF_LABEL
from swarmtui.objects.records import Node, Task
from swarmtui.objects.specs import GlobalJobMode, GlobalMode, Mount, ServiceSpec, replicas_of
from swarmtui.objects.states import MountType, TaskState
from swarmtui.objects.volume_pins import has_volume, pinned_keys

# Service labels. Each is `true`, or a list of paths that are separated by commas.
DISPOSABLE_LABEL = "swarmtui.disposable-volumes"
SHARED_LABEL = "swarmtui.shared-volumes"
SYSTEM_DIRECTORIES = ("/run", "/var/run", "/dev", "/proc", "/sys", "/etc")  # every node has its own, and needs no other
DOCKER_LACKS_SOURCE = "bind source path does not exist: "  # followed by the path, at the end of a task's error
SLUG_LENGTH_MAX = 40
HASH_DIGITS = 8

_VOLUME_NAME = re.compile(r"[A-Za-z0-9][\w.-]*", re.ASCII)
_TASK_TEMPLATE = re.compile(r"\{\{.*\.Task\.(ID|Name)\b")
_SLOT_TEMPLATE = re.compile(r"\{\{.*\.Task\.Slot\b")
_SERVICE_TEMPLATE = re.compile(r"\{\{.*\.Service\b")


class VolumeCopy(Struct, frozen=True):
    """A volume as one node has it. `options` may hold credentials, and must not be shown."""

    driver: str = "local"
    options: Mapping[str, str] = {}

    @property
    def bound_directory(self) -> str:
        """The node's directory, if the volume is only a name for one."""
        is_bind = not {"bind", "rbind"}.isdisjoint(self.options.get("o", "").split(","))
        return self.options.get("device", "") if is_bind else ""

    @property
    def is_local(self) -> bool:
        """Whether its data is on that node's own disks. Another driver or a network file system may share it."""
        if self.driver != "local" or self.options.get("type") == "tmpfs":
            return False
        device = self.options.get("device", "")
        return not device or device.startswith("/dev/") or bool(self.bound_directory)


class LocalVolume(Struct, frozen=True):
    """A named volume or a directory of the node, as one service mounts it. `key` names it in its node's label."""

    key: str
    source: str
    target: str
    is_written: bool
    is_bind: bool
    is_directory: bool  # a bind mount, or a volume that is one; only the operator knows whether the nodes share it

    @property
    def title(self) -> str:
        return self.source if self.is_bind else f"volume {self.source}"

    @property
    def is_listed(self) -> bool:
        """Whether an engine lists it under this name. A directory or a template is not."""
        return self.key == self.source

    @property
    def has_slots(self) -> bool:
        return bool(_SLOT_TEMPLATE.search(self.source))


def local_volumes(spec: ServiceSpec, mounts: Iterable[Mount] | None = None) -> list[LocalVolume]:
    """Return the local volumes that the service's labels do not exempt. `mounts` replaces its own, as for a task."""
    if mounts is None:
        mounts = spec.task_template.container_spec.mounts
    local_mounts = (mount for mount in mounts if _is_local(mount))
    return [_read_volume(mount, spec.name) for mount in local_mounts if not is_exempt(spec, mount)]


def volumes_to_pin(
    spec: ServiceSpec, nodes: Collection[Node], pins: Iterable[str] = (), mounts: Iterable[Mount] | None = None
) -> list[LocalVolume]:
    """Return those that keep the service on their node. `pins` are the keys of its pins that this spec lacks.

    The tasks of a global service or a one-off command never move. Release 0.21.0 has labelled a bind mount for all its
    services together, with any number of replicas. Such a label or pin may be right, so it keeps its key.
    """
    if is_global(spec) or ONE_OFF_LABEL in spec.labels:
        return []
    pinned = {*pins, *pinned_keys(spec.task_template.placement.constraints)}
    volumes = []
    for volume in local_volumes(spec, mounts):
        if not volume.is_bind:
            volumes.append(volume)
            continue
        common_key = _make_key(volume.source, spec.name)
        is_labelled = any(has_volume(node, common_key) for node in nodes)
        if common_key in pinned or (is_labelled and not has_several_replicas(spec)):
            volumes.append(replace(volume, key=common_key))
        elif not has_several_replicas(spec):
            volumes.append(volume)
    return volumes


def has_several_replicas(spec: ServiceSpec) -> bool:
    return (replicas_of(spec.mode) or 0) > 1


def is_in_service(task: Task) -> bool:
    """Whether the task's container runs. Docker lists one on a dead node as running too, but no longer wants it."""
    has_started = TaskState.STARTING <= task.status.state <= TaskState.RUNNING and bool(task.status.container_id)
    return has_started and task.desired_state <= TaskState.COMPLETE


def missing_source(task: Task) -> str:
    """Return the path for whose lack the task's node has rejected it, or ""."""
    is_rejected = task.status.state is TaskState.REJECTED
    return task.status.error.partition(DOCKER_LACKS_SOURCE)[2] if is_rejected else ""


def is_global(spec: ServiceSpec) -> bool:
    return isinstance(spec.mode, GlobalMode | GlobalJobMode)


def is_exempt(spec: ServiceSpec, mount: Mount) -> bool:
    paths = (mount.target, mount.source)
    return any(lists_path(spec, label, path) for label in (DISPOSABLE_LABEL, SHARED_LABEL) for path in paths)


def lists_path(spec: ServiceSpec, label: str, path: str) -> bool:
    listed = map(posixpath.normpath, _listed_paths(spec.labels.get(label, "")))
    return lists_all_paths(spec, label) or posixpath.normpath(path) in listed


def lists_all_paths(spec: ServiceSpec, label: str) -> bool:
    return spec.labels.get(label, "").lower() == "true"


def label_value_with(spec: ServiceSpec, label: str, paths: Iterable[str]) -> str:
    """Return a value of the label that has these paths too."""
    return ",".join(dict.fromkeys([*_listed_paths(spec.labels.get(label, "")), *paths]))


def _listed_paths(value: str) -> list[str]:
    return [path.strip() for path in value.split(",") if path.strip().startswith("/")]


def holds_data(mount: Mount) -> bool:
    """Whether a task can write files there that are meant to outlast it, wherever they are stored."""
    if mount.type is MountType.BIND:
        return not mount.read_only and not _is_system_path(mount.source)
    return mount.type is MountType.VOLUME and not mount.read_only and mount.driver_opts.get("type") != "tmpfs"


def is_anonymous(mount: Mount) -> bool:
    """Whether each task gets a new volume."""
    return mount.type is MountType.VOLUME and (not mount.source or bool(_TASK_TEMPLATE.search(mount.source)))


def _is_local(mount: Mount) -> bool:
    if mount.type is MountType.BIND:
        return holds_data(mount)
    if mount.type is not MountType.VOLUME or is_anonymous(mount):
        return False
    copy = _as_copy(mount)
    return copy.is_local and not _is_system_path(copy.bound_directory)


def _is_system_path(path: str) -> bool:
    path = posixpath.normpath(path).replace("//", "/")  # normpath keeps two slashes at the start
    return any(path == directory or path.startswith(f"{directory}/") for directory in SYSTEM_DIRECTORIES)


def _as_copy(mount: Mount) -> VolumeCopy:
    return VolumeCopy(mount.driver or "local", mount.driver_opts)


def _read_volume(mount: Mount, service_name: str) -> LocalVolume:
    is_bind = mount.type is MountType.BIND
    source = posixpath.normpath(mount.source) if is_bind else mount.source
    is_directory = is_bind or bool(_as_copy(mount).bound_directory)
    key = _make_key(f"{source} {service_name}" if is_bind else source, service_name)
    return LocalVolume(key, source, mount.target, not mount.read_only, is_bind, is_directory)


def _make_key(source: str, service_name: str) -> str:
    """Return a volume's name. A path or a template cannot be part of a constraint, so it becomes a slug and a hash."""
    if _VOLUME_NAME.fullmatch(source):
        return source
    identity = f"{service_name} {source}" if _SERVICE_TEMPLATE.search(source) else source
    digest = hashlib.sha256(identity.encode(errors="replace")).hexdigest()[:HASH_DIGITS]
    slug = "-".join(re.findall(r"[a-z0-9]+", identity.lower()))[-SLUG_LENGTH_MAX:]
    return f"{slug}-{digest}".lstrip("-")
