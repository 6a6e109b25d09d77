"""Says which mounts of a service hold data that only one node has. No I/O."""

import hashlib
import posixpath
import re
from collections.abc import Iterable

from msgspec import Struct

from swarmtui.docker_swarm.volumes import VolumeCopy
from swarmtui.objects.one_off import ONE_OFF_LABEL
from swarmtui.objects.specs import GlobalJobMode, GlobalMode, Mount, ServiceSpec
from swarmtui.objects.states import MountType

# Service labels. Each is `true`, or a list of paths that are separated by commas.
DISPOSABLE_LABEL = "swarmtui.disposable-volumes"
SHARED_LABEL = "swarmtui.shared-volumes"
SYSTEM_DIRECTORIES = ("/run", "/var/run", "/dev", "/proc", "/sys", "/etc")  # every node has its own, and needs no other
SLUG_LENGTH_MAX = 40
HASH_DIGITS = 8

_VOLUME_NAME = re.compile(r"[A-Za-z0-9][\w.-]*", re.ASCII)
_TASK_TEMPLATE = re.compile(r"\{\{.*\.Task\.(ID|Name)\b")
_SLOT_TEMPLATE = re.compile(r"\{\{.*\.Task\.Slot\b")
_SERVICE_TEMPLATE = re.compile(r"\{\{.*\.Service\b")


class LocalVolume(Struct, frozen=True):
    """A named volume or a directory of the node, as one service mounts it. `key` names it in its node's label."""

    key: str
    source: str
    target: str
    is_written: bool
    is_directory: bool  # a bind mount, or a volume that is one; only the operator knows whether the nodes share it

    @property
    def title(self) -> str:
        return f"volume {self.source}" if not self.source.startswith("/") else self.source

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


def volumes_to_pin(spec: ServiceSpec, mounts: Iterable[Mount] | None = None) -> list[LocalVolume]:
    """Return those that need a pin. The tasks of a global service or a one-off command never move."""
    if is_global(spec) or ONE_OFF_LABEL in spec.labels:
        return []
    return local_volumes(spec, mounts)


def is_global(spec: ServiceSpec) -> bool:
    return isinstance(spec.mode, GlobalMode | GlobalJobMode)


def is_exempt(spec: ServiceSpec, mount: Mount) -> bool:
    paths = (mount.target, mount.source)
    return any(lists_path(spec, label, path) for label in (DISPOSABLE_LABEL, SHARED_LABEL) for path in paths)


def lists_path(spec: ServiceSpec, label: str, path: str) -> bool:
    value = spec.labels.get(label, "")
    return value.lower() == "true" or posixpath.normpath(path) in map(posixpath.normpath, _listed_paths(value))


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
    path = posixpath.normpath(path)
    return any(path == directory or path.startswith(f"{directory}/") for directory in SYSTEM_DIRECTORIES)


def _as_copy(mount: Mount) -> VolumeCopy:
    return VolumeCopy(mount.driver or "local", mount.driver_opts)


def _read_volume(mount: Mount, service_name: str) -> LocalVolume:
    is_bind = mount.type is MountType.BIND
    source = posixpath.normpath(mount.source) if is_bind else mount.source
    is_directory = is_bind or bool(_as_copy(mount).bound_directory)
    return LocalVolume(_make_key(source, service_name), source, mount.target, not mount.read_only, is_directory)


def _make_key(source: str, service_name: str) -> str:
    """Return a volume's name. A path or a template cannot be part of a constraint, so it becomes a slug and a hash."""
    if _VOLUME_NAME.fullmatch(source):
        return source
    identity = f"{service_name} {source}" if _SERVICE_TEMPLATE.search(source) else source
    digest = hashlib.sha256(identity.encode(errors="replace")).hexdigest()[:HASH_DIGITS]
    slug = "-".join(re.findall(r"[a-z0-9]+", identity.lower()))[-SLUG_LENGTH_MAX:]
    return f"{slug}-{digest}".lstrip("-")
