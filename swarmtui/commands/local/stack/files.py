"""Reads the files of `stack deploy` for a local cluster."""

import os
from pathlib import Path

import attrs

from swarmtui.commands.cluster.services.port_ranges import refuse_port_conflicts
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.images.build import with_built_images
from swarmtui.commands.local.images.early_pulls import pull_before_nodes
from swarmtui.commands.local.ports.moved.apply import with_moved_ports
from swarmtui.commands.local.ports.moved.choose import movable_ports
from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.workspace.loading.inherited import inherited_variables
from swarmtui.commands.workspace.loading.temporary_rules import refuse_project_files, refuse_shared_names
from swarmtui.commands.workspace.selection.project import select
from swarmtui.commands.workspace.selection.resolved import ResolvedProject, resolve_project
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.commands.workspace.selection.stack_files import select_files
from swarmtui.commands.workspace.selection.surroundings import Surroundings
from swarmtui.datadir.markers.given.file import read_kept_files
from swarmtui.datadir.markers.moved_ports import has_port_table, read_port_table
from swarmtui.objects.file_labels import DEPLOYED_LABEL
from swarmtui.objects.project_paths import rebase_paths
from swarmtui.objects.stacks import STACK_LABEL, as_stack_member, prefix_of
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.secrets import with_stack_prefix
from swarmtui.project.naming import cluster_name_for


async def read_stack_file(context: Context, arguments: Arguments, stack: str) -> tuple[ClusterFile, Path]:
    """Read the files of `stack deploy`, build their missing images, and return the project and its first file's path.

    `stack` is "" if the command names no stack. The services then keep their names, as with `up`.
    """
    cluster = context.cluster
    if not stack:
        refuse_project_files(cluster.manifest)
    cluster_project = None if stack else _select_own_files(context, arguments)
    resolved = cluster_project or select_files(context.place, context.machine, arguments)
    paths = resolved.paths
    directory = paths[0].parent
    name = cluster_name_for(directory.resolve().name)
    project = (cluster.directory / cluster.manifest.base_directory).resolve()
    existing = cluster.manifest if directory == project and not stack else None
    file = read_project_files(resolved, Choice(is_stack=bool(stack)), name, existing=existing)
    if not file.services:
        raise CommandFailed(f"{paths[0].name}: no services defined")
    refuse_port_conflicts(file.services)
    refuse_shared_names(cluster.manifest, file.services.values())
    if not stack:
        file = _with_cluster_ports(context, file, project)
    for note in file.notes:
        context.out.show(Note(note))
    file = await with_built_images(context, file, directory, rebuild=False)
    await pull_before_nodes(context, file, cluster.directory, quiet=True)
    if directory != project:
        rebased_services = {name: rebase_paths(spec, directory, project) for name, spec in file.services.items()}
        file = attrs.evolve(file, services=rebased_services)
    kept_names = read_kept_files(cluster.directory, cluster.manifest).names
    if stack:
        file = _with_stack_names(file, stack)
    elif kept_names and project / kept_names[0] not in paths:
        file = _with_deployed_label(file, paths[0], project)
    return file, paths[0]


def _with_cluster_ports(context: Context, file: ClusterFile, project: Path) -> ClusterFile:
    """Apply the table of `up --free-ports`, if the cluster has one. Only `up` and `run` choose new numbers."""
    cluster = context.cluster
    if not has_port_table(cluster.directory):
        return file
    table = read_port_table(cluster.directory, cluster.manifest.id)
    unmoved = [
        name
        for name, spec in file.services.items()
        if any(port.key not in table.numbers for port in movable_ports(spec))
    ]
    notes = (f"{name} has a new port, which keeps its number, because only `up` moves ports" for name in unmoved)
    moved = with_moved_ports(file, table, inherited_variables(file, project, context.place.environment))
    return attrs.evolve(moved, notes=(*file.notes, *notes))


def _with_deployed_label(file: ClusterFile, path: Path, project: Path) -> ClusterFile:
    """Label services from outside the project's files, so that `up` does not treat them as deleted from the project."""
    label = os.fsencode(os.path.relpath(path, project)).decode(errors="replace")
    services = {
        name: attrs.evolve(spec, labels={**spec.labels, DEPLOYED_LABEL: label}) for name, spec in file.services.items()
    }
    return attrs.evolve(file, services=services)


def _with_stack_names(file: ClusterFile, stack: str) -> ClusterFile:
    prefix = prefix_of(stack)
    services, sources = with_stack_prefix(file.services, file.sources, prefix, {STACK_LABEL: stack})
    try:
        services = {prefix + name: as_stack_member(spec, stack) for name, spec in services.items()}
    except ValueError as error:
        raise CommandFailed(f"{error}; choose a shorter name for the stack") from None
    return attrs.evolve(
        file,
        services=services,
        sources=sources,
        inactive_services=tuple(prefix + name for name in file.inactive_services),
    )


def _select_own_files(context: Context, arguments: Arguments) -> ResolvedProject | None:
    """Return what `up` would read for this cluster, or None if -c or the working directory means other files."""
    options = context.place.project
    directory = context.cluster.directory
    if arguments.get_texts("compose_file"):
        return None
    if not options.paths and not Surroundings(context.place, context.machine, options.env_files).is_in_project_of(
        directory
    ):
        return None
    selection = select(context.place, context.machine, Scope.PROJECT)
    if not selection.files:
        return None
    return resolve_project(context.place, context.machine, selection, arguments.get_texts("profile"))
