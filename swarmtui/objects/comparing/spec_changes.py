"""Detects conflicts between two concurrent changes to one spec.

Changes to different variables or labels are compatible. Two different commands or replica counts conflict.
"""

from collections.abc import Callable, Iterator, Mapping
from operator import attrgetter
from typing import Any

import attrs

from swarmtui.objects.image_label import without_image_label
from swarmtui.objects.specs import TaskSpec

Leaf = tuple[str, ...]  # the path to one setting, such as ("mode", "replicas")
_COUNTERS = ("force_update",)  # never conflicts, because each change increments it
_SETTING_NAMES = {
    "args": "command",
    "command": "entrypoint",
    "dir": "working directory",
    "engine_options": "container options",
    "other_fields": "other settings",
}

KEYED_FIELDS: Mapping[str, Callable[[Any], str]] = {
    "env": lambda entry: entry.partition("=")[0],
    "ports": lambda port: f"{port.published_port}/{port.protocol}" + (f" on {port.address}" if port.address else ""),
    "constraints": str,
    "preferences": str,
    "secrets": attrgetter("target"),
    "configs": attrgetter("target"),
    "depends_on": attrgetter("service"),
}
"""The list fields whose entries change independently, each with the function that returns an entry's key."""


def entries_by_key(name: str, value: Any) -> dict[str, Any]:
    """Return the entries of a keyed list field or a mapping as a dict."""
    if name not in KEYED_FIELDS:
        return dict(value)
    key_of = KEYED_FIELDS[name]
    return {key_of(entry): entry for entry in value}


def find_conflicts(before: Any, ours: Any, theirs: Any) -> list[str]:
    """Return the settings that both sides changed to different values, such as `mode replicas` or `env COLOR`."""
    old_settings = dict(_walk_settings(before))
    our_settings = dict(_walk_settings(ours))
    their_settings = dict(_walk_settings(theirs))
    conflicts = []
    for leaf in sorted(our_settings.keys() | old_settings.keys()):
        old_value = old_settings.get(leaf)
        our_value = our_settings.get(leaf)
        if our_value != old_value and their_settings.get(leaf) not in (old_value, our_value):
            conflicts.append(" ".join(leaf[-2:]))
    return conflicts


def changed_settings(before: TaskSpec, after: TaskSpec) -> list[str]:
    """Name the settings that differ, such as `image` or `env COLOR`. Their values may be secret, and are left out."""
    names = []
    for (field, *rest), _, _ in setting_changes(before, after):
        names.append(f"env {rest[0]}" if field == "env" else setting_name(field))
    return list(dict.fromkeys(names))


def setting_name(field: str) -> str:
    """Return what users call a field of a task's spec."""
    return _SETTING_NAMES.get(field, field.removesuffix("_ns").replace("_", " "))


def setting_changes(before: TaskSpec, after: TaskSpec) -> Iterator[tuple[Leaf, Any, Any]]:
    """Yield the path of each setting that differs, such as ("env", "COLOR"), and its two values. None is absent."""
    old_settings = dict(_walk_settings(before))
    new_settings = dict(_walk_settings(after))
    for leaf in sorted(old_settings.keys() | new_settings.keys()):
        if old_settings.get(leaf) != new_settings.get(leaf):
            path = leaf[1:] if leaf[0] == "container_spec" else leaf
            yield path, old_settings.get(leaf), new_settings.get(leaf)


def _walk_settings(value: Any, path: Leaf = ()) -> Iterator[tuple[Leaf, Any]]:
    """Yield (path, value) for each setting that can change independently: a field, variable, label, port and so on."""
    name = path[-1] if path else ""
    if isinstance(value, TaskSpec):
        value = without_image_label(value)
    if name in _COUNTERS:
        return
    if name in KEYED_FIELDS or isinstance(value, Mapping):
        for key, entry in entries_by_key(name, value).items():
            yield (*path, key), entry
    elif attrs.has(type(value)):
        yield (*path, "kind"), type(value)
        for field in attrs.fields(type(value)):
            yield from _walk_settings(getattr(value, field.name), (*path, field.name))
    else:
        yield path, value
