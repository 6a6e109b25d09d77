"""Builds records with a mark in every text, from their types, so that a new field is covered without a change here."""

import enum
import re
from collections.abc import Callable, Mapping
from types import NoneType, UnionType
from typing import Any, Union, get_args, get_origin

import attrs
import msgspec

from swarmtui.objects.open_fields import OPEN_FIELDS

MARK = re.compile(rb"made-up-([A-Za-z]+)\.([a-z_]+)\.end")

type Fill = Callable[[type, str], bool]  # whether a field of a class gets a mark, and not its default


def marks_in(data: bytes) -> set[str]:
    """Return the fields, such as `Mount.source`, whose marks are readable."""
    return {f"{cls.decode()}.{field.decode()}" for cls, field in MARK.findall(data)}


def declared_open() -> set[str]:
    return {f"{cls.__name__}.{name}" for cls, names in OPEN_FIELDS.items() for name in names}


def marked(cls: Any, fill: Fill = lambda cls, name: True, choice: int = 0) -> Any:
    """Return an object whose texts name their fields. `choice` selects among the members of a union."""
    if issubclass(cls, msgspec.Struct):
        types = {field.name: field.type for field in msgspec.structs.fields(cls)}
    else:
        types = {field.name: field.type for field in attrs.fields(attrs.resolve_types(cls))}
    values = {}
    for name, kind in types.items():
        if name != "sealed" and fill(cls, name):
            values[name] = _marked_value(kind, f"made-up-{cls.__name__}.{name}.end", fill, choice)
    return cls(**values)


def _marked_value(kind: Any, mark: str, fill: Fill, choice: int) -> Any:
    origin = get_origin(kind)
    members = [member for member in get_args(kind) if member not in (NoneType, ...)]
    if origin in (Union, UnionType):
        return _marked_value(members[choice % len(members)], mark, fill, choice)
    if origin is tuple:
        return tuple(_marked_value(member, mark, fill, choice) for member in members)
    if origin is Mapping:
        return {"name": _marked_value(members[1], mark, fill, choice)}
    if kind is Any:
        return {"nested": [mark]}
    if issubclass(kind, enum.Enum):
        return next(iter(kind))
    simple = {str: mark, bytes: mark.encode(), int: 1, float: 1.0, bool: False}
    return simple[kind] if kind in simple else marked(kind, fill, choice)
