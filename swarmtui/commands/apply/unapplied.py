"""Finds what has changed since `up`, for `status --wait`. This gathers the facts, and `differences` judges them."""

import os
from collections.abc import Collection, Mapping
from pathlib import Path

from swarmtui.commands.apply.changed_mounts import find_changed_mounts, mounts_to_apply
from swarmtui.commands.apply.differences import (
    Comparison,
    Unapplied,
    command_to_repeat,
    describe_unapplied,
    find_differences,
    find_outdated_without_file,
)
from swarmtui.commands.apply.facts import read_snapshot
from swarmtui.commands.apply.outdated_processes import find_outdated_processes
from swarmtui.commands.apply.readings import STAND_IN, current_files, read_again
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.loading.shell import shell_of_cluster
from swarmtui.commands.query.views import TableSnapshot, fetch
from swarmtui.commands.resources.secrets import non_external_sources, plan_value
from swarmtui.commands.selection.files import with_override
from swarmtui.commands.selection.project import select_files_of
from swarmtui.datadir.host_info import host_environment
from swarmtui.datadir.markers.given.file import read_readings
from swarmtui.datadir.markers.given.record import Reading
from swarmtui.datadir.markers.given.withheld import withheld_names
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Service
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.secrets import ValueSource


async def find_unapplied(context: Context, names: Collection[str]) -> str:
    """Say what `up` would change in these services, or in all that are not stopped. Return "" if nothing."""
    directory = context.cluster.directory
    tables = await fetch(context, "service", "task")
    judged = {service.name: service for service in tables.services if _is_judged(service, names)}
    shell = _shell_with_secrets(context, directory)
    readings = read_readings(directory)
    comparison = Comparison(
        judged=judged,
        outdated=_outdated_processes(context, judged, tables, shell) | _outdated_containers(context, judged, tables),
        applied_names={*reading.services for reading in readings},
        counts_new_services=not names,
    )
    found = []
    for reading in readings:
        judged_names = judged.keys() & reading.services.keys()
        if not judged_names:
            continue
        try:
            files = current_files(context, reading)
            file = read_again(context, reading, files, shell)
        except CommandFailed as error:
            return f"the project's files are not applied: {error}"
        changed_values = await _changed_values(context, reading, file, judged_names)
        if differences := find_differences(comparison, reading, file, changed_values):
            files_to_name = () if _plain_up_reads(context, files) else files
            command = command_to_repeat(reading, files_to_name, directory.parent, context.place.working_directory)
            found.append(Unapplied(differences, command))
    return describe_unapplied([*found, *find_outdated_without_file(comparison)])


def _plain_up_reads(context: Context, files: tuple[Path, ...]) -> bool:
    """Whether these are the default files, and also the cluster's own. Otherwise an `up` without -f is refused."""
    selection = select_files_of(context, context.cluster.directory)
    if files != selection.defaults:
        return False
    kept = selection.files
    if files == kept:
        return True
    return len(kept) == 1 and files == with_override(kept[0])


def _is_judged(service: Service, names: Collection[str]) -> bool:
    if names:
        return service.name in names or service.id in names
    return not service.stopped


def _shell_with_secrets(context: Context, directory: Path) -> dict[str, str]:
    """Return the cluster's shell. The files may also use the variables of secrets, which are not saved with it."""
    saved = shell_of_cluster(context, directory)
    others = _present_variables(context, directory)
    if not saved:
        return others
    return {name: others[name] for name in withheld_names(directory) if name in others} | dict(saved)


def _present_variables(context: Context, directory: Path) -> dict[str, str]:
    """Return the variables of this command's shell, and else those with which the host was started."""
    return {**host_environment(directory), **context.place.environment}


async def _changed_values(context: Context, reading: Reading, file: ClusterFile, names: Collection[str]) -> list[str]:
    """Name the secrets and configs whose value has changed in the files."""
    specs = (spec for spec in file.services.values() if spec.name in names)
    sources = [source for source in non_external_sources(specs, file.sources) if _is_in_files(context, source)]
    sources = [source for source in sources if not _depends_on_stand_in(source, reading)]
    if not sources:
        return []
    tables = await read_snapshot(context, file)
    return [f"{source.kind} {source.name}" for source in sources if plan_value(context, source, tables)]


def _depends_on_stand_in(source: ValueSource, reading: Reading) -> bool:
    """Whether the value has the text that replaces a secret's variable, so that it cannot be compared."""
    if not reading.secret_variables or source.file or source.content is None:
        return False
    return STAND_IN in source.content


def _is_in_files(context: Context, source: ValueSource) -> bool:
    """Whether the value comes from a regular file or from `.env`. That of a shell's variable is not saved."""
    if source.file:
        return os.path.isfile(source.file)
    return source.content is not None and source.variable not in _present_variables(context, context.cluster.directory)


def _outdated_processes(
    context: Context, judged: Mapping[str, Service], tables: TableSnapshot, shell: Mapping[str, str]
) -> dict[str, str]:
    """A task that does not match its service is skipped, because it is about to be replaced."""
    services = {service.id: service for service in judged.values()}
    tasks = (task for task in tables.tasks if task.service_id in services)
    staying = [task for task in tasks if matches_spec(task, services[task.service_id])]
    return find_outdated_processes(context, services.values(), staying, shell)


def _outdated_containers(context: Context, judged: Mapping[str, Service], tables: TableSnapshot) -> dict[str, str]:
    """A likely edit does not count, because a program that rewrites its settings would fail every wait."""
    mounts = find_changed_mounts(context, judged.values(), tables)
    return {name: str(mount) for name, mount in mounts_to_apply(mounts, with_likely_edits=False).items()}
