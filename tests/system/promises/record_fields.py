"""Finds the records that the Python API returns, and their fields."""

import enum
import inspect
from collections.abc import Iterable, Iterator
from typing import Any, get_args, get_origin

import attrs
import msgspec

from swarmtui.objects import records, specs, states

# These are now properties.
FORMER_FIELDS = {records.Service: ("stopped", "held", "left_out"), records.Config: ("may_hold_variables",)}


def record_fields(methods: Iterable[Any]) -> Iterator[str]:
    """Yield names such as `Service.spec` for the documented modules, the methods' results and all that they contain."""
    for cls, names in FORMER_FIELDS.items():
        yield from (f"{cls.__name__}.{name}" for name in names if hasattr(cls, name))
    for kind in record_classes(methods):
        yield from (f"{kind.__name__}.{name}" for name in fields_of(kind) if not name.startswith("_"))


def record_classes(methods: Iterable[Any]) -> set[type]:
    """Return the classes of the documented modules, of the methods' results, and of all that they contain."""
    pending = [method.__annotations__["return"] for method in methods]
    for module in (records, specs, states):
        pending += [kind for _, kind in inspect.getmembers(module, inspect.isclass)]
    found = set()
    while pending:
        kind = pending.pop()
        if get_origin(kind):
            pending += [get_origin(kind), *get_args(kind)]
        elif _is_public_class(kind) and kind not in found:
            found.add(kind)
            pending += [field_type for name, field_type in fields_of(kind).items() if not name.startswith("_")]
    return found


def _is_public_class(kind: Any) -> bool:
    return inspect.isclass(kind) and kind.__module__.startswith("swarmtui.") and not kind.__name__.startswith("_")


def fields_of(kind: type) -> dict[str, Any]:
    """Return the type of each field. An enum's fields are its members."""
    if issubclass(kind, enum.Enum):
        return dict.fromkeys(kind.__members__)
    if issubclass(kind, msgspec.Struct):
        return {field.name: field.type for field in msgspec.structs.fields(kind)}
    if attrs.has(kind):
        return {field.name: field.type for field in attrs.fields(attrs.resolve_types(kind))}
    return {}
