"""Reads a project's secrets and configs, together called "values", and compares them with the stored ones.

New values are stored first, then the file's services are written with them, and finally other services that use them
are updated. A service whose spec and secret both changed therefore gets one rolling update, not two.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.datadir.markers.given.withheld import record_withheld_names
from swarmtui.datadir.markers.value_files import ValueFile, read_value_files, record_value_files
from swarmtui.objects.file_labels import FILE_LABEL, is_from, outside_file_of
from swarmtui.objects.jobs import has_finished
from swarmtui.objects.operations import Create, Update
from swarmtui.objects.project_paths import relative_if_inside
from swarmtui.objects.records import Config, Secret, Service, Task
from swarmtui.objects.secret_references import (
    BYTES_MAX,
    SECRET,
    TaskFile,
    newest_by_name,
    service_references,
    task_files,
)
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.stacks import stack_of
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.compose.secrets import ValueSource, secret_variables, sources_used_by
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.client.cluster import Cluster
lazy from swarmtui.client.secrets import staging_operation

if TYPE_CHECKING:
    from swarmtui.client.secrets import Values


def value_store(cluster: Cluster, kind: str) -> Values[Secret] | Values[Config]:
    return cluster.secrets if kind == SECRET else cluster.configs


@contextmanager
def read_value(source: ValueSource) -> Iterator[bytearray]:
    """Yield a source's value and zero it afterwards, because this process may live on as the console.

    Raises CommandFailed if the value cannot be read.
    """
    subject = f"{source.kind} {source.key}"
    if source.file:
        try:
            value = _read_into_erasable_buffer(Path(source.file), BYTES_MAX[source.kind] + 1)
        except OSError as error:
            raise CommandFailed(f"{subject}: cannot read {source.file}: {error.strerror or error}") from None
    elif source.content is None:
        raise CommandFailed(f"{subject}: the variable {source.variable} is not set")
    else:
        value = bytearray(source.content, "utf-8", "surrogateescape")
    try:
        yield value
    finally:
        value[:] = bytes(len(value))


def _read_into_erasable_buffer(path: Path, limit: int) -> bytearray:
    """Read up to `limit` bytes. For a regular file, leave no copy in memory that cannot be zeroed."""
    if not path.is_file():
        return bytearray(read_user_file(path))
    buffer = bytearray(limit)
    with path.open("rb", buffering=0) as file:
        length = 0
        while count := file.readinto(memoryview(buffer)[length:]):
            length += count
    value = buffer[:length]
    buffer[:] = bytes(limit)
    return value


async def roll_out_values(
    context: Context, applied: Sequence[ServiceSpec], changed: Sequence[ValueSource], rejected: Iterable[str] = ()
) -> None:
    """Give the changed values to the other services that use them, except to those that were `rejected`."""
    if not changed:
        return
    tables = await fetch(context, "service", "task", consistent=True)
    skipped = _services_to_leave(applied, tables.services, tables.tasks).union(rejected)
    for source in changed:
        for service in await value_store(context.cluster, source.kind).roll_out(source.name, skip=skipped):
            context.out.show(Line(f"updated {service.name}"))


def _services_to_leave(applied: Sequence[ServiceSpec], services: Iterable[Service], tasks: Sequence[Task]) -> set[str]:
    """Return the services that keep their values until a command selects them.

    These are the file's other services, and the finished ones of any file, which an update would run again.
    """
    stack = stack_of(applied[0].labels)
    outside_file = outside_file_of(applied)

    def keeps_values(service: Service) -> bool:
        if is_from(service, stack, outside_file):
            return True
        return FILE_LABEL in service.spec.labels and has_finished(service, tasks)

    return {service.name for service in services if keeps_values(service)} - {spec.name for spec in applied}


def remember_files(directory: Path, spec: ServiceSpec, sources: Iterable[ValueSource]) -> None:
    """Record the files that a service's values came from. Its references must already have the values' IDs."""
    project = directory.parent
    files = {
        (source.kind, source.name): ValueFile(relative_if_inside(source.file, project), source.labels)
        for source in sources
        if source.file
    }
    by_id = {reference.id: files.get((kind, reference.name)) for kind, reference in service_references(spec)}
    with suppress(OSError):  # `up` reports a directory that is not writable
        record_value_files(directory, spec.name, by_id)


def recorded_sources(directory: Path, service: Service) -> dict[tuple[str, str], ValueSource]:
    """Return the file of each of the service's values, by kind and name.

    A value that was set by hand has no file, so it gets the file of the value that `up` last gave the service.
    """
    files = read_value_files(directory, service.name)
    applied_ids = {(kind, reference.name): reference.id for kind, reference in service_references(service.file_spec)}
    sources = {}
    for kind, reference in service_references(service.spec):
        name = reference.name
        file = files.get(reference.id) or files.get(applied_ids.get((kind, name), ""))
        if file:
            path = str(directory.parent / file.path)
            sources[kind, name] = ValueSource(kind, reference.key or name, name, file=path, labels=file.labels)
    return sources


def plan_value(cluster: Cluster, source: ValueSource, tables: TableSnapshot) -> Create | Update | None:
    """Return the write that stores the source's value, or None if that is stored. Raises CommandFailed and Refused."""
    with read_value(source) as value:
        labels = _labels_to_store(cluster, source, value, tables)
        newest = newest_by_name(tables.values).get((source.kind, source.name.lower()))
        values = value_store(cluster, source.kind)
        return staging_operation(values, newest, source.name, value, labels)


async def stage_source(context: Context, source: ValueSource) -> Secret | Config | None:
    """Store the source's value, and return it if it is new. Raises CommandFailed."""
    tables = await fetch(context, source.kind, "service", consistent=True)
    with read_value(source) as value:
        labels = _labels_to_store(context.cluster, source, value, tables)
        return await value_store(context.cluster, source.kind).stage(source.name, value, labels=labels)


def _labels_to_store(
    cluster: Cluster, source: ValueSource, value: bytearray, tables: TableSnapshot
) -> Mapping[str, str]:
    """Return the labels to store with the value: the source's, or those of the stored value's owner if that differs.

    Raises CommandFailed if the other owner reads another file and has another value.
    """
    stored = newest_by_name(tables.values).get((source.kind, source.name.lower()))
    if stored is None or _may_change(stack_of(source.labels), stored, tables.services):
        return source.labels
    owners = [service for service in tables.services if stack_of(service.spec.labels) == stack_of(stored.labels)]
    if not any(_reads_same_file(cluster.directory, service, source) for service in owners):
        require_same_value(cluster, stored, value)
    return stored.labels


def _reads_same_file(directory: Path, service: Service, source: ValueSource) -> bool:
    """Whether the service's value of the same kind and name came from the same file as `source`."""
    recorded = recorded_sources(directory, service).get((source.kind, source.name))
    return (
        recorded is not None
        and os.path.isfile(source.file)
        and Path(recorded.file).resolve() == Path(source.file).resolve()
    )


def _may_change(stack: str, stored: Secret | Config, services: Iterable[Service]) -> bool:
    """Whether a file of `stack` may change the stored value. An empty `stack` means a file outside any stack.

    A stack's values have its label. Other values have no label that names an owner, so a file may change one if no
    service uses it, or if one of the services that do came from a file outside any stack.
    """
    if stack or stack_of(stored.labels):
        return stack_of(stored.labels) == stack
    key = (stored.TABLE, stored.name.lower())
    users = []
    for service in services:
        used_keys = {(kind, reference.name.lower()) for kind, reference in service_references(service.spec)}
        if key in used_keys:
            users.append(service.spec)
    return not users or any(FILE_LABEL in spec.labels and not stack_of(spec.labels) for spec in users)


def require_same_value(cluster: Cluster, stored: Secret | Config, value: bytes | bytearray) -> None:
    """Raise CommandFailed unless a secret or config of another owner has this value. It may be used, not changed."""
    kind = stored.TABLE
    stack = stack_of(stored.labels)
    if staging_operation(value_store(cluster, kind), stored, stored.name, value, stored.labels):
        owner = f"stack {stack}" if stack else "no stack"
        raise CommandFailed(
            f"{kind} {stored.name} belongs to {owner} and has another value; "
            f"use another name, or change it for all its services with: swarmtui {kind} update {stored.name} FILE"
        )


def non_external_sources(services: Iterable[ServiceSpec], sources: Sequence[ValueSource]) -> list[ValueSource]:
    """Return the sources that the services use, except the external ones."""
    return [source for source in sources_used_by(services, sources) if not source.external]


def read_task_files(out: Output, service: ServiceSpec, sources: Sequence[ValueSource]) -> list[tuple[TaskFile, bytes]]:
    """Read the secrets and configs for `run` from their local sources, as the cluster sends them only to tasks."""
    local_sources = {(source.kind, source.name): source for source in sources if not source.external}
    files = []
    for file in task_files(service.task_template.container_spec):
        if source := local_sources.get((file.kind, file.reference.name)):
            with read_value(source) as value:
                files.append((file, bytes(value)))
        else:
            problem = f"{file.kind} {file.reference.name} is omitted because only tasks can read it"
            out.show(Note(f"{problem}; run a command in a task with: swarmtui exec {service.name}"))
    return files


def withhold_secret_variables(directory: Path, sources: Sequence[ValueSource], file: Path, stack: str = "") -> None:
    """Keep the variables that hold the secrets of `file` from being inherited by the cluster's processes."""
    try:
        record_withheld_names(directory, secret_variables(sources), file, stack)
    except OSError as error:
        raise CommandFailed(f"cannot write to {directory}: {error.strerror or error}") from None


@contextmanager
def collect_rejection(messages: list[str], prefix: str = "") -> Iterator[None]:
    """Catch a rejection and append its message to `messages`."""
    try:
        yield
    except ExpectedError as error:
        if not error.is_refusal:
            raise
        messages.append(f"{prefix}{error}")
