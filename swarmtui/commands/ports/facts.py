"""Finds what `up` must know of the project's ports before it starts anything: a reason to refuse, and warnings."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from msgspec import Struct

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import fixed_ports
from swarmtui.commands.ports.moved.missing_addresses import step_before_move
from swarmtui.commands.ports.problems import FixedPort, PortProblem, TakenDependency, TakenFixedPort, UndeclaredPort
from swarmtui.commands.ports.taken.by_cluster import find_other_cluster, find_taken_by_clusters, other_cluster_advice
from swarmtui.commands.ports.taken.other_checkouts import SharedPort, describe_shared_ports, find_shared_ports
from swarmtui.commands.ports.taken.port import dependencies_among
from swarmtui.objects.fixed_ports import fixed_target_port
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec


class PortFacts(Struct, frozen=True):
    problem: PortProblem | None = None
    warnings: tuple[str, ...] = ()


async def read_port_facts(context: Context, project: LoadedProject, *, is_running: bool) -> PortFacts:
    """On a running cluster, `commands.apply` holds back the services whose dependency's port is taken."""
    services = project.services.values()
    shared_ports = await find_shared_ports(context, project, services)
    warnings = describe_shared_ports(shared_ports, project, is_running=is_running)
    taken_dependency = None if is_running else await _find_taken_dependency(context, project)
    if project.ports is None:
        return PortFacts(taken_dependency, tuple(warnings))

    from swarmtui.commands.ports.moved.warnings import describe_old_ports  # most projects move no ports

    table = project.ports.table
    taken_fixed_port = await _find_taken_fixed_port(context, project, table, is_running=is_running)
    undeclared_port = _find_undeclared_port(shared_ports, project.services, table)
    for port, name in fixed_ports(services).items():
        fixed = _fixed_port(project.services[name], port, table)
        warnings.append(f"{fixed.fact}; {fixed.advice}")
    warnings += await describe_old_ports(context, project, services)
    return PortFacts(taken_fixed_port or taken_dependency or undeclared_port, tuple(warnings))


async def _find_taken_dependency(context: Context, project: LoadedProject) -> TakenDependency | None:
    services = project.services.values()
    dependencies = dependencies_among(project.services, services)
    for taken in await find_taken_by_clusters(context, dependencies, project.directory):
        step = step_before_move(context, project, taken.service, taken.port)
        advice = other_cluster_advice(taken, project.services[taken.service], is_running=False, first_step=step)
        return TakenDependency(taken, services, advice)
    return None


async def _find_taken_fixed_port(
    context: Context, project: LoadedProject, table: PortTable, *, is_running: bool
) -> TakenFixedPort | None:
    """On a running cluster only another cluster counts, because the user may be running the service by hand."""
    machine = context.machine
    for spec in project.services.values():
        for config in filter(fixed_target_port, spec.endpoint_spec.ports):
            port = config.target_port
            holder = await find_other_cluster(context, port, project.directory)
            if holder is None and not is_running and await machine.is_port_open(port):
                holder = machine.find_port_holder(port)
            if holder is not None:
                return TakenFixedPort(_fixed_port(spec, port, table), holder)
    return None


def _find_undeclared_port(
    shared_ports: Iterable[SharedPort], service_names: Collection[str], table: PortTable
) -> UndeclaredPort | None:
    for shared in shared_ports:
        name = shared.holder.bound_by
        if name in service_names and shared.may_change_data:
            declared = next((change.old for change in table.tcp_changes if change.service == name), 0)
            return UndeclaredPort(shared, declared)
    return None


def _fixed_port(spec: ServiceSpec, port: int, table: PortTable) -> FixedPort:
    """The advice needs the published number that the file has, and not the one that it has moved to."""
    configs = spec.endpoint_spec.ports
    published = next((config.published_port for config in configs if config.target_port == port), port)
    old = next((change.old for change in table.changes if change.new == published), published)
    return FixedPort(spec.name, port, old)
