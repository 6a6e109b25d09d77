"""Tells the user where the services are after `up --free-ports`, and what to do if a port was taken."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.choose import declared_ports
from swarmtui.commands.ports.foreign_ports import find_foreign_bound_ports
from swarmtui.commands.ports.missing_addresses import step_before_move
from swarmtui.commands.ports.taken_port import dependents_of
from swarmtui.commands.ports.taken_ports import (
    find_other_cluster,
    find_taken_by_clusters,
    free_ports_advice,
    other_cluster_advice,
)
from swarmtui.commands.query.listings import format_number_range
from swarmtui.commands.query.targets import has_process
from swarmtui.commands.query.views import TableSnapshot, fetch
from swarmtui.objects.addresses import LOOPBACK, join_address, slot_ports
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.port_waits import guarded_dependencies, index_by_name
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.tables import join_names
from swarmtui.wire.host_calls import HostReport


def describe_addresses(services: Mapping[str, ServiceSpec], table: PortTable) -> Iterator[str]:
    """Yield a line for each service that has a port, such as `db is at 127.0.0.1:14231 instead of 5432`."""
    for name, spec in services.items():
        old_by_new = {change.new: change.old for change in table.changes if change.service == name}
        addresses = {}
        if numbers := slot_ports(spec):
            addresses[f"{LOOPBACK}:{format_number_range(numbers)}"] = old_by_new.get(numbers[0])
        for port in spec.endpoint_spec.ports:
            address = join_address(port.address or LOOPBACK, port.published_port)
            addresses[address] = old_by_new.get(port.published_port)
        if texts := [f"{address} instead of {old}" if old else address for address, old in addresses.items()]:
            yield f"{name} is at {', '.join(texts)}"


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
    unstarted = {*held_back, *_kept_from_starting(tables, report)}
    started = (spec for name, spec in project.services.items() if name not in unstarted)
    processes = [spec for spec in started if not spec.task_template.is_container]
    for text in _describe_misled_processes(processes, failed, report):
        context.out.show(Note(text))
    for foreign in await find_foreign_bound_ports(context, failed):
        if dependents := dependents_of(foreign.service, processes):
            names = join_names([spec.name for spec in dependents])
            context.out.show(Note(f"{foreign}, so {names} may have used that program instead of {foreign.service}"))
    if with_advice and (advice := await taken_port_advice(context, project, failed)):
        context.out.show(Note(advice))


async def taken_port_advice(context: Context, project: LoadedProject, services: Collection[ServiceSpec]) -> str:
    """Return the advice for a port of these services that another cluster holds, or "" if there is none."""
    is_running = context.machine.is_running(project.directory)
    for taken in await find_taken_by_clusters(context, services, project.directory):
        step = step_before_move(context, project, taken.service, taken.port)
        spec = next(spec for spec in services if spec.name == taken.service)
        return (
            f"to run beside {taken.holder}, {other_cluster_advice(taken, spec, is_running=is_running, first_step=step)}"
        )
    for port in declared_ports(spec for spec in services if slot_ports(spec)):
        if holder := await find_other_cluster(context, port, project.directory):
            return f"to run beside {holder}, {free_ports_advice(is_running=is_running)}"
    return ""


def _kept_from_starting(tables: TableSnapshot, report: HostReport) -> Iterator[str]:
    """Name the services that have no process, and that get none while the ports are taken."""
    taken_names = {port.service for port in report.published if port.is_taken}
    running_ids = {task.service_id for task in tables.tasks if has_process(task)}
    find = index_by_name(tables.services)
    for service in tables.services:
        is_guarded = any(dependency.name in taken_names for dependency in guarded_dependencies(service, find))
        if is_guarded and service.id not in running_ids:
            yield service.name


def _describe_misled_processes(
    processes: Collection[ServiceSpec], failed: Collection[ServiceSpec], report: HostReport
) -> Iterator[str]:
    """These did not wait, because they were running already or their dependency is optional."""
    failed_names = {spec.name for spec in failed}
    for port in report.published:
        dependents = dependents_of(port.service, processes)
        if port.is_taken and port.service in failed_names and dependents:
            names = join_names([spec.name for spec in dependents])
            yield f"{names} may have used the program on port {port.port} instead of {port.service}"
