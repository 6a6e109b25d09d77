"""Explains a failed `up` or `run` whose cause is a taken port: who may have used its holder, and what to do."""

from collections.abc import Collection, Iterable, Iterator

from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.ports.moved.choose import reachable_ports
from swarmtui.commands.local.ports.taken.by_cluster import (
    find_other_cluster,
    find_taken_by_clusters,
    free_ports_advice,
    other_cluster_advice,
)
from swarmtui.commands.local.ports.taken.by_program import find_taken_fixed_ports
from swarmtui.commands.local.ports.taken.port import dependents_of
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.port_waits import guarded_dependencies, index_by_name
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.prose import join_names
from swarmtui.wire.host_calls import PublishedPort
lazy from swarmtui.commands.framework.machine_api import Machine


async def explain_taken_ports(
    context: Context,
    project: LoadedProject,
    failed_names: Collection[str],
    held_back: Collection[str],
    *,
    with_advice: bool,
) -> None:
    """Name the processes that may have used the holder of a failed service's port, and recommend --free-ports."""
    failed = [spec for name, spec in project.services.items() if name in failed_names]
    if not failed or project.selection is None:
        return
    tables = await fetch(context, "service", "task")
    report = await context.cluster.host.report()
    forwarded = [port for port in report.published if port.is_taken]
    processes = _started_processes(project, held_back, tables, forwarded)

    # These callers did not wait, because they were running already or their dependency is optional.
    for port in forwarded:
        callers = _name_callers(port.service, processes)
        if callers and any(spec.name == port.service for spec in failed):
            context.out.show(Note(f"{callers} may have used the program on port {port.port} instead of {port.service}"))

    # Nothing waits for a port that a program binds itself.
    for taken in await find_taken_fixed_ports(context, failed):
        if callers := _name_callers(taken.service, processes):
            context.out.show(Note(f"{taken}, so {callers} may have used that program instead of {taken.service}"))

    if with_advice and (advice := await taken_port_advice(context.machine, project, failed)):
        context.out.show(Note(advice))


async def taken_port_advice(machine: Machine, project: LoadedProject, services: Collection[ServiceSpec]) -> str | None:
    """Say how to run beside another cluster that holds a port of these services. Return None if none does."""
    is_running = machine.is_running(project.directory)
    for spec in services:
        for taken in await find_taken_by_clusters(machine, [spec], project.directory):
            advice = other_cluster_advice(taken, spec, is_running=is_running)
            return f"to run beside {taken.holder}, {advice}"
    for port in reachable_ports(spec for spec in services if slot_ports(spec)):
        if holder := await find_other_cluster(machine, port, project.directory):
            return f"to run beside {holder}, {free_ports_advice(is_running=is_running)}"
    return None


def _started_processes(
    project: LoadedProject, held_back: Collection[str], tables: TableSnapshot, taken: Iterable[PublishedPort]
) -> list[ServiceSpec]:
    """Return the project's processes, except those that `up` has held back and those that wait for a `taken` port."""
    waiting = set(_waiting_services(tables, taken))
    processes = (spec for spec in project.services.values() if not spec.task_template.is_container)
    return [spec for spec in processes if spec.name not in held_back and spec.name not in waiting]


def _waiting_services(tables: TableSnapshot, taken: Iterable[PublishedPort]) -> Iterator[str]:
    """Name the services that have no process, and that get none while these ports are taken."""
    taken_names = {port.service for port in taken}
    running_ids = {task.service_id for task in tables.tasks if has_process(task)}
    find = index_by_name(tables.services)
    for service in tables.services:
        is_guarded = any(dependency.name in taken_names for dependency in guarded_dependencies(service, find))
        if is_guarded and service.id not in running_ids:
            yield service.name


def _name_callers(service: str, processes: Iterable[ServiceSpec]) -> str | None:
    names = [spec.name for spec in dependents_of(service, processes)]
    return join_names(names) if names else None
