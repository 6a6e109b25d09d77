"""Converts a spec that a program has built to the types that its classes declare.

The classes validate nothing, and the codec encodes any iterable as a list. It would keep only the keys of a dict, and
split a string into its characters.
"""

from collections.abc import Iterable, Mapping
from typing import Any, get_origin

import attrs

from swarmtui.client.arguments import wrong_type
from swarmtui.client.errors import Refused
from swarmtui.objects.encoding import codec
from swarmtui.objects.specs import ServiceSpec


def as_spec(argument_name: str, value: object) -> ServiceSpec:
    """Return the spec as the managers will read it. Raises TypeError, or Refused if they could not read it."""
    if not isinstance(value, ServiceSpec):
        raise wrong_type(argument_name, "a ServiceSpec", value)
    try:
        return codec.decode(codec.encode(_with_tuples(value)), ServiceSpec)
    except codec.MalformedObject as error:
        raise Refused("invalid", str(error)) from None


def as_variables(argument_name: str, variables: object) -> tuple[str, ...]:
    """Convert a mapping to `KEY=value` entries."""
    if not isinstance(variables, Mapping):
        raise wrong_type(argument_name, "a mapping", variables)
    return tuple(f"{key}={value}" for key, value in variables.items())


def _with_tuples(part: Any) -> Any:
    """Return a part of a spec with a tuple in every field that is declared as one."""
    if not attrs.has(type(part)):
        return part
    values = {}
    for field in attrs.fields(type(part)):
        value = getattr(part, field.name)
        is_tuple = get_origin(field.type) is tuple
        values[field.name] = _as_tuple(field.name, value) if is_tuple else _with_tuples(value)
    return attrs.evolve(part, **values)


def _as_tuple(field_name: str, value: object) -> tuple[Any, ...]:
    if field_name == "env" and isinstance(value, Mapping):
        return tuple(name if setting is None else f"{name}={setting}" for name, setting in value.items())
    if not isinstance(value, Iterable) or (value and isinstance(value, str | Mapping)):
        raise wrong_type(field_name, "a list or tuple", value)
    return tuple(map(_with_tuples, value))
