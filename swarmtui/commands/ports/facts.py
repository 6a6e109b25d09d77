"""Finds what `up` must know of the project's ports before it starts anything: a reason to refuse, and warnings."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.choose import fixed_ports
from swarmtui.commands.ports.missing_addresses import step_before_move
from swarmtui.commands.ports.other_checkouts import describe_shared_ports, describe_unmovable_service, find_shared_ports
from swarmtui.commands.ports.taken_port import dependencies_among, dependents_of
from swarmtui.commands.ports.taken_ports import find_other_cluster, find_taken_by_clusters, other_cluster_advice
from swarmtui.objects.fixed_ports import auto_port_hint, fixed_target_port
from swarmtui.objects.moved_ports.table import settings_with_local_ports, uses_host_network
from swarmtui.objects.specs import PortConfig, ServiceSpec


class PortFacts(Struct, frozen=True):
    problem: str = ""
    warnings: tuple[str, ...] = ()


async def read_port_facts(context: Context, project: LoadedProject, *, is_running: bool) -> PortFacts:
    """On a running cluster, `commands.apply` holds back the services whose dependency has lost its port."""
    shared_ports = await find_shared_ports(context, project, project.services.values())
    warnings = describe_shared_ports(shared_ports, project, is_running=is_running)
    problem = "" if is_running else await _describe_taken_dependency(context, project)
    if project.ports is not None:
        from swarmtui.commands.ports.old_ports import describe_old_ports  # most projects move no ports

        problem = await _describe_taken_program_port(context, project, is_running=is_running) or problem
        problem = problem or describe_unmovable_service(shared_ports, project.services, project.ports.table)
        warnings += _describe_fixed_ports(project)
        warnings += await describe_old_ports(context, project, project.services.values())
    return PortFacts(problem, tuple(warnings))


async def _describe_taken_dependency(context: Context, project: LoadedProject) -> str:
    """Describe a dependency's published port that another cluster holds, or return ""."""
    services = project.services.values()
    for taken in await find_taken_by_clusters(
        context, dependencies_among(project.services, services), project.directory
    ):
        step = step_before_move(context, project, taken.service, taken.port)
        advice = other_cluster_advice(taken, project.services[taken.service], is_running=False, first_step=step)
        return f"{taken}, and {describe_dependents(taken.service, taken.port, services)}; {advice}"
    return ""


def describe_dependents(name: str, port: int, services: Iterable[ServiceSpec]) -> str:
    """Say what it means for the dependents of the service `name` that another cluster holds its port."""
    dependents = dependents_of(name, services)
    if callers := [spec for spec in dependents if _may_use_published_port(spec, port)]:
        return f"{callers[-1].name} would connect to that cluster"
    return f"{dependents[-1].name} depends on {name}"


def _may_use_published_port(spec: ServiceSpec, port: int) -> bool:
    """A container reaches its dependencies through its own network, unless a setting leads it to this machine."""
    return uses_host_network(spec.task_template) or any(
        found == port for found, _ in settings_with_local_ports(spec, {})
    )


async def _describe_taken_program_port(context: Context, project: LoadedProject, *, is_running: bool) -> str:
    """Describe a port that a program binds itself and that is taken, or return "". Its callers would reach the holder.

    On a running cluster only another cluster counts, because the user may be running the service by hand.
    """
    machine = context.machine
    for name, spec in project.services.items():
        for config in filter(fixed_target_port, spec.endpoint_spec.ports):
            port = config.target_port
            holder = await find_other_cluster(context, port, project.directory)
            if holder is None and not is_running and await machine.is_port_open(port):
                holder = machine.find_port_holder(port)
            if holder is None:
                continue
            return f"{_cannot_move(name, port)}, and it is taken by {holder}; {_how_to_move(project, name, port)}"
    return ""


def _describe_fixed_ports(project: LoadedProject) -> Iterator[str]:
    for port, name in fixed_ports(project.services.values()).items():
        yield f"{_cannot_move(name, port)}; {_how_to_move(project, name, port)}"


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
