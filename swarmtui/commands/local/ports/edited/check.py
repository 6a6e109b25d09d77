"""Keeps `up` and `run` from giving a dependency a new port while its callers still have the old one.

If another program holds the old port, the nodes keep those processes from starting (`objects.port_waits`), but only for
as long as the dependency publishes it. A refusal leaves the stored port as it is, so it holds for the next command too.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping

import attrs

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.edited.rules import (
    EditedPort,
    PortSettings,
    refusal_for_old_address,
    warning_of_old_address,
)
from swarmtui.commands.local.ports.taken.by_program import find_taken_by_program
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.commands.workspace.loading.all_services import all_services
from swarmtui.commands.workspace.loading.inherited import inherited_variables
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.workspace.loading.shell import shell_of_cluster
from swarmtui.objects.fixed_ports import is_forwarded
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, settings_with_local_ports
from swarmtui.objects.port_waits import called_dependencies, index_by_name
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.objects.states import TaskState
lazy from swarmtui.commands.framework.machine_api import Machine


async def check_edited_ports(
    context: Context, options: UpOptions, project: LoadedProject, tables: TableSnapshot
) -> None:
    """Raise CommandFailed if a changed port would lead a process to another program, and warn if it may."""
    if not isinstance(project.source, SelectedFiles):
        return
    for stored in tables.services:
        wanted = project.services.get(stored.name)
        if wanted is None or _stays_replaced(stored, wanted, options):
            continue
        new_ports = _tcp_ports(wanted) - _tcp_ports(stored.spec)
        for port in _edited_ports(stored, wanted, project, tables):
            taken = await find_taken_by_program(context, wanted, port)
            if taken is None:
                continue
            edited = _read_settings(context.place, context.machine, options, project, tables, taken, new_ports)
            if refusal := refusal_for_old_address(edited, options):
                raise refusal.error
            if warning := warning_of_old_address(edited, uses_free_ports=project.ports is not None):
                context.out.show(Note(warning))


def _stays_replaced(stored: Service, wanted: ServiceSpec, options: UpOptions) -> bool:
    """Whether the user has asked for another server in its place, and this command does not start it."""
    is_count_edited = stored.file_spec is not None and replicas_of(stored.file_spec.mode) != replicas_of(wanted.mode)
    if is_count_edited or wanted.name in options.reset or wanted.name in dict(options.scale):
        return replicas_of(wanted.mode) == 0
    return replicas_of(stored.mode) == 0


def _edited_ports(stored: Service, wanted: ServiceSpec, project: LoadedProject, tables: TableSnapshot) -> Iterator[int]:
    """Yield the ports that the file has replaced, except those that the service's own container may still hold."""
    file_spec = stored.file_spec or stored.spec  # a port that was added by hand stays
    if not _tcp_ports(wanted) - _tcp_ports(file_spec):
        return
    moved = {change.old for change in project.ports.table.changes} if project.ports is not None else set()
    kept = _tcp_ports(wanted) | moved  # addresses follow the moved ones
    is_running = any(task.service_id == stored.id and task.status.state is TaskState.RUNNING for task in tables.tasks)
    for config in file_spec.endpoint_spec.ports:
        is_edited = config.protocol == "tcp" and not config.published_range and config.published_port not in kept
        if is_edited and (is_forwarded(config) or not is_running):
            yield config.published_port


def _tcp_ports(spec: ServiceSpec) -> set[int]:
    return {config.published_port for config in spec.endpoint_spec.ports if config.protocol == "tcp"}


def _callers(project: LoadedProject, name: str) -> list[ServiceSpec]:
    """Return each process that requires the service. One that is not selected would start later, unchecked."""
    services = [Service(id="", spec=spec) for spec in all_services(project)]
    find = index_by_name(services)
    return [service.spec for service in services if find(name) in called_dependencies(service, find)]


def _port_settings(project: LoadedProject, specs: Iterable[ServiceSpec], shell: Mapping[str, str]) -> PortSettings:
    assert project.file is not None
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS
    settings = {}
    for spec in specs:
        file = attrs.evolve(project.file, services={spec.name: spec})
        inherited = inherited_variables(file, project.env_file.parent, shell)
        variables = table.with_new_variables(spec.task_template, inherited)
        settings[spec.name] = list(settings_with_local_ports(spec, variables, with_health_check=False))
    return settings


def _read_settings(
    place: Place,
    machine: Machine,
    options: UpOptions,
    project: LoadedProject,
    tables: TableSnapshot,
    taken: TakenPort,
    new_ports: Collection[int],
) -> EditedPort:
    shell = place.environment
    if options.for_run:  # It leaves a running cluster its shell.
        shell = shell_of_cluster(machine, project.directory) or shell
    in_file = _port_settings(project, _callers(project, taken.service), shell)
    active = (service.spec for service in tables.services if service.run_state is RunState.RUNNING)
    unselected = [spec for spec in active if spec.name in in_file and spec.name not in project.services]
    return EditedPort(taken, new_ports, in_file, _port_settings(project, unselected, shell), shell.keys())
