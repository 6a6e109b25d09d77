"""How services refer to secrets and configs, and where their tasks find them.

A stored value never changes. A new value is a new record of the same name and the next `generation`, and a reference names one
record by its id. So a new value makes tasks out of date like any other change of a spec, and a rollback brings the old one back.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

import attrs

from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.records import Config, Secret, Service
from swarmtui.objects.specs import ContainerSpec, FileReference, ServiceSpec

V = TypeVar("V", bound=Secret | Config)

SECRET, CONFIG = KINDS = (Secret.TABLE, Config.TABLE)
SECRETS_DIRECTORY = "/run/secrets"
SECRETS_VARIABLE = "SWARMTUI_SECRETS"

BYTES_MAX = {SECRET: 500 * 1024, CONFIG: 1000 * 1024}  # Docker's
NAME_LENGTH_MAX = 64  # Docker's
REFERENCES_MAX = 100  # of one service
OWNER_MAX = 2**31 - 1
MODE_MAX = 0o777
PRIVATE_MODE = 0o600  # unless a reference names another

NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?")


def check_value_name(name: str) -> str:
    """Raises ValueError."""
    if len(name) > NAME_LENGTH_MAX or not NAME.fullmatch(name):
        raise ValueError(
            f"invalid name {name!r}: expected 1 to {NAME_LENGTH_MAX} letters, digits, dots, - and _, starting and ending with a letter or digit"
        )
    return name


def parse_mode(value: Any) -> int:
    """Octal with a leading zero, else decimal, as Docker reads it. Raises ValueError."""
    text = str(value)
    if re.fullmatch(r"0o?[0-7]{1,3}|[1-9][0-9]{0,2}", text):
        mode = int(text, 8 if text.startswith("0") else 10)
        if mode <= MODE_MAX:
            return mode
    raise ValueError(f"must be a file mode such as 0440, not {text!r}")


def references(spec: ContainerSpec) -> Iterator[tuple[str, FileReference]]:
    """Each with its kind, secrets first."""
    yield from ((SECRET, reference) for reference in spec.secrets)
    yield from ((CONFIG, reference) for reference in spec.configs)


def references_of(spec: ServiceSpec | None) -> Iterator[tuple[str, FileReference]]:
    return references(spec.task_template.container_spec) if spec is not None else iter(())


def with_references(spec: ServiceSpec, change: Callable[[str, FileReference], FileReference]) -> ServiceSpec:
    """The spec with what `change` makes of each reference, given its kind. A default image label follows."""
    before = spec.task_template
    container = attrs.evolve(
        before.container_spec,
        secrets=tuple(change(SECRET, reference) for reference in before.container_spec.secrets),
        configs=tuple(change(CONFIG, reference) for reference in before.container_spec.configs),
    )
    if container == before.container_spec:
        return spec
    return attrs.evolve(spec, task_template=with_image_label(attrs.evolve(before, container_spec=container), before))


def unbound(spec: ServiceSpec) -> ServiceSpec:
    """As a file says it: by names alone."""
    return with_references(spec, lambda _, reference: attrs.evolve(reference, id=""))


def without_values(spec: ContainerSpec) -> ContainerSpec:
    """The same for specs that differ only in the content of their files, which a restarted container can be given anew."""
    secrets, configs = (tuple(attrs.evolve(one, id="") for one in files) for files in (spec.secrets, spec.configs))
    return attrs.evolve(spec, secrets=secrets, configs=configs)


def newest(values: Iterable[V]) -> dict[tuple[str, str], V]:
    """The last generation of each, by kind and name in lower case."""
    return {(one.TABLE, one.name.lower()): one for one in sorted(values, key=lambda one: one.generation)}


def ids_in_use(service: Service) -> set[str]:
    """The records that its tasks are made with, and during an update those that it may fall back to."""
    status = service.update_status
    updating = status is not None and (status.state.is_under_way or status.state.is_paused)
    specs = (service.spec, service.previous_spec if updating else None)
    return {reference.id for spec in specs for _, reference in references_of(spec)}


def target_of(kind: str, reference: FileReference) -> str:
    """Its path in a container: a secret's is seen from /run/secrets, a config's from /."""
    path = posixpath.join(SECRETS_DIRECTORY if kind == SECRET else "/", reference.target or reference.name)
    return posixpath.normpath("/" + path.lstrip("/"))


@attrs.frozen
class TaskFile:
    """`name` is its path from the directory of the task's secrets."""

    kind: str
    reference: FileReference
    target: str
    name: str


def task_files(spec: ContainerSpec) -> list[TaskFile]:
    """All lie in one directory. One whose target is elsewhere has its own name there, and its kind behind it if that is taken."""
    inside = f"{SECRETS_DIRECTORY}/"
    targets = [(kind, reference, target_of(kind, reference)) for kind, reference in references(spec)]
    taken = {target.removeprefix(inside).partition("/")[0] for _, _, target in targets if target.startswith(inside)}
    files = []
    for kind, reference, target in targets:
        name = target.removeprefix(inside)
        if name == target:
            name = reference.key or reference.name
            while name in taken:
                name = f"{name}.{kind}"
            taken.add(name)
        files.append(TaskFile(kind, reference, target, name))
    return files


def reference_faults(spec: ContainerSpec) -> Iterator[str]:
    """Why no task could be given these files."""
    if len(spec.secrets) + len(spec.configs) > REFERENCES_MAX:
        yield f"a service can have at most {REFERENCES_MAX} secrets and configs"
        return
    seen: dict[str, str] = {}
    for kind, reference in references(spec):
        what, target = f"{kind} {reference.name}", target_of(kind, reference)
        if not NAME.fullmatch(name := reference.key or reference.name):
            yield f"invalid {kind} name {name!r}"
        if "\0" in target or _holds(target, SECRETS_DIRECTORY):
            yield f"the target of {what} must name a file, not {reference.target!r}"
        owners = (reference.uid or 0, reference.gid or 0)
        if not 0 <= (reference.mode or 0) <= MODE_MAX or not all(0 <= owner <= OWNER_MAX for owner in owners):
            yield f"{what} must have a mode of at most 0{MODE_MAX:o}, and a uid and gid of at most {OWNER_MAX}"
        for path, other in seen.items():
            if _holds(path, target) or _holds(target, path):
                yield f"{other} and {what} have the same target, {min(path, target)}"
        seen[target] = what


def _holds(outer: str, path: str) -> bool:
    return f"{path}/".startswith(outer.rstrip("/") + "/")
