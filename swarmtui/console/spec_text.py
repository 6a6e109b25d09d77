"""Describes a service's spec and its last change, with the field names of `service inspect`."""

from typing import Any

import attrs
from msgspec.structs import replace

from swarmtui.commands.cluster.query.inspect_json import service_spec_json
from swarmtui.docker_swarm.spec_fields import Field, field_name, leaf_fields, value_text
from swarmtui.objects.engine_options import SWARM_NAMES
from swarmtui.objects.programs import TaskProgram, with_programs
from swarmtui.objects.specs import ServiceSpec

HIDDEN = "<hidden>"


def spec_lines(spec: ServiceSpec, *, hides_values: bool) -> list[str]:
    """Return a line for each field that differs from its default."""
    defaults = _fields(ServiceSpec(name=spec.name), hides_values)
    changed = {field: value for field, value in _fields(spec, hides_values).items() if value != defaults.get(field)}
    return [f"{field_name(field)}: {value_text(field, value)}" for field, value in changed.items()]


def change_lines(before: ServiceSpec, after: ServiceSpec, *, hides_values: bool) -> list[str]:
    old = _fields(before, hides_values=False) | _other_fields(before)
    new = _fields(after, hides_values=False) | _other_fields(after)
    shown_old = _fields(before, hides_values) | _other_fields(before)
    shown_new = _fields(after, hides_values) | _other_fields(after)
    lines = []
    for field in new | old:
        if old.get(field) != new.get(field):
            old_text = value_text(field, shown_old.get(field))
            new_text = value_text(field, shown_new.get(field))
            lines.append(f"{field_name(field)}: {old_text} → {new_text}")
    return lines


def _fields(spec: ServiceSpec, hides_values: bool) -> dict[Field, Any]:
    """Return the spec's values by their path in the JSON of `service inspect`."""

    def shown_variable(entry: str) -> str:
        name, has_value, _ = entry.partition("=")  # a read-only console or a recording has only the name
        return entry if has_value and not hides_values else f"{name}={HIDDEN}"

    def shown_program(program: TaskProgram) -> TaskProgram:
        return replace(program, env=tuple(map(shown_variable, program.env)))

    container = with_programs(spec.task_template.container_spec, shown_program)
    shown = attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=container))
    return {field: value for field, value in leaf_fields(service_spec_json(shown)) if not _is_duplicate_option(field)}


def _other_fields(spec: ServiceSpec) -> dict[Field, Any]:
    """Return the fields of a Docker swarm's service that are only compared. Their credentials are already hidden."""
    template = spec.task_template
    fields = {**template.other_fields, **template.placement.other_fields}
    return {(path.removeprefix("ContainerSpec."),): value for path, value in fields.items()}


def _is_duplicate_option(field: Field) -> bool:
    """Whether the field is an `EngineOptions` entry that duplicates one of Docker's own fields."""
    return field[2:3] == ("EngineOptions",) and ".".join(field[3:5]) in (*SWARM_NAMES, "HostConfig.ExtraHosts")
