"""Keeps the fields of Docker's task spec for which ours has no place, such as the size of a tmpfs mount.

Without them, two releases that differ only in such a field would have equal records. Each is kept in `other_fields`
under its path in Docker's spec, as in `ContainerSpec.Mounts.0.TmpfsOptions.SizeBytes`. That includes any field that a
later engine adds. They are only compared, and never sent. A path may end in a user's label, so it must never be split.

Those of the placement, such as `Placement.Platforms`, belong to our `Placement`, because Docker keeps a task after a
change of placement if its node still fits.
"""

from collections.abc import Iterator, Mapping
from typing import Any

import attrs

from swarmtui.docker_swarm.specs import ENGINE_OPTIONS
from swarmtui.objects.engine_options import SWARM_NAMES
from swarmtui.objects.specs import TaskSpec

# What `specs.read_task_spec` reads, by the path of the object that has it. These paths omit the indexes of lists.
_READ_FIELDS = {
    "": ("ForceUpdate", "Runtime", "LogDriver"),
    "ContainerSpec.": (
        *("Image", "Command", "Args", "Env", "Dir", "User", "Labels", "Hosts"),
        *("StopSignal", "StopGracePeriod", "TTY", "OpenStdin"),
        *SWARM_NAMES.values(),
    ),
    "ContainerSpec.Healthcheck.": ("Test", "Interval", "Timeout", "Retries", "StartPeriod", "StartInterval"),
    "ContainerSpec.Mounts.": ("Type", "Source", "Target", "ReadOnly", "VolumeOptions.DriverConfig"),
    "ContainerSpec.Secrets.": ("SecretID", "SecretName", "File"),
    "ContainerSpec.Configs.": ("ConfigID", "ConfigName", "File"),
    "Networks.": ("Target", "Aliases"),
    "Placement.": ("Constraints", "Preferences", "MaxReplicas"),
    "Resources.Limits.": ("NanoCPUs", "MemoryBytes", "Pids"),
    "Resources.Reservations.": ("NanoCPUs", "MemoryBytes"),
    "RestartPolicy.": ("Condition", "Delay", "MaxAttempts", "Window"),
}
_READ_PATHS = {parent + name for parent, names in _READ_FIELDS.items() for name in names}


def with_other_fields(spec: TaskSpec, template: Mapping[str, Any]) -> TaskSpec:
    """Return the spec that was read from Docker's `template`, with the fields that were left out."""
    return _with_fields(spec, dict(_find_other_fields(template, ())))


def without_fields_in_options(spec: TaskSpec) -> TaskSpec:
    """Move the other fields out of the engine options, where the recordings of 0.18.0 have them."""
    options = spec.container_spec.engine_options
    misplaced = {path: value for path, value in options.items() if path not in ENGINE_OPTIONS}
    if not misplaced:
        return spec
    real_options = {path: value for path, value in options.items() if path in ENGINE_OPTIONS}
    container = attrs.evolve(spec.container_spec, engine_options=real_options)
    return _with_fields(attrs.evolve(spec, container_spec=container), misplaced)


def _with_fields(spec: TaskSpec, fields: Mapping[str, Any]) -> TaskSpec:
    of_placement = {path: value for path, value in fields.items() if path.startswith("Placement.")}
    others = {path: value for path, value in fields.items() if path not in of_placement}
    return attrs.evolve(spec, placement=attrs.evolve(spec.placement, other_fields=of_placement), other_fields=others)


def _find_other_fields(value: Any, path: tuple[str | int, ...]) -> Iterator[tuple[str, Any]]:
    if ".".join(part for part in path if isinstance(part, str)) in _READ_PATHS:
        return
    if isinstance(value, dict):
        for name, item in value.items():
            yield from _find_other_fields(item, (*path, name))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _find_other_fields(item, (*path, index))
    elif value is not None and value is not False:  # some clients send these for a field that others omit
        yield ".".join(map(str, path)), value
