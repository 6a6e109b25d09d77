"""Merges changes to a service's file with manual changes. Where both changed a key, the file wins."""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from operator import attrgetter
from typing import Any

import attrs
from msgspec import Struct

from swarmtui.objects.comparing.spec_changes import KEYED_FIELDS, entries_by_key
from swarmtui.objects.image_label import with_image_label, without_image_label
from swarmtui.objects.specs import ServiceSpec

_MISSING = sentinel("_MISSING")  # marks an entry that one side lacks


def merge_specs(base: ServiceSpec, file: ServiceSpec, by_hand: ServiceSpec) -> tuple[ServiceSpec, tuple[str, ...]]:
    """Do a three-way merge. Return the merged spec and the keys where the file overrode a manual change.

    `base` is the spec from the previous version of the file, `file` the one from its current version, and `by_hand` the
    running spec, which has any manual changes.
    """
    overridden: list[str] = []
    spec = _merge("", _Sides(base, file, by_hand).map(_without_label), overridden)
    return attrs.evolve(spec, task_template=with_image_label(spec.task_template)), tuple(overridden)


def differing_keys(file: ServiceSpec, current: ServiceSpec) -> tuple[str, ...]:
    """Return the cluster file keys in which two specs differ, such as `replicas` or `environment COLOR`."""
    return tuple(dict.fromkeys(_differing_keys("", _without_label(file), _without_label(current))))


def _without_label(spec: ServiceSpec) -> ServiceSpec:
    return attrs.evolve(spec, task_template=without_image_label(spec.task_template))


class _Sides(Struct, frozen=True):
    """The three values of one key: in the previous file, in the current file, and in the running service."""

    base: Any
    file: Any
    by_hand: Any

    def map(self, part: Callable[[Any], Any]) -> _Sides:
        return _Sides(part(self.base), part(self.file), part(self.by_hand))


def _merge(name: str, sides: _Sides, overridden: list[str]) -> Any:
    """Return the merged value of the key `name`. Append to `overridden` the keys where a manual change is lost."""
    base = sides.base
    file = sides.file
    by_hand = sides.by_hand
    if file in (base, by_hand):
        return by_hand
    if by_hand == base:
        return file
    kinds = {type(base), type(file), type(by_hand)}
    if len(kinds) == 1 and attrs.has(type(file)):
        fields = [field.name for field in attrs.fields(type(file))]
        merged_fields = {
            field: _merge(_qualified_name(name, field), sides.map(attrgetter(field)), overridden) for field in fields
        }
        return attrs.evolve(file, **merged_fields)
    if name in KEYED_FIELDS or all(issubclass(kind, Mapping) for kind in kinds):
        return _merge_entries(name, sides.map(partial(entries_by_key, name)), overridden)
    overridden.append(_file_key(name))
    return file


def _merge_entries(name: str, parts: _Sides, overridden: list[str]) -> Any:
    """Merge a keyed list or a mapping entry by entry. Either side may have added, changed or removed entries."""
    merged = {}
    for key in dict.fromkeys((*parts.by_hand, *parts.file)):
        base, file, by_hand = (part.get(key, _MISSING) for part in (parts.base, parts.file, parts.by_hand))
        if file not in (base, by_hand) and by_hand != base:
            overridden.append(f"{_file_key(name)} {key}")
        value = by_hand if file == base else file
        if value is not _MISSING:
            merged[key] = value
    return tuple(merged.values()) if name in KEYED_FIELDS else merged


def _differing_keys(name: str, file: Any, current: Any) -> Iterator[str]:
    if file == current or name == "force_update":
        return
    if type(file) is type(current) and attrs.has(type(file)):
        for field in attrs.fields(type(file)):
            yield from _differing_keys(
                _qualified_name(name, field.name), getattr(file, field.name), getattr(current, field.name)
            )
    elif name in KEYED_FIELDS or isinstance(file, Mapping):
        file_entries = entries_by_key(name, file)
        current_entries = entries_by_key(name, current)
        for key in (*file_entries, *current_entries):
            if file_entries.get(key, _MISSING) != current_entries.get(key, _MISSING):
                yield f"{_file_key(name)} {key}"
    else:
        yield _file_key(name)


_TABLES = ("restart_policy", "update_config", "rollback_config", "healthcheck", "limits", "reservations")


def _qualified_name(table: str, name: str) -> str:
    """Prefix a field's name with its table where the name alone is ambiguous, as in `update_config.delay_ns`."""
    return f"{table}.{name}" if table in _TABLES else name


_FILE_KEYS = {
    "args": "command",
    "env": "environment",
    "dir": "working_dir",
    "nano_cpus": "cpus",
    "memory_bytes": "memory",
    "max_replicas": "max_replicas_per_node",
}


def _file_key(name: str) -> str:
    """Return the key in the cluster file that sets the spec's field `name`."""
    return _FILE_KEYS.get(name, name.removesuffix("_ns"))
