"""Finds what `up` would change now, so that `status --wait` does not pass a project that runs yesterday's settings.

The model
---------
It would be wrong to read the files as this command sees them, and to compare them with the cluster. `status` may run in
another shell, without the `-f`, `--profile` or variables of `up`, and the user may have changed a service by hand.
Neither is an edit.

So each `up` records a *reading*: which files it read, with which options, and a digest of each service that it applied.
A cluster can have several, as after `up` and `up -f tools.yaml`, and each service belongs to at most one. This module
repeats each reading, with the variables that `up` has saved, and asks three questions:

    Does the service's entry have another digest now?        `differences`
    Has the value of one of its secrets or configs changed?  `changed_values`
    Is its task *outdated*, although its entry is the same?  `outdated_processes` and `changed_mounts`

A task is outdated if it would now get other variables, or another mounted file. Each difference is reported with the
`up` that repeats its reading, because a plain one might read other files.
"""

from collections.abc import Collection, Mapping
from pathlib import Path

from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.apply.changed_mounts import find_changed_mounts, mounts_to_apply
from swarmtui.commands.local.apply.changed_values import find_changed_values
from swarmtui.commands.local.apply.differences import (
    Comparison,
    Unapplied,
    command_to_repeat,
    describe_unapplied,
    find_differences,
    find_outdated_without_file,
)
from swarmtui.commands.local.apply.outdated_processes import find_outdated_processes
from swarmtui.commands.local.apply.readings import current_files, live_variables, read_again
from swarmtui.commands.workspace.loading.shell import shell_of_cluster
from swarmtui.commands.workspace.selection.files import with_override
from swarmtui.commands.workspace.selection.project import select_files_of
from swarmtui.datadir.markers.given.file import read_readings
from swarmtui.datadir.markers.given.record import Reading
from swarmtui.datadir.markers.given.withheld import withheld_names
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Service
lazy from swarmtui.client.cluster import Cluster
lazy from swarmtui.commands.framework.machine_api import Machine


async def find_unapplied(context: Context, names: Collection[str]) -> str:
    """Say what `up` would change in these services, or in all that are not stopped. Return "" if nothing."""
    directory = context.cluster.directory
    readings = read_readings(directory)
    shell = _variables_of_up(context.place, context.machine, directory)
    tables = await fetch(context, "service", "task")
    judged = {service.name: service for service in tables.services if _is_judged(service, names)}
    outdated = _outdated_processes(context.cluster, judged, tables, shell)
    outdated |= _outdated_containers(context, judged, tables)
    comparison = Comparison(
        judged=judged,
        outdated=outdated,
        applied_names={*reading.services for reading in readings},
        counts_new_services=not names,
    )
    found = []
    for reading in readings:
        try:
            unapplied = await _repeat_reading(context, reading, comparison, shell)
        except UnreadableFiles as error:
            return f"the project's files are not applied: {error}"
        if unapplied is not None:
            found.append(unapplied)
    found += find_outdated_without_file(comparison)
    return describe_unapplied(found)


class UnreadableFiles(Exception):
    """The files of a reading are gone or invalid now."""


async def _repeat_reading(
    context: Context, reading: Reading, comparison: Comparison, shell: Mapping[str, str]
) -> Unapplied | None:
    """Return what the same `up` would change now, or None if nothing. Raises UnreadableFiles."""
    judged_names = comparison.judged.keys() & reading.services.keys()
    if not judged_names:
        return None
    try:
        paths = current_files(context, reading)
        file = read_again(context.cluster, reading, paths, shell)
    except CommandFailed as error:
        raise UnreadableFiles(error) from None
    changed_values = await find_changed_values(context, reading, file, judged_names)
    differences = find_differences(comparison, reading, file, changed_values)
    if not differences:
        return None
    paths_to_name = () if _plain_up_reads(context, paths) else paths
    base = context.cluster.directory.parent
    return Unapplied(differences, command_to_repeat(reading, paths_to_name, base, context.place.working_directory))


def _plain_up_reads(context: Context, files: tuple[Path, ...]) -> bool:
    """Whether an `up` without -f would read these files, and not be refused for differing from the cluster's."""
    selection = select_files_of(context.place, context.machine, context.cluster.directory)
    files_of_directory = selection.defaults
    files_of_cluster = selection.files
    if files != files_of_directory:
        return False
    # `up` takes in a compose.override.yaml that was created after the cluster.
    has_gained_override = len(files_of_cluster) == 1 and files == with_override(files_of_cluster[0])
    return files == files_of_cluster or has_gained_override


def _is_judged(service: Service, names: Collection[str]) -> bool:
    if names:
        return service.name in names or service.id in names
    return not service.stopped


def _variables_of_up(place: Place, machine: Machine, directory: Path) -> dict[str, str]:
    """Return the variables that `up` has saved. It saves none that holds a secret, so those come from this shell."""
    saved = shell_of_cluster(machine, directory)
    live = live_variables(place, directory)
    if not saved:  # the state directory and the host are both unreadable, so nothing better is known
        return live
    secrets = {name: live[name] for name in withheld_names(directory) if name in live}
    return secrets | dict(saved)


def _outdated_processes(
    cluster: Cluster, judged: Mapping[str, Service], tables: TableSnapshot, shell: Mapping[str, str]
) -> dict[str, str]:
    """A task that does not match its service is skipped, because it is about to be replaced."""
    services = {service.id: service for service in judged.values()}
    tasks = (task for task in tables.tasks if task.service_id in services)
    staying = [task for task in tasks if matches_spec(task, services[task.service_id])]
    return find_outdated_processes(cluster, services.values(), staying, shell)


def _outdated_containers(context: Context, judged: Mapping[str, Service], tables: TableSnapshot) -> dict[str, str]:
    """A likely edit does not count, because a program that rewrites its settings would fail every wait."""
    mounts = find_changed_mounts(context, judged.values(), tables)
    return {name: str(mount) for name, mount in mounts_to_apply(mounts, with_likely_edits=False).items()}
