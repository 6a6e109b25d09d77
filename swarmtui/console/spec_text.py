"""Describes a service's spec and its last change, with the field names of `service inspect`."""

from __future__ import annotations

from typing import Any

from swarmtui.commands.query.inspect_json import service_spec_json
from swarmtui.docker_swarm.spec_fields import IMPLIED, Field, field_name, leaf_fields, value_text
from swarmtui.objects.engine_options import SWARM_NAMES
from swarmtui.objects.specs import ServiceSpec

HIDDEN = "<hidden>"


def spec_lines(spec: ServiceSpec, *, hides_values: bool) -> list[str]:
    """Return a line for each field that differs from its default."""
    defaults = _fields(ServiceSpec(name=spec.name))
    changed = {field: value for field, value in _fields(spec).items() if value != defaults.get(field)}
    return [f"{field_name(field)}: {_format_value(field, value, hides_values)}" for field, value in changed.items()]


def change_lines(before: ServiceSpec, after: ServiceSpec, *, hides_values: bool) -> list[str]:
    old = _fields(before)
    new = _fields(after)
    lines = []
    for field in new | old:
        if old.get(field) != new.get(field):
            old_text = _format_value(field, old.get(field), hides_values)
            new_text = _format_value(field, new.get(field), hides_values)
            lines.append(f"{field_name(field)}: {old_text} → {new_text}")
    return lines


def _fields(spec: ServiceSpec) -> dict[Field, Any]:
    """Return the spec's values by their path in the JSON of `service inspect`."""
    fields = {field: value for field, value in leaf_fields(service_spec_json(spec)) if not _is_duplicate_option(field)}
    for entry in spec.task_template.container_spec.env:
        if "=" not in entry:  # a read-only console or a recording has only the name
            fields[(*IMPLIED, "Env", entry)] = HIDDEN
    return fields


def _is_duplicate_option(field: Field) -> bool:
    """Whether the field is an `EngineOptions` entry that duplicates one of Docker's own fields."""
    return field[2:3] == ("EngineOptions",) and ".".join(field[3:5]) in (*SWARM_NAMES, "HostConfig.ExtraHosts")


def _format_value(field: Field, value: Any, hides_values: bool) -> str:
    if hides_values and value is not None and field[:3] == (*IMPLIED, "Env"):
        return HIDDEN
    return value_text(field, value)
