"""Finds cluster data that `up` could not recreate from the project's files, so that `down --volumes` can ask first."""

import os
from collections.abc import Sequence
from pathlib import Path

import attrs
import trio

from swarmtui.client.elections import read_consistent
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.project import load_project
from swarmtui.objects.comparing.spec_merging import differing_keys
from swarmtui.objects.records import Config, KeyValue, Secret, Service
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.secrets import ValueSource
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.commands.framework.machine_api import Machine

READ_LIMIT_S = 5.0
NAMES_MAX = 5  # names shown for each kind of record
TABLES = (KeyValue.TABLE, Secret.TABLE, Config.TABLE, Service.TABLE)


async def describe_unsaved_data(context: Context, directory: Path) -> str:
    """Describe the data that would be lost, or return "" if the project's files can recreate all of it."""
    records = await read_records(context.machine, directory)
    if records is None:
        return "cannot read the cluster's state; any keys, secrets and services in it will be deleted"
    parts = describe_unsaved_records(records, _project_file(context, directory))
    return f"data to be deleted that is not in the project's files: {'; '.join(parts)}" if parts else ""


def describe_unsaved_records(records: Sequence[object], file: ClusterFile | None) -> list[str]:
    """Return a phrase like `2 keys (a, b)` for each kind of unsaved record. Leased keys are skipped, as they expire."""
    saved_services = {*file.services, *file.inactive_services} if file else set()
    sources = file.sources if file else ()
    saved_values = {(source.kind, source.name) for source in sources if _is_readable(source)}
    unsaved: dict[str, set[str]] = {"key": set(), Secret.TABLE: set(), Config.TABLE: set(), Service.TABLE: set()}
    for record in records:
        match record:
            case KeyValue(lease=""):
                unsaved["key"].add(record.key)
            # A replaced value (generation above 1) counts as unsaved, because it may come from `secret update`.
            case Secret() | Config() if (record.TABLE, record.name) not in saved_values or record.generation > 1:
                unsaved[record.TABLE].add(record.name)
            case Service() if record.name not in saved_services or _is_changed_by_hand(record):
                unsaved[record.TABLE].add(record.name)
    return [f"{counted(len(names), kind)} ({_abbreviate_names(names)})" for kind, names in unsaved.items() if names]


def _abbreviate_names(names: set[str]) -> str:
    return ", ".join(sorted(names)[:NAMES_MAX]) + (", ..." if len(names) > NAMES_MAX else "")


def _is_changed_by_hand(service: Service) -> bool:
    """Whether the spec differs from the file, ignoring the replica count and the labels."""
    file = service.file_spec
    return file is None or bool(differing_keys(file, attrs.evolve(service.spec, labels=file.labels, mode=file.mode)))


def _is_readable(source: ValueSource) -> bool:
    return os.path.isfile(source.file) if source.file else source.content is not None


def _project_file(context: Context, directory: Path) -> ClusterFile | None:
    """Return the cluster's project as a plain `up` would read it, or None if it has none or that is invalid."""
    try:
        place = Place(str(directory), context.place.working_directory, context.place.environment)
        project = load_project(place, context.machine, UpOptions())
    except ExpectedError:
        return None
    return project.file


async def read_records(machine: Machine, directory: Path) -> Sequence[object] | None:
    """Fetch the records from the cluster, or from disk if it is stopped or a copy. Return None on failure."""
    with trio.move_on_after(READ_LIMIT_S):
        try:
            if machine.find_copy_source(directory) is not None or not machine.is_running(directory):
                tables = machine.read_backup(directory).state.tables
                return [*tables.get(name, {}).values() for name in TABLES]
            async with machine.connect(directory) as cluster:
                answers = [await read_consistent(cluster.records, name) for name in TABLES]
            if not any(answer.refused for answer in answers):
                return [*answer.records for answer in answers]
        except ExpectedError:
            pass
    return None
