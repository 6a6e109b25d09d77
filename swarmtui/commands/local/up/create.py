"""Carries out the steps of `up` and `run` that come before the host starts (`plan.Prepare`)."""

from collections.abc import Sequence
from contextlib import ExitStack, suppress

import attrs
from msgspec import Struct, field

from swarmtui.commands.cluster.resources.data_rules import record_data_rules
from swarmtui.commands.cluster.resources.piped_env import record_piped_env
from swarmtui.commands.cluster.resources.secrets import withhold_secret_variables
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import BuildFailed, CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.commands.local.ports.moved.option import record_port_table
from swarmtui.commands.local.up.plan import DirectoryState, Prepare
from swarmtui.commands.workspace.loading.file_choice import describe_dropped_files, remember_project_files
from swarmtui.commands.workspace.loading.loaded_project import FormerCluster, LoadedProject
from swarmtui.commands.workspace.loading.shell import replace_saved_shell
from swarmtui.datadir.cluster_records import prune_records, remember_cluster
from swarmtui.datadir.markers.for_run import update_run_marker
from swarmtui.datadir.markers.given.file import change_given, set_failed_build
from swarmtui.datadir.markers.given.record import Given
from swarmtui.datadir.markers.kept_containers import keep_containers
from swarmtui.datadir.markers.left_out import record_left_out, set_holds_pending
from swarmtui.datadir.user_state import key_advice
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.manifest import Manifest
lazy from swarmtui.commands.local.images.provide import provide_images
lazy from swarmtui.commands.local.up.take_back import take_back_volumes
lazy from swarmtui.commands.local.up.taken_names import claim_names


class Deployment(Struct, frozen=True):
    """Everything that the remaining steps of `up` need."""

    options: UpOptions
    project: LoadedProject
    manifest: Manifest
    was_running: bool
    shared_data: tuple[str, ...] = ()  # a warning for each volume or directory that another run writes to
    image_locks: ExitStack = field(default_factory=ExitStack)  # held until the services are applied (`build_lock`)


async def prepare_cluster(
    context: Context, options: UpOptions, project: LoadedProject, state: DirectoryState, steps: Sequence[Prepare]
) -> Deployment:
    """Carry out the steps in order. `state` is what the directory held before the first of them."""
    was_running = state is DirectoryState.RUNNING
    for step in steps:
        match step:
            case Prepare.TAKE_BACK_VOLUMES:
                assert isinstance(project.origin, FormerCluster)
                former = await take_back_volumes(context, project.origin.record, has_containers=project.has_containers)
                project = attrs.evolve(project, origin=FormerCluster(former, project.origin.identity))
            case Prepare.CREATE_CLUSTER:
                _create_cluster(context, project)
            case Prepare.RECORD_PROJECT:
                _record_project(context, options, project, state)
            case Prepare.CLAIM_NAMES:
                await claim_names(context, project, was_running=was_running)
    return Deployment(options, project, context.machine.manifest(project.directory), was_running)


async def provide_project_images(
    context: Context, options: UpOptions, project: LoadedProject, locks: ExitStack
) -> LoadedProject:
    """Pull and build the project's images, and return the project with the IDs of the built ones in its specs."""
    assert project.file is not None
    kept_locks = locks if project.selection is not None else None  # tests start in parallel
    directory = project.env_file.parent
    # `swarmtui.start` has only its own `build` argument, and nothing like --no-build.
    builds_edits = options.wait and not options.no_build and project.selection is not None
    try:
        file = await provide_images(
            context, project.file, directory, options, kept_locks=kept_locks, builds_edits=builds_edits
        )
    except BuildFailed as error:
        if project.existing_cluster is not None and not options.for_run:  # its old container may still work
            set_failed_build(project.directory, error.service)
        raise
    return project.with_file(file)


def _record_project(context: Context, options: UpOptions, project: LoadedProject, state: DirectoryState) -> None:
    """Write the marker files in `.swarmtui/`, and the record by which the volumes are found if that is deleted."""
    directory = project.directory
    manifest = context.machine.manifest(directory)
    is_running = state is DirectoryState.RUNNING
    record_port_table(context.machine, project)
    if not options.for_run and (note := describe_dropped_files(context.place, context.machine, project)):
        context.out.show(Note(note))
    remember_project_files(context.machine, options, project, is_new=not state.has_cluster)
    _record_services_for_next_start(options, project, is_running, had_cluster=state.has_cluster)
    update_run_marker(directory, for_run=options.for_run, is_new=not is_running)
    if project.file is not None:
        record_data_rules(directory, project.file)
        _record_skipped_dependencies(project, no_deps=options.no_deps)
        record_piped_env(directory, manifest.id, project.env_file, project.services.values())
        if project.first_path is not None:
            # Processes inherit the host's environment, except for the variables that hold secrets. These are recorded
            # before the host starts, because the services that the cluster already has may start at once.
            withhold_secret_variables(directory, project.file.sources, project.first_path)
    if is_running and not options.for_run:
        replace_saved_shell(context.place, context.machine, project)
    has_compose_containers = any(is_compose_container(spec.task_template) for spec in project.services.values())
    if has_compose_containers and project.selection is not None:  # a temporary cluster has no selection
        with suppress(OSError):  # the user has been told that the directory is not writable
            keep_containers(directory)
    engines = []
    if project.has_containers:
        with suppress(NoEngine):
            engines.append(find_engine(context.place.environment))
    remember_cluster(directory, manifest, engines)


def _record_skipped_dependencies(project: LoadedProject, *, no_deps: bool) -> None:
    def with_services(given: Given) -> Given:
        names = set(given.without_dependencies).difference(project.services)
        if no_deps:
            names.update(project.services)
        return attrs.evolve(given, without_dependencies=tuple(sorted(names)))

    with suppress(OSError):  # `up` reports a directory that is not writable
        change_given(project.directory, with_services)


def _record_services_for_next_start(
    options: UpOptions, project: LoadedProject, is_running: bool, *, had_cluster: bool
) -> None:
    """Tell the host which services must stay stopped when it next starts, and whether the others must wait for `up`.

    `up` cannot change the services of a stopped cluster, so it writes marker files (see `markers.left_out`).
    """
    file = project.file

    # The services that the command's arguments or profiles do not select stay stopped. A plain `up` on a running
    # cluster lists none.
    unselected_names: Sequence[str] = ()
    if file is not None and (options.names or not is_running):
        unselected_names = file.inactive_services

    # Given the names of all services in the files, the host also stops those that were deleted from the files. It is
    # given no such list if the cluster is running now, or is being restored from a backup.
    names_in_files = None
    has_project_files = file is not None and bool(project.paths)
    if has_project_files and not is_running and not project.is_restore:
        names_in_files = (*project.services, *unselected_names)
    record_left_out(project.directory, unselected_names, names_in_files)

    # A stopped or copied cluster has services already. Their old versions must not start before `up` applies the file.
    has_stored_services = had_cluster or project.is_copy
    set_holds_pending(project.directory, has_stored_services and not is_running)


def _create_cluster(context: Context, project: LoadedProject) -> None:
    """Create the cluster and report it. If another `up` has just created it, report that instead."""
    file = project.settings
    if file is None:
        raise CommandFailed(f"there is no cluster in {project.base}")
    try:
        project.base.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        advice = "create a cluster in this directory with: swarmtui up --managers 3"
        raise CommandFailed(f"cannot create {project.base}: {error.strerror}; {advice}") from None
    backup = project.backup.with_held_services(project.services) if project.backup is not None else None
    new_manifest = context.machine.create(file, project.base, project.paths, backup, project.former_cluster)
    context.interrupted = "the cluster was created but is not running; start it with: swarmtui up"
    if new_manifest is not None:
        context.out.show(Line(f"created cluster {_describe_cluster(new_manifest)}{_describe_source_backup(project)}"))
        _warn_of_lost_key(context.out, project)
        prune_records(context.wall())
        return
    manifest = context.machine.manifest(project.directory)
    context.out.show(Line(f"found cluster {_describe_cluster(manifest)}; another swarmtui up has just created it"))


def _warn_of_lost_key(out: Output, project: LoadedProject) -> None:
    """Name what this user cannot decrypt in the backup, unless the project's file provides it again."""
    backup = project.backup
    if backup is None:
        return
    sources = project.file.sources if project.file is not None else ()
    provided = {(source.kind, source.name) for source in sources if not source.external}
    can_be_unlocked = bool(backup.head.locked_keys)
    cause = "it needs a key that is not here" if can_be_unlocked else "the backup was saved without --with-secrets"
    other_way = f", or {key_advice()}" if can_be_unlocked else ""
    for kind, names in (("secret", backup.lost_secrets), ("config", backup.lost_configs)):
        for name in names:
            if (kind, name) not in provided:
                advice = f"set it again with swarmtui {kind} update {name} FILE{other_way}"
                out.show(Note(f"{kind} {name} has no value because {cause}; {advice}"))
    declared = {*project.services, *(project.file.inactive_services if project.file is not None else ())}
    for name in backup.lost_services:
        if name not in declared:
            out.show(Note(f"service {name} starts no task because {cause}; {key_advice()}"))


def _describe_cluster(manifest: Manifest) -> str:
    managers = len(manifest.managers)
    return f"{manifest.name}: {counted(managers, 'manager')}, {counted(len(manifest.nodes) - managers, 'worker')}"


def _describe_source_backup(project: LoadedProject) -> str:
    """Return the end of the line "created cluster …" for a cluster that starts from a backup or a copy, or else ""."""
    if project.backup is None:
        return ""
    head = project.backup.head
    doubt = " (not confirmed by a quorum)" if head.stale else ""
    return f", from the state of {head.manifest.name} at index {head.index}{doubt}"
