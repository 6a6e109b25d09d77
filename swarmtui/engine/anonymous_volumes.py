"""Tells at which paths a container gets an anonymous volume."""

from collections.abc import Callable, Mapping
from typing import Any

from swarmtui.engine.labels import normalize_target
from swarmtui.objects.specs import ContainerSpec
from swarmtui.objects.states import MountType


def has_anonymous_volume(spec: ContainerSpec, image: Mapping[str, Any] | None, is_path: Callable[[str], bool]) -> bool:
    """Whether a container gets an anonymous volume at the path that `is_path` accepts.

    A mount at that path decides. Without one, the image's `VOLUME` paths do. If `image` is None, they are unknown, and
    the answer is True.
    """
    for mount in spec.mounts:
        if is_path(normalize_target(mount.target)):
            return mount.type is MountType.VOLUME and not mount.source
    if image is None:
        return True
    return any(map(is_path, declared_volumes(image)))


def declared_volumes(image: Mapping[str, Any] | None) -> list[str]:
    """Return the paths that an inspected image declares with `VOLUME`."""
    config = (image or {}).get("Config") or {}
    return [normalize_target(target) for target in config.get("Volumes") or ()]
