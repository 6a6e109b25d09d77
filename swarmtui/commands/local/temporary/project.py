"""Starts a project on a temporary cluster, with the steps of `up --wait`."""

import errno
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import attrs
import trio

from swarmtui.agent.task.other_user import can_switch_user
from swarmtui.client.errors import ClientError
from swarmtui.client.health import last_output
from swarmtui.client.start_protocol import Started, StartRequest, StartWarning
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.cluster.services.port_ranges import refuse_port_conflicts
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import CollectedOutput, Failure, Note
from swarmtui.commands.framework.place import Place, ProjectOptions
from swarmtui.commands.local.ports.moved.choose import choose_table, fixed_ports, reachable_ports
from swarmtui.commands.local.ports.moved.reservations import Reservations
from swarmtui.commands.local.temporary.allowed_data import describe_used_databases
from swarmtui.commands.local.temporary.isolation import isolate_project
from swarmtui.commands.local.temporary.manual_jobs import with_idle_manual_jobs
from swarmtui.commands.local.temporary.ports import describe_old_ports_left, with_own_ports
from swarmtui.commands.local.temporary.redis import with_own_redis_data
from swarmtui.commands.local.temporary.sharing import TemporaryPlan, list_shared
from swarmtui.commands.local.temporary.sharing_text import describe_refusal, describe_warning
from swarmtui.commands.local.up.bring_up import prepare, start_host, up_detached
from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files, read_unselected_services
from swarmtui.commands.workspace.loading.inherited import without_hidden_variables
from swarmtui.commands.workspace.loading.loaded_project import BorrowedFiles, LoadedProject
from swarmtui.commands.workspace.selection.files import NO_PROJECT
from swarmtui.commands.workspace.selection.project import select
from swarmtui.commands.workspace.selection.resolved import resolve_project
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.commands.workspace.selection.variables import read_dot_env
from swarmtui.datadir.old_port_uses import OldPortReader
from swarmtui.engine.virtual_machine import wait_for_release
from swarmtui.health.quoted_tasks import has_failed
from swarmtui.health.readiness import has_exited_before_healthy
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import TaskState
from swarmtui.platforms.ports import bind_error
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.naming import cluster_name_for
from swarmtui.util import loopback
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.commands.framework.machine_api import Machine

PORT_WAIT_S = 120.0  # default wait for another test to release a fixed port


@attrs.frozen
class IsolatedProject:
    """A project with names of its own, which still has its published ports."""

    file: ClusterFile
    paths: tuple[Path, ...]
    unstarted_ports: Mapping[int, str]  # of the services that are not selected, each with its service's name

    @property
    def switches_user(self) -> bool:
        """Whether a process will run as the `user` that its service names."""
        processes = (spec.task_template for spec in self.file.services.values() if not spec.task_template.is_container)
        return can_switch_user() and any(process.container_spec.user for process in processes)


def read_isolated_project(place: Place, machine: Machine, request: StartRequest) -> IsolatedProject:
    """Read the project, ignoring its existing cluster. Raises CommandFailed."""
    selection = select(place, machine, Scope.FILES, ProjectOptions(request.files))
    paths = selection.files
    if not paths:
        raise CommandFailed(f"{NO_PROJECT}; pass its path to swarmtui.start")
    project = paths[0].parent
    resolved = resolve_project(place, machine, selection, request.profiles, is_standalone=True)
    choice = Choice(services=request.services, with_manual_jobs=True)
    file = read_project_files(resolved, choice, cluster_name_for(project.name), request.managers, request.workers)
    unstarted_ports = reachable_ports(read_unselected_services(resolved, file))
    file = isolate_project(with_idle_manual_jobs(file, request.allow_volumes), project, request.allow_volumes)
    refuse_port_conflicts(file.services)
    return IsolatedProject(file, paths, unstarted_ports)


async def start_project(
    context: Context,
    request: StartRequest,
    project: IsolatedProject,
    base: Path,
    reservations: Reservations,
    warn: Callable[[StartWarning], None],
) -> Started:
    """Start the project in `base`, and wait until it works.

    `warn` is called before any task starts. Raises CommandFailed with the errors, notes and last task output.
    """
    options = UpOptions(
        names=request.services, wait=True, build=request.build, quiet_build=True, wait_timeout=request.timeout_s
    )
    file = project.file
    directory = project.paths[0].parent
    await _reserve_fixed_ports(context.place, context.machine, request, file, reservations)
    dot_env = read_dot_env(directory, context.place.environment)[0]
    inherited = without_hidden_variables(file, {**context.place.environment, **dot_env})
    table = choose_table(file.services.values(), reservations.reserve_range, free_ports=request.free_ports)
    moved_file = with_own_ports(file, table, reservations.reserve_range, inherited)
    sharing = TemporaryPlan(
        file=moved_file,
        file_with_old_ports=file,
        paths=project.paths,
        directory=directory,
        dot_env={name: inherited[name] for name in dot_env if name in inherited},
        replaced_ports={change.old: change.service for change in table.tcp_changes},
        unstarted_ports=project.unstarted_ports,
    )
    await _check_sharing(context.place, context.machine, request, sharing, warn)
    for text, port in describe_old_ports_left(moved_file, table, inherited).items():
        if port not in request.accept_ports:
            warn(StartWarning(text, port))
    for text in describe_used_databases(moved_file, directory, inherited):
        warn(StartWarning(text, is_allowed_use=True))
    loaded = LoadedProject(base, BorrowedFiles(with_own_redis_data(moved_file, directory, base), project.paths))
    recorder = CollectedOutput()
    context = attrs.evolve(context, out=recorder)
    try:
        deployment, plan = await prepare(context, options, loaded)
        with trio.CancelScope(shield=True):  # until the host has taken its lock, cleanup could not find it
            await start_host(context.machine, loaded.directory, options.timeout_s)
        await up_detached(context, deployment, plan)
        async with context.machine.connect(loaded.directory) as cluster:
            early_exits = await _describe_early_exits(attrs.evolve(context, connected_cluster=cluster))
    except (CommandFailed, ClientError) as error:
        raise CommandFailed(await _describe_failure(context.machine, loaded, error, recorder)) from None
    return Started(
        directory=str(loaded.directory),
        fixed_ports=tuple(fixed_ports(file.services.values(), free_ports=request.free_ports)),
        replaced_ports=tuple(sharing.replaced_ports),
        notes=tuple(item.text for item in recorder.items if isinstance(item, Note)),
        cautions=(*deployment.shared_data, *early_exits),
    )


async def _check_sharing(
    place: Place, machine: Machine, request: StartRequest, plan: TemporaryPlan, warn: Callable[[StartWarning], None]
) -> None:
    """Raise CommandFailed if a strict start would share data with other programs, and otherwise warn of that."""
    shared = await list_shared(place, machine, plan, request.accept_ports)
    if request.strict and shared.to_refuse:
        raise CommandFailed(describe_refusal(shared.to_refuse, request, plan))
    if not shared:
        return
    text = describe_warning(shared, request, plan)
    replaced = tuple(port for port in shared.port_numbers if port in plan.replaced_ports)
    warn(StartWarning(text, next(iter(shared.port_numbers), 0), replaced))


async def _describe_early_exits(context: Context) -> list[str]:
    """Return a warning for each service that has exited with code 0, although its health check suggests a server."""
    tables = await fetch(context, "service", "task", "node", consistent=True)
    one_shots = names_to_complete(tables.services)
    verdicts = [verdict for verdict in tables.verdicts() if verdict.service.name not in one_shots]
    warning = "exited with code 0 before its health check passed; if it is meant to exit, disable the check"
    return [f"{verdict.service.name} {warning}" for verdict in verdicts if has_exited_before_healthy(verdict)]


async def _reserve_fixed_ports(
    place: Place, machine: Machine, request: StartRequest, file: ClusterFile, reservations: Reservations
) -> None:
    """Reserve the fixed ports, waiting for other tests that hold them. Ascending order prevents deadlocks."""
    deadline = time.monotonic() + (request.timeout_s or PORT_WAIT_S)
    advice = 'stop it, or publish "PORT:auto", listen on $PORT and leave free_ports on'
    needed_ports = fixed_ports(file.services.values(), free_ports=request.free_ports)
    if port := min(needed_ports.keys() & request.held_ports, default=0):
        holder = "a cluster that this test has already started"
        raise CommandFailed(f"{needed_ports[port]} needs port {port}, which is taken by {holder}; {advice}")
    for port, service in sorted(needed_ports.items()):
        if not await reservations.reserve_when_free(port, deadline):
            holder = "another temporary cluster"
        elif not await _becomes_free(place, port, file.services[service]):
            holder = machine.find_port_holder(port).describe()
        else:
            continue
        raise CommandFailed(f"{service} needs port {port}, which is taken by {holder}; {advice}")


async def _becomes_free(place: Place, port: int, spec: ServiceSpec) -> bool:
    """Whether the port is or soon becomes free. An engine in a VM may still hold it for the last test's container."""

    def is_free() -> bool:
        return bind_error(loopback.IPV4, port) != errno.EADDRINUSE

    if is_free():
        return True
    if spec.task_template.is_container:
        await ask_engine(place, partial(wait_for_release, is_free=is_free))
    return is_free()


async def _describe_failure(
    machine: Machine, loaded: LoadedProject, error: ExpectedError, recorder: CollectedOutput
) -> str:
    """Describe the failure without its advice, because the temporary cluster will be gone."""
    failures = [item.problem or item.text for item in recorder.items if isinstance(item, Failure)]
    lines = [text for text in (*failures, error.problem) if text]
    lines += [f"note: {item.text}" for item in recorder.items if isinstance(item, Note)]
    lines += [f"note: {use}" for use in OldPortReader(loaded.directory).take()]
    if loaded.cluster_exists:
        with suppress(CommandFailed, ClientError):
            async with machine.connect(loaded.directory) as cluster:
                lines += await last_output(cluster.tasks, _services_to_show(await cluster.tasks.list()))
    return "\n".join(lines)


def _services_to_show(tasks: Sequence[Task]) -> set[str]:
    """Return the failed services. Fall back to the starting services, and then to all services."""
    failed = {task.service_name for task in tasks if has_failed(task)}
    starting = {task.service_name for task in tasks if task.status.state is TaskState.STARTING}
    return failed or starting or {task.service_name for task in tasks}
