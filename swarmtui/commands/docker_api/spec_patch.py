"""Applies a Docker client's changes to the stored spec.

A client posts a whole spec, which lacks the fields that Docker cannot express. To keep those fields, the posted spec is
compared with the spec that the client was served, and only the differences are applied. Clients also sort lists and
expand image names. Such changes are ignored, because they would replace every task.
"""

from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.specs import ServiceSpec

OWN_LABEL_PREFIX = "swarmtui."
UNORDERED_FIELDS = ("env", "mounts", "secrets", "configs", "networks", "ports", "constraints")
UNORDERED_OPTIONS = ("HostConfig.Ulimits", "HostConfig.CapAdd", "HostConfig.CapDrop", "HostConfig.GroupAdd")


def patch_spec(stored: ServiceSpec, served: ServiceSpec, posted: ServiceSpec) -> ServiceSpec:
    """Return `stored` with the changes that lead from `served`, the spec as the client read it, to `posted`."""
    spec: ServiceSpec = _patch_field("", stored, served, posted)
    return attrs.evolve(spec, task_template=with_image_label(spec.task_template, before=stored.task_template))


def _patch_field(name: str, stored: Any, served: Any, posted: Any) -> Any:
    """Patch the field `name`, given its value in each of the three specs. Nested fields are patched one by one."""
    if served == posted or (name == "image" and _normalize_image(served) == _normalize_image(posted)):
        return stored
    if type(stored) is type(served) is type(posted) and attrs.has(type(stored)):
        patched_fields = {
            field: _patch_field(field, getattr(stored, field), getattr(served, field), getattr(posted, field))
            for field in attrs.fields_dict(type(stored))
        }
        return attrs.evolve(stored, **patched_fields)
    if isinstance(stored, Mapping):
        # A client that posts a whole new spec does not know swarmtui's own labels, so their absence removes nothing.
        removed = {key for key in served if key not in posted and not key.startswith(OWN_LABEL_PREFIX)}
        changed = {key: value for key, value in posted.items() if not _is_unchanged(key, served.get(key), value)}
        return {key: value for key, value in stored.items() if key not in removed} | changed
    if name in UNORDERED_FIELDS and len(stored) == len(served):
        return _patch_entries(stored, served, posted)
    return posted


def _patch_entries(stored: tuple[Any, ...], served: tuple[Any, ...], posted: tuple[Any, ...]) -> tuple[Any, ...]:
    """Merge an unordered list. Unchanged entries keep their position and their swarmtui-only fields."""
    kept_entries = [entry for entry, shown in zip(stored, served, strict=True) if shown in posted or entry in posted]
    new_entries = [entry for entry in posted if entry not in served and entry not in stored]
    return (*kept_entries, *new_entries)


def _is_unchanged(name: str, served: Any, posted: Any) -> bool:
    if name in UNORDERED_OPTIONS and isinstance(served, list):
        return all(entry in posted for entry in served) and all(entry in served for entry in posted)
    return bool(served == posted)


def _normalize_image(image: str) -> str:
    """Normalize an image name as the docker command does: `docker.io/library/redis` becomes `redis:latest`."""
    name = image.removeprefix("index.docker.io/").removeprefix("docker.io/").removeprefix("library/")
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"
