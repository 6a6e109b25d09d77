"""`stack deploy` and `stack config`: deploy a file to this cluster, or convert it for Docker Swarm."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Any

import attrs

from swarmtui.commands.apply.carry_out import apply_project
from swarmtui.commands.apply.inputs import Request, Verb
from swarmtui.commands.deploy.apply_secrets import withhold_secret_variables
from swarmtui.commands.deploy.cluster_files import Choice, ProjectTexts, read_project_files, read_project_texts
from swarmtui.commands.deploy.data_rules import find_changed_volume_names, record_data_rules
from swarmtui.commands.deploy.network_check import find_network_problem, with_cluster_networks
from swarmtui.commands.deploy.port_choice import refuse_port_conflicts
from swarmtui.commands.deploy.temporary_rules import refuse_project_files, refuse_shared_names
from swarmtui.commands.deploy.volume_check import find_declared_volume_problems
from swarmtui.commands.framework.command import Arguments, Context, ProjectOptions
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.output import Document, Note
from swarmtui.commands.images.build import with_built_images
from swarmtui.commands.query.views import fetch
from swarmtui.commands.selection.files import COMPOSE_FILE, NO_PROJECT, OVERRIDE_FILES
from swarmtui.commands.selection.links import entered_path, entered_project
from swarmtui.commands.selection.project import select
from swarmtui.commands.selection.resolved import ResolvedProject, resolve_project
from swarmtui.commands.selection.scopes import Scope
from swarmtui.commands.selection.surroundings import Surroundings
from swarmtui.commands.waiting.services import wait_for_services
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.markers.kept_files import read_kept_files
from swarmtui.health.troubles import find_rollback_since
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.file_labels import DEPLOYED_LABEL
from swarmtui.objects.project_paths import rebase_paths
from swarmtui.objects.stacks import STACK_LABEL, as_stack_member, prefix_of
from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile
from swarmtui.project.compose.secrets import with_stack_prefix
from swarmtui.project.export.conversions import Conversion, Reason
from swarmtui.project.export.stack_file import SwarmFile, as_yaml, build_swarm_file
from swarmtui.project.export.translation import Shell
from swarmtui.project.naming import Naming, choose_project_name, cluster_name_for
from swarmtui.project.stated_name import NAME_VARIABLE, compose_name, read_stated_name


async def deploy(context: Context, arguments: Arguments) -> None:
    """Deploy the file. As in Docker, --prune runs first, which frees ports for the new services."""
    stack, began = arguments.get_text("stack"), context.wall()
    file, path = await _read_stack_file(context, arguments, stack)
    file = attrs.evolve(file, services=await with_cluster_networks(context, file.services, stack))
    specs, cluster = file.services.values(), context.cluster
    network = await find_network_problem(context, specs, cluster.manifest, stack)
    missing, warnings = await find_declared_volume_problems(context, specs, cluster.directory.parent, cluster.manifest)
    missing += find_changed_volume_names(cluster.directory, file, stack)
    if network or missing:
        raise CommandFailed("\n".join(filter(None, (network, *missing))))
    for warning in warnings:
        context.out.show(Note(warning))

    async def record_project() -> None:
        record_data_rules(cluster.directory, file, stack)
        withhold_secret_variables(cluster.directory, file.sources, path, stack)

    request = Request(verb=Verb.DEPLOY, file=file, stack=stack, remove_orphans=arguments.get_flag("prune"))
    if await apply_project(context, request, record_project=record_project):
        raise SomeFailed(1)
    if not arguments.get_flag("detach"):
        await _wait_for_deploy(context, file, began, quiet=arguments.get_flag("quiet"))


async def _wait_for_deploy(context: Context, file: ClusterFile, started_at: float, *, quiet: bool) -> None:
    services = {service.name: service for service in (await fetch(context, "service")).services}
    groups = topological_groups(file.services, dependency_graph(file.services.values()))
    names = [name for group in groups for name in group]
    awaited = {one.id: one for name in names if (one := services.get(name)) and not one.schedule}
    await wait_for_services(context, list(awaited.values()), quiet=quiet, until_updated=True)
    for service in (await fetch(context, "service")).services:  # check for a rollback during the wait
        if service.id in awaited and (trouble := find_rollback_since(service, started_at)):
            raise CommandFailed(str(trouble))


async def _read_stack_file(context: Context, arguments: Arguments, stack: str) -> tuple[ClusterFile, Path]:
    """Return the project and the path of its first file."""
    cluster = context.cluster
    if not stack:
        refuse_project_files(cluster.manifest)
    own = None if stack else _select_own_files(context, arguments)
    resolved = own or _select_files(context, arguments)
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
    for note in file.notes:
        context.out.show(Note(note))
    file = await with_built_images(context, file, directory, rebuild=False)
    if directory != project:
        moved = {name: rebase_paths(spec, directory, project) for name, spec in file.services.items()}
        file = attrs.evolve(file, services=moved)
    kept = read_kept_files(cluster.directory, cluster.manifest).names
    if stack:
        file = _with_stack_names(file, stack)
    elif kept and project / kept[0] not in paths:
        file = _with_deployed_label(file, paths[0], project)
    return file, paths[0]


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
    return attrs.evolve(file, services=services, sources=sources, others=tuple(prefix + name for name in file.others))


@attrs.frozen
class Translated:
    """A project converted for Docker Swarm, with its source files in order and its variables.

    `name` is the project's, and may be invalid. Releases up to 0.7.0 took it from the file or the real directory, which
    gives `former_names`, and did not set COMPOSE_PROJECT_NAME, which gives the table `former_volumes`.
    """

    file: SwarmFile
    paths: tuple[Path, ...]
    variables: Mapping[str, str] = attrs.field(repr=False)
    name: str
    former_names: frozenset[str]
    former_volumes: Mapping[str, Any] = attrs.field(repr=False)


def show_docker_stack_file(context: Context, arguments: Arguments) -> None:
    converted = translate_project(context, arguments).file
    context.out.show(Document(converted.tables, text=as_yaml(converted.tables).rstrip("\n"), escapable=True))
    for note in converted.notes:
        context.out.show(Note(note))


def translate_project(context: Context, arguments: Arguments, *, to_deploy: bool = False) -> Translated:
    resolved = _select_files(context, arguments)
    paths = resolved.paths
    directory = paths[0].parent
    texts = read_project_texts(resolved)
    typed = _directory_as_typed(context, arguments)
    is_same = Path(os.path.realpath(typed)) == directory
    variables, entered = texts.surroundings.environment, entered_project(context, directory).name
    stated = read_stated_name(texts.files, variables, context.place.project.name)
    naming = _choose_naming(texts, context.place.project.name, entered)
    # Each stack of a project needs its own value, or they would share the volumes that are named after the project.
    stack = arguments.if_declared("stack")
    provided = {NAME_VARIABLE: compose_name(stack)} if stack and naming.variables else naming.variables
    build = partial(
        build_swarm_file,
        texts.files,
        name=cluster_name_for(entered),
        directory=str(directory),
        profiles=texts.profiles,
        to_deploy=to_deploy,
        shell=Shell(context.place.environment, typed if is_same else str(directory)),
        naming=naming,
    )
    try:
        converted = build(attrs.evolve(texts.surroundings, environment={**provided, **variables}))
    except InvalidClusterFile as error:
        raise texts.to_command_error(error) from None
    if not is_same and any(
        os.path.islink(context.place.start / name) for name in arguments.get_texts("compose_file")[:1]
    ):
        moved = Conversion("", "directory", Reason.LINKED_FILE, typed, str(directory))
        converted = attrs.evolve(converted, conversions=(moved, *converted.conversions))
    asked = [*(arguments.get_texts("compose_file") or context.place.project.files), variables.get(COMPOSE_FILE, "")]
    notes = (*_implicit_override_notes(paths, asked), *texts.notes, *converted.notes)
    values = (Path(source.file) for source in converted.sources if source.file)
    read_paths = tuple(dict.fromkeys([*paths, *texts.read, *values]))
    return Translated(
        attrs.evolve(converted, notes=notes),
        read_paths,
        variables,
        name=stated.name if stated else converted.project,
        former_names=frozenset({converted.project, cluster_name_for(directory.resolve().name)}),
        former_volumes=_volumes_without_project_name(converted, partial(build, texts.surroundings)),
    )


def _choose_naming(texts: ProjectTexts, requested: str, directory: str) -> Naming:
    try:
        return choose_project_name(texts.files, texts.surroundings.environment, requested, directory, None)
    except ValueError:  # an invalid name is reported only if it would name the stack
        return Naming()


def _volumes_without_project_name(file: SwarmFile, build_without: Callable[[], SwarmFile]) -> Mapping[str, Any]:
    if any(one.reason is Reason.VARIABLES and one.key.startswith("volumes.") for one in file.conversions):
        with suppress(InvalidClusterFile):  # then the file was never deployed without the variable
            return dict(build_without().tables.get("volumes", {}))
    return {}


def _directory_as_typed(context: Context, arguments: Arguments) -> str:
    """Return the directory of the first file as it was typed, because Docker keeps symbolic links in bind mounts."""
    start, linked = context.place.start, context.place.environment.get("PWD", "")
    is_current = os.path.isabs(linked) and os.path.realpath(linked) == os.path.realpath(start)
    first = next(iter(arguments.get_texts("compose_file")), "")
    return os.path.normpath(os.path.join(linked if is_current else start, os.path.dirname(first)))


def _implicit_override_notes(paths: Sequence[Path], requested_files: Sequence[str]) -> Iterator[str]:
    """Warn about override files that were merged implicitly.

    They usually hold development settings, and `docker stack deploy` reads one only when it is named.
    """
    for base, path in pairwise(paths):
        if path.name in OVERRIDE_FILES and not any(path.name in name for name in requested_files):
            yield f"{path.name} is merged although it was not asked for; to leave it out, use: -c {base.name}"


def _select_own_files(context: Context, arguments: Arguments) -> ResolvedProject | None:
    """Return what `up` would read for this cluster, or None if -c or the working directory means other files."""
    options, directory = context.place.project, context.cluster.directory
    if arguments.get_texts("compose_file"):
        return None
    if not options.paths and not Surroundings(context, options.env_files).is_in_project_of(directory):
        return None
    selection = select(context, Scope.PROJECT)
    if not selection.files:
        return None
    return resolve_project(context, selection, arguments.get_texts("profile"))


def _select_files(context: Context, arguments: Arguments) -> ResolvedProject:
    """Return the files given with -c, or else with -f, or else the default files of the nearest project."""
    options = context.place.project
    names = arguments.get_texts("compose_file") or options.paths
    if names and not any(names):
        raise CommandFailed("-c requires a file name")
    files = tuple(_link_target(name, context.place.start) for name in names if name)
    selection = select(context, Scope.FILES, ProjectOptions(files=files, env_files=options.env_files))
    if not selection.files:
        raise CommandFailed(f"{NO_PROJECT}; specify one with -c")
    return resolve_project(context, selection, arguments.get_texts("profile"), is_standalone=True)


def _link_target(name: str, start: Path) -> str:
    """Resolve a link to a stack file, unless it is in another project or below the target's directory.

    This differs from a project's files, because deployed services have mounts that start at the target.
    """
    path = entered_path(name, start)
    target, directory = path.resolve(), path.parent.resolve()
    is_project = os.path.isdir(directory / DIRECTORY_NAME) or target.parent in directory.parents
    return str(target) if path.is_symlink() and target.is_file() and not is_project else name
