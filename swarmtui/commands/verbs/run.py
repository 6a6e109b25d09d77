"""`run SERVICE [-- COMMAND…]`: runs a one-off command in a service's environment.

Only the project file is needed. If the cluster is running, manual changes to the service apply unless the file
overrides them, and the program can use the cluster's keys and locks. What happens first is in `commands.run.plan`.
"""

from contextlib import AsyncExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import attrs
from msgspec.structs import replace

from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.resources.piped_env import refresh_piped_env
from swarmtui.commands.cluster.resources.secrets import read_task_files
from swarmtui.commands.framework.command import (
    Arguments,
    Command,
    Completes,
    Needs,
    Parameter,
    Risk,
    flag,
    option,
    positional,
)
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.options.compose import IMAGE_OPTIONS
from swarmtui.commands.framework.options.one_off import (
    COMMAND_OPTIONS,
    ENTRYPOINT,
    OVERRIDES,
    wants_terminal,
    with_overrides,
)
from swarmtui.commands.framework.options.project import FILE_OPTIONS, FREE_PORTS
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.framework.typed_command import TypedCommand
from swarmtui.commands.workspace.loading.temporary_rules import refuse_project_files
from swarmtui.datadir.user_state import key_advice
from swarmtui.objects.addresses import published_addresses
from swarmtui.objects.image_label import with_container
from swarmtui.objects.image_pins import built_image
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.sealed_specs import KEY_IS_LOST, is_key_lost
from swarmtui.parsing.tables import typo_hint
from swarmtui.project.compose.secrets import secret_variables
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.commands.docker_swarm.run.command import run
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.interactive.one_off import Project
lazy from swarmtui.commands.interactive.one_off_container import RunOverrides
lazy from swarmtui.commands.local.apply.file_specs import merge_with_file
lazy from swarmtui.commands.local.images.provide import provide_images
lazy from swarmtui.commands.local.ports.moved.warnings import describe_old_ports_of_run
lazy from swarmtui.commands.local.run.earlier_jobs import keeping_input_and_output, run_earlier_jobs
lazy from swarmtui.commands.local.run.prepare import prepared_for_run
lazy from swarmtui.commands.local.run.refusals import as_one_off, check_before_dependencies, check_settings
lazy from swarmtui.commands.local.run.watched_ports import ports_to_watch
lazy from swarmtui.commands.local.run.wrong_server import warning_of_wrong_servers
lazy from swarmtui.commands.machine.container_commands import run_container
lazy from swarmtui.commands.workspace.loading.cluster_files import refuse_missing_env_files
lazy from swarmtui.commands.workspace.loading.file_choice import refuse_other_files_for_run
lazy from swarmtui.commands.workspace.loading.project import load_project
lazy from swarmtui.commands.workspace.loading.shell import describe_overridden_variables
lazy from swarmtui.project.compose.service import written_entrypoint
lazy from swarmtui.project.selection import select_services, without_manual_jobs

if TYPE_CHECKING:
    from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
    from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec

VARIABLES = option(
    "-e --env", "Set an environment variable; KEY alone copies it from your shell", metavar="KEY=VALUE", repeated=True
)

_NO_TABLES = TableSnapshot(index=0, stale=False)


async def run_run(context: Context, arguments: Arguments) -> None:
    name = arguments.get_text("service")
    refuse_variable_as_name(name)
    options = attrs.evolve(
        UpOptions.from_arguments(arguments),
        with_manual_jobs=True,
        typed=TypedCommand("run", arguments.words, arguments.global_words),
    )
    project = _load_with_service(context.place, context.machine, options, name)
    is_temporary = project.existing_cluster is not None and project.existing_cluster.is_temporary
    if not is_temporary:
        refuse_other_files_for_run(context.place, context.machine, project, options)
    if name in project.services and not is_temporary:
        one_off = as_one_off(
            project.services[name], arguments.get_texts("command"), env_overrides(arguments, context.place)
        )
        await check_before_dependencies(context, options, project, one_off)

    async def run_earlier_job(job: str) -> int:
        prepared = await _prepare(
            context, options, job, _load_with_service(context.place, context.machine, options, job), dependencies
        )
        with keeping_input_and_output():
            # A job may handle Ctrl-C and exit with 0, although its work is not done.
            return await _run_one_off(
                context, _arguments_of_earlier_job(arguments, job), options, prepared, fails_on_signal=True
            )

    async with AsyncExitStack() as dependencies:  # they keep running until the last job has ended
        if await run_earlier_jobs(project.file, name, run_earlier_job, context.out, no_deps=options.no_deps):
            # The jobs may have created the cluster.
            project = _load_with_service(context.place, context.machine, options, name)
        prepared = await _prepare(context, options, name, project, dependencies)
        if code := await _run_one_off(context, arguments, options, prepared):
            raise FailedWith("", code)


async def run_docker_run(context: Context, arguments: Arguments) -> None:
    refuse_variable_as_name(arguments.get_text("service"))
    await run(context, arguments, env_overrides(arguments, context.place))


def _arguments_of_earlier_job(arguments: Arguments, job: str) -> Arguments:
    """Drop the command and the options that change it. Those for the project and its images stay."""
    dropped = Arguments.of((VARIABLES, *COMMAND_OPTIONS, *OVERRIDES)).values
    return Arguments({**arguments.values, **dropped, "service": job, "command": ()})


async def _prepare(
    context: Context, options: UpOptions, name: str, project: LoadedProject, dependencies: AsyncExitStack
) -> LoadedProject:
    """Provide what the service needs until `dependencies` is closed, and return the project to run it with."""
    if project.file is not None and name in project.file.job_errors:
        raise CommandFailed(project.file.job_errors[name])
    if project.existing_cluster is not None and project.existing_cluster.is_temporary:
        return await _without_file_services(context, project, name)
    if project.file is not None:
        if name in project.file.services:
            refuse_missing_env_files(project.file, select_services(project.file.services, [name], options.no_deps))
        project = project.with_file(without_manual_jobs(project.file, kept=[name]))
    options = attrs.evolve(options, with_manual_jobs=False)  # these are passed to the `up` of the dependencies
    preparing = prepared_for_run(context, options, name, project, no_deps=options.no_deps)
    return await dependencies.enter_async_context(preparing)


async def _without_file_services(context: Context, project: LoadedProject, name: str) -> LoadedProject:
    """Return the project without the file's services, so that `run` uses the spec that a temporary cluster has stored.

    The file's specs have the ports, volumes and networks of the development cluster, and a temporary cluster has its
    own. Raises CommandFailed if it has no service called `name`.
    """
    tables = await _read_running_cluster(context, project.directory)
    if name not in {service.name for service in tables.services}:
        refuse_project_files(project.existing_cluster)
    if project.file is None:
        return project
    return project.with_file(attrs.evolve(project.file, services={}))


async def _run_one_off(
    context: Context, arguments: Arguments, options: UpOptions, project: LoadedProject, *, fails_on_signal: bool = False
) -> int:
    """Run the command, and return its exit code. With `fails_on_signal`, that is not 0 if it was interrupted."""
    name = arguments.get_text("service")
    command = arguments.get_texts("command")
    file_specs = dict(project.file.services) if project.file is not None else {}
    if project.file is not None and name in file_specs and file_specs[name].task_template.is_container:
        # `run` runs no steps, so it needs none of their images.
        container = attrs.evolve(file_specs[name].task_template.container_spec, pre_start=())
        single_service_file = attrs.evolve(project.file, services={name: with_container(file_specs[name], container)})
        file_with_images = await provide_images(context, single_service_file, project.env_file.parent, options, Note)
        file_specs |= file_with_images.services
    tables = _NO_TABLES if project.is_copy else await _read_running_cluster(context, project.directory)
    deployed = {service.name: service for service in tables.services}
    if name not in file_specs and name not in deployed:
        inactive = project.file.inactive_services if project.file is not None else ()
        raise CommandFailed(f"no such service: {name}; {typo_hint(name, sorted({*file_specs, *deployed, *inactive}))}")
    service = with_overrides(_effective_spec(name, file_specs, deployed), arguments, context.place.working_directory)
    file = str(project.first_path.relative_to(project.base)) if project.first_path is not None else ""
    manifest = None
    if project.cluster_exists and not project.is_copy:
        manifest = context.machine.manifest(project.directory)
    sources = project.file.sources if project.file is not None else ()
    files = read_task_files(context.out, service, sources)
    withheld = frozenset(secret_variables(sources))
    specs = file_specs | {stored.name: stored.spec for stored in deployed.values()}
    running = frozenset(task.service_name for task in tables.tasks if has_process(task))
    addresses = published_addresses(specs.values())
    one_off_project = Project(project.base, file, manifest, addresses, files, withheld, running)
    overrides = env_overrides(arguments, context.place)
    if project.ports is not None:
        overrides = project.ports.table.with_new_variables(service.task_template, overrides)
        for text in await describe_old_ports_of_run(
            context.place, context.machine, project, service, command, overrides
        ):
            context.out.show(Note(text))
    await check_settings(context, options, project, as_one_off(service, command, overrides))
    if service.task_template.is_container:
        is_own_command = not command and arguments.get(ENTRYPOINT) is None
        publishes = is_own_command or arguments.get_flag("service_ports")
        request = RunOverrides(command, overrides, wants_terminal(arguments), publishes)
        return await run_container(context, service, request, one_off_project, fails_on_signal=fails_on_signal)
    watched_ports = {} if arguments.get_flag("no_deps") else ports_to_watch(project, options, deployed)
    if manifest is not None:
        refresh_piped_env(project.directory, manifest.id, service)
    entrypoint_override = arguments.get(ENTRYPOINT)
    entrypoint = _entrypoint_of_process(service, project) if entrypoint_override is None else ()
    command = (*(entrypoint_override or ()), *command)
    if note := describe_overridden_variables(context.place, project, [service], overrides):
        context.out.show(Note(note))
    with context.machine.prepare_one_off(
        service, entrypoint, command, one_off_project, context.place.environment
    ) as program:
        for text in program.notes:
            context.out.show(Note(text))
        environment = {**program.env, **overrides}
        grace_s = service.task_template.container_spec.stop_grace_period_ns / SECOND_NS
        directory = str(Path(program.cwd, arguments.get_text("workdir")))
        async with warning_of_wrong_servers(context, project, name, watched_ports):
            code = await context.machine.run_program(
                program.argv, environment, grace_s, directory=directory, fails_on_signal=fails_on_signal
            )
    return code


def _entrypoint_of_process(service: ServiceSpec, project: LoadedProject) -> tuple[str, ...]:
    """Return the `entrypoint` to put before the user's command.

    A process's spec has only the whole command line, so the entrypoint is read from the file. If the command line no
    longer begins with it, a manual change has replaced it, and the result is empty.
    """
    words = written_entrypoint(project.file.tables, service.name) if project.file is not None else ()
    return words if service.task_template.container_spec.args[: len(words)] == words else ()


def env_overrides(arguments: Arguments, place: Place) -> dict[str, str]:
    """Return the variables of -e. A name without a value is copied from the shell."""
    variables = {}
    for text in arguments.repeated(VARIABLES):
        name, equals, value = text.partition("=")
        if equals or name in place.environment:
            variables[name] = value if equals else place.environment[name]
    return variables


def refuse_variable_as_name(name: str) -> None:
    """Refuse a KEY=VALUE that lacks its -e, because the error for an unknown service would show the value."""
    key, equals, _ = name.partition("=")
    if equals:
        raise CommandFailed(f"no such service: {key}=...; put -e before each variable")


def _load_with_service(place: Place, machine: Machine, options: UpOptions, name: str) -> LoadedProject:
    """Load the project as `up` would, enabling the named service even if its profile is off."""
    project = load_project(place, machine, options)
    if project.file is not None and name in project.file.inactive_services:
        return load_project(place, machine, attrs.evolve(options, names=(name,), no_deps=False))
    return project


async def _read_running_cluster(context: Context, directory: Path) -> TableSnapshot:
    """Return the cluster's services and tasks, or none if it is not running or does not respond."""
    if not context.machine.is_running(directory):
        return _NO_TABLES
    try:
        async with context.machine.connect(directory) as cluster:
            context.connected_cluster = cluster
            return await fetch(context, "service", "task")
    except ExpectedError:
        return _NO_TABLES


def _effective_spec(name: str, file_specs: dict[str, ServiceSpec], deployed: dict[str, Service]) -> ServiceSpec:
    """Return the spec that `up` would apply: the file's spec merged with any manual changes."""
    file_spec = file_specs.get(name)
    service = deployed.get(name)
    if file_spec is not None and service is not None:
        merged, _ = merge_with_file(service, file_spec)
        # After a rollback, the image's name still refers to the rejected build. So use the ID of the deployed one.
        image = built_image(merged)
        if image not in ("", built_image(file_spec)):
            return _with_image(merged, image)
        return merged
    if service is not None and is_key_lost(service.spec):
        raise CommandFailed(f"{name} {KEY_IS_LOST}; apply its file again if it has one, or {key_advice()}")
    return service.spec if service is not None else file_specs[name]


def _with_image(spec: ServiceSpec, image: str) -> ServiceSpec:
    container = attrs.evolve(spec.task_template.container_spec, image=image)
    return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=container))


def _without_short_p(parameter: Parameter) -> Parameter:
    """Drop the flag -p (project name), because in Compose's `run` it means --publish."""
    return replace(parameter, flags=tuple(word for word in parameter.flags if word != "-p"))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("run",),
        summary="Run a job, or a one-off command in a service's environment",
        detail=(
            "The command runs in this terminal with the service's variables and working directory, and gets the "
            "signals that swarmtui gets. Its exit code is passed on. PORT is the service's published port if that is "
            "free (for example after `stop`), otherwise another free port. A service of a Procfile, or one with a "
            "fixed port, gets its usual PORT, unless you give a COMMAND while the service runs; set another with "
            "-e PORT=8001. Everything is "
            "cleaned up afterwards. No cluster is needed; if one is running, the command can use its keys and locks, "
            "as tasks do. Dependencies are started first, and a cluster started for them stops when the command "
            "exits. SERVICE may also be one of the file's `jobs`; the jobs that it depends on then run first. "
            "With --docker and --write, COMMAND is required, and runs in a new container with the deployed service's "
            "settings, on the node of its newest task. It gets no input and no traffic, and never runs twice. Of the "
            "options, only -e, -u, -w and --entrypoint apply."
        ),
        parameters=(
            *map(_without_short_p, FILE_OPTIONS),
            FREE_PORTS,
            VARIABLES,
            *COMMAND_OPTIONS,
            *OVERRIDES,
            flag("--build", "Rebuild the image first"),
            *IMAGE_OPTIONS,
            flag("--no-deps", "Do not start the services or jobs that it depends on"),
            flag("--rm", "Ignored; accepted for Docker compatibility"),
            positional("service", completes=Completes.SERVICE),
            Parameter(
                name="command",
                rest=True,
                bare=True,
                required=False,
                metavar="COMMAND [ARG...]",
                help="Command to run (default: the service's command)",
            ),
        ),
        run=run_run,
        on_docker=run_docker_run,
        risk=Risk.CHANGE,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("run web -- python manage.py migrate", "run worker", "run seed"),
    ),
)
