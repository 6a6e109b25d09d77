"""How services refer to secrets and configs, and where their tasks find them.

A stored value never changes: a new value is a new record with the same name and the next `generation`. A spec refers to
a record by ID, so a new value outdates tasks like any other spec change, and a rollback restores the old value.
"""

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import attrs
from msgspec import Struct

from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.records import Config, Secret, Service
from swarmtui.objects.specs import ContainerSpec, FileReference, ServiceSpec

SECRET = Secret.TABLE
CONFIG = Config.TABLE
KINDS = (SECRET, CONFIG)
SECRETS_DIRECTORY = "/run/secrets"
SECRETS_VARIABLE = "SWARMTUI_SECRETS"

BYTES_MAX = {SECRET: 500 * 1024, CONFIG: 1000 * 1024}  # Docker's limits
NAME_LENGTH_MAX = 64  # Docker's limit
REFERENCES_MAX = 100  # per service
OWNER_MAX = 2**31 - 1  # the highest uid or gid
MODE_MAX = 0o777
PRIVATE_MODE = 0o600  # the default file mode

NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?")


def check_secret_or_config_name(name: str) -> str:
    """Validate the name of a secret or config. Raises ValueError."""
    if len(name) > NAME_LENGTH_MAX or not NAME.fullmatch(name):
        expected = f"1 to {NAME_LENGTH_MAX} letters, digits, dots, - and _, starting and ending with a letter or digit"
        raise ValueError(f"invalid name {name!r}: expected {expected}")
    return name


def parse_mode(value: Any) -> int:
    """Parse a file mode as Docker does: octal with a leading zero, or else decimal. Raises ValueError."""
    text = str(value)
    if re.fullmatch(r"0o?[0-7]{1,3}|[1-9][0-9]{0,2}", text):
        mode = int(text, 8 if text.startswith("0") else 10)
        if mode <= MODE_MAX:
            return mode
    raise ValueError(f"must be a file mode such as 0440, not {text!r}")


def references_of(spec: ContainerSpec) -> Iterator[tuple[str, FileReference]]:
    """Yield (kind, reference) for the spec's secrets and then its configs."""
    yield from ((SECRET, reference) for reference in spec.secrets)
    yield from ((CONFIG, reference) for reference in spec.configs)


def service_references(spec: ServiceSpec | None) -> Iterator[tuple[str, FileReference]]:
    return references_of(spec.task_template.container_spec) if spec is not None else iter(())


def with_references(spec: ServiceSpec, change: Callable[[str, FileReference], FileReference]) -> ServiceSpec:
    """Replace each reference with `change(kind, reference)`, and update the spec's default image label."""
    before = spec.task_template
    secrets = tuple(change(SECRET, reference) for reference in before.container_spec.secrets)
    configs = tuple(change(CONFIG, reference) for reference in before.container_spec.configs)
    container = attrs.evolve(before.container_spec, secrets=secrets, configs=configs)
    if container == before.container_spec:
        return spec
    return attrs.evolve(spec, task_template=with_image_label(attrs.evolve(before, container_spec=container), before))


def without_record_ids(spec: ServiceSpec) -> ServiceSpec:
    """Return the spec with references by name only, as in a project's file."""
    return with_references(spec, lambda _, reference: attrs.evolve(reference, id=""))


def without_values(spec: ContainerSpec) -> ContainerSpec:
    """Return the spec without record IDs, to compare specs regardless of the contents of their secrets and configs."""
    secrets = tuple(attrs.evolve(reference, id="") for reference in spec.secrets)
    configs = tuple(attrs.evolve(reference, id="") for reference in spec.configs)
    return attrs.evolve(spec, secrets=secrets, configs=configs)


def newest_by_name[V: Secret | Config](values: Iterable[V]) -> dict[tuple[str, str], V]:
    """Return the newest generation of each value, keyed by kind and lowercase name."""
    return {(value.TABLE, value.name.lower()): value for value in sorted(values, key=lambda value: value.generation)}


def ids_in_use(service: Service) -> set[str]:
    """Return the IDs of the service's secrets and configs. During an update, include the previous spec's too."""
    status = service.update_status
    updating = status is not None and (status.state.is_under_way or status.state.is_paused)
    specs = (service.spec, service.previous_spec if updating else None)
    return {reference.id for spec in specs for _, reference in service_references(spec)}


def target_path(kind: str, reference: FileReference) -> str:
    """Return the file's path in a container. Relative targets start at /run/secrets for secrets, and / for configs."""
    path = posixpath.join(SECRETS_DIRECTORY if kind == SECRET else "/", reference.target or reference.name)
    return posixpath.normpath("/" + path.lstrip("/"))


class TaskFile(Struct, frozen=True):
    """A secret or config as a task's file. `name` is its path relative to the task's secrets directory."""

    kind: str
    reference: FileReference
    target: str
    name: str


def task_files(spec: ContainerSpec) -> list[TaskFile]:
    """Lay out a task's secrets and configs in one directory.

    A file whose target is outside /run/secrets is stored under its own name, with its kind appended if that name is
    taken.
    """
    prefix = f"{SECRETS_DIRECTORY}/"
    targets = [(kind, reference, target_path(kind, reference)) for kind, reference in references_of(spec)]
    taken = {target.removeprefix(prefix).partition("/")[0] for _, _, target in targets if target.startswith(prefix)}
    files = []
    for kind, reference, target in targets:
        name = target.removeprefix(prefix)
        if name == target:  # the target is outside /run/secrets
            name = reference.key or reference.name
            while name in taken:
                name = f"{name}.{kind}"
            taken.add(name)
        files.append(TaskFile(kind, reference, target, name))
    return files


def reference_errors(spec: ContainerSpec) -> Iterator[str]:
    """Yield an error message for each problem with the spec's secrets and configs."""
    if len(spec.secrets) + len(spec.configs) > REFERENCES_MAX:
        yield f"a service can have at most {REFERENCES_MAX} secrets and configs"
        return
    subjects_by_target: dict[str, str] = {}
    for kind, reference in references_of(spec):
        subject = f"{kind} {reference.name}"
        target = target_path(kind, reference)
        name = reference.key or reference.name
        if not NAME.fullmatch(name):
            yield f"invalid {kind} name {name!r}"
        if "\0" in target or _contains_path(target, SECRETS_DIRECTORY):
            yield f"the target of {subject} must name a file, not {reference.target!r}"
        owners = (reference.uid or 0, reference.gid or 0)
        if not 0 <= (reference.mode or 0) <= MODE_MAX or not all(0 <= owner <= OWNER_MAX for owner in owners):
            yield f"{subject} must have a mode of at most 0{MODE_MAX:o}, and a uid and gid of at most {OWNER_MAX}"
        for path, other in subjects_by_target.items():
            if _contains_path(path, target) or _contains_path(target, path):
                yield f"{other} and {subject} have the same target, {min(path, target)}"
        subjects_by_target[target] = subject


def _contains_path(outer: str, path: str) -> bool:
    return f"{path}/".startswith(outer.rstrip("/") + "/")
