"""Finds what `up` must know of the project's ports before it starts anything: a reason to refuse, and warnings."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from msgspec import Struct

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.inherited import inherited_variables
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.apply import describe_old_ports_left
from swarmtui.commands.ports.choose import fixed_ports
from swarmtui.commands.ports.other_checkouts import describe_shared_ports, describe_unmovable_service, find_shared_ports
from swarmtui.commands.ports.taken_ports import (
    dependencies_among,
    dependents_of,
    find_taken_ports,
    other_cluster_at,
)
from swarmtui.objects.fixed_ports import auto_port_hint, fixed_target_port
from swarmtui.objects.moved_ports.table import PortTable, variables_with_local_url
from swarmtui.objects.specs import PortConfig
from swarmtui.parsing.tables import join_names


class PortFacts(Struct, frozen=True):
    problem: str = ""
    warnings: tuple[str, ...] = ()


async def read_port_facts(context: Context, project: LoadedProject, *, is_running: bool) -> PortFacts:
    """On a running cluster, `commands.apply` holds back the services whose dependency has lost its port."""
    shared_ports = await find_shared_ports(context, project, project.services.values())
    warnings = describe_shared_ports(shared_ports, project, is_running=is_running)
    problem = "" if is_running else await _describe_taken_dependency(context, project)
    if project.ports is not None:
        problem = await _describe_taken_program_port(context, project, is_running=is_running) or problem
        problem = problem or describe_unmovable_service(shared_ports, project.services, project.ports.table)
        warnings += _describe_what_stays(context, project, project.ports.table)
        warnings += await _describe_held_old_ports(context, project.ports.table)
    return PortFacts(problem, tuple(warnings))


async def _describe_taken_dependency(context: Context, project: LoadedProject) -> str:
    """Describe a dependency's published port that another cluster holds, or return ""."""
    services = project.services.values()
    for taken in await find_taken_ports(context, dependencies_among(project.services, services), project.directory):
        dependent = dependents_of(taken.service, services)[-1].name
        return f"{taken}, and {dependent} would connect to that cluster; {taken.advice(is_running=False)}"
    return ""


async def _describe_taken_program_port(context: Context, project: LoadedProject, *, is_running: bool) -> str:
    """Describe a port that a program binds itself and that is taken, or return "". Its callers would reach the holder.

    On a running cluster only another cluster counts, because the user may be running the service by hand.
    """
    machine = context.machine
    for name, spec in project.services.items():
        for config in filter(fixed_target_port, spec.endpoint_spec.ports):
            port = config.target_port
            if cluster := await other_cluster_at(context, port, project.directory):
                holder = f"the cluster in {cluster}"
            elif not is_running and await machine.is_port_open(port):
                holder = machine.describe_port_holder(port) or "another program"
            else:
                continue
            return f"{_cannot_move(name, port)}, and it is taken by {holder}; {_how_to_move(project, name, port)}"
    return ""


def _describe_what_stays(context: Context, project: LoadedProject, table: PortTable) -> Iterator[str]:
    """Yield a warning for each port that cannot move, and for each variable that still has an old port."""
    assert project.file is not None
    for port, name in fixed_ports(project.services.values()).items():
        yield f"{_cannot_move(name, port)}; {_how_to_move(project, name, port)}"
    from_dot_env = inherited_variables(project.file, project.env_file.parent, shell={})
    yield from describe_old_ports_left(project.file, table, from_dot_env)
    containers = (spec for spec in project.services.values() if spec.task_template.is_container)
    for spec, change in product(containers, table.tcp_changes):
        if names := variables_with_local_url(spec, change.old):
            yield (
                f"{spec.name} still has port {change.old} in {', '.join(names)}, because localhost is the container "
                f"itself; a browser that follows such a link does not reach this checkout's {change.service}"
            )


def _cannot_move(name: str, port: int) -> str:
    return f"port {port} of {name} cannot move, because the program listens on it itself"


def _how_to_move(project: LoadedProject, name: str, port: int) -> str:
    """Advise to publish the number that the file has, and not the one that it has moved to."""
    assert project.ports is not None
    configs = project.services[name].endpoint_spec.ports
    published = next((config.published_port for config in configs if config.target_port == port), port)
    changes = project.ports.table.changes
    old = next((change.old for change in changes if change.new == published), published)
    return auto_port_hint(PortConfig(old))


async def _describe_held_old_ports(context: Context, table: PortTable) -> list[str]:
    """Return a warning for each program that holds old ports. An address in a program's code still leads there."""
    ports_by_holder: dict[str, dict[int, str]] = {}
    for change in table.tcp_changes:
        if await context.machine.is_port_open(change.old):
            holder = context.machine.describe_port_holder(change.old) or "another program"
            ports_by_holder.setdefault(holder, {})[change.old] = f"{change.old} of {change.service}"
    return [
        f"{holder} holds the old {'port' if len(ports) == 1 else 'ports'} {join_names(list(ports.values()))}; "
        "a port in your code, in a configuration file or in a library's defaults still leads there"
        for holder, ports in ports_by_holder.items()
    ]
