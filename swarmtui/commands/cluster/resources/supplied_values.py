"""Tells the secrets and configs that a project's file supplies from those that were made by hand.

Each `up` stores the former again. So they cannot be changed by hand, and a backup need not hold them.
"""

import os
from collections.abc import Iterable
from contextlib import suppress

import attrs
from msgspec.structs import replace

from swarmtui.commands.cluster.resources.secrets import non_external_sources, read_value, recorded_sources
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.project import read_cluster_project
from swarmtui.commands.workspace.selection.project import select_files_of
from swarmtui.objects.records import Service
from swarmtui.objects.stacks import stack_of
from swarmtui.project.compose.secrets import ValueSource
from swarmtui.project.normalize.services import ALL_PROFILES


def find_supplied_values(context: Context, services: Iterable[Service]) -> dict[tuple[str, str], ValueSource]:
    """Return the source of each such value, by its kind and lower-case name. `services` are the cluster's.

    For a named stack, and for files that cannot be read now, only the sources that are files are known.
    """
    directory = context.cluster.directory
    from_files = _read_sources(context)
    recorded = (service for service in services if from_files is None or stack_of(service.spec.labels))
    sources = [*recorded_sources(directory, service).values() for service in recorded]
    return {(source.kind, source.name.lower()): source for source in (*sources, *(from_files or ()))}


def _read_sources(context: Context) -> list[ValueSource] | None:
    project = replace(context.place.project, profiles=(ALL_PROFILES,))
    context = attrs.evolve(context, place=attrs.evolve(context.place, project=project))
    with suppress(CommandFailed):
        selection = select_files_of(context.place, context.machine, context.cluster.directory)
        if selection.files:
            file = read_cluster_project(
                context.place, context.machine, selection, context.cluster.manifest, with_manual_jobs=True
            )
            return non_external_sources(file.services.values(), file.sources)
    return None


def refuse_other_value(place: Place, source: ValueSource, value: bytes | bytearray) -> None:
    """Raise CommandFailed unless the source has this value too."""
    with suppress(CommandFailed), read_value(source) as supplied:
        if supplied == value:
            return
    if source.file:
        origin = os.path.relpath(source.file, place.working_directory)
    else:
        origin = f"the variable {source.variable}" if source.variable else "its `content` in the project's file"
    command = f"stack deploy {stack}" if (stack := stack_of(source.labels)) else "up"
    problem = f"{source.kind} {source.name} comes from {origin}, so the next {command} would put the old value back"
    raise CommandFailed(f"{problem}; change it there, and run: swarmtui {command}")
