"""The warnings of `up` and `run` about what may still lead to the old ports of a project that has new ones."""

import re
from collections.abc import Collection, Mapping, Sequence

import attrs

from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.guarded import refuses_our_tasks
from swarmtui.commands.local.ports.moved.missing_addresses import find_callers_without_address
from swarmtui.commands.local.ports.moved.old_addresses import (
    describe_old_addresses,
    describe_typed_ports,
    find_old_addresses,
)
from swarmtui.commands.workspace.loading.inherited import inherited_variables
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.health.port_advice import add_variable_advice
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.image_label import with_container
from swarmtui.objects.moved_ports.table import MovedPort
from swarmtui.objects.programs import with_only_main_program
from swarmtui.objects.service_calls import is_private
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.prose import join_names
lazy from swarmtui.commands.framework.machine_api import Machine

_ADDRESS_WORD = re.compile(r"PORT|HOST|SERVER|ADDR|URL|URI|DSN|localhost|127\.0\.0\.1")


async def describe_old_ports(
    place: Place,
    machine: Machine,
    project: LoadedProject,
    services: Collection[ServiceSpec],
    without_replicas: Collection[str] = (),
) -> list[str]:
    """Return the warnings for these services of the project, which have the new numbers.

    The user may want the server at the old port of a service `without_replicas`, so its holder gets no warning.
    """
    file = project.file
    ports = project.ports
    assert file is not None
    assert ports is not None
    inherited = inherited_variables(file, project.env_file.parent, place.environment)
    inherited = _without_unrelated(inherited, inherited_variables(file, project.env_file.parent, shell={}))
    found = (
        address
        for spec in services
        for address in find_old_addresses(
            spec, ports.table, inherited, ports.services.values(), file.builds.get(spec.name)
        )
    )
    return [
        *describe_old_addresses(found),
        *await _describe_holders(place, machine, project, services, without_replicas),
    ]


async def describe_old_ports_of_run(
    place: Place,
    machine: Machine,
    project: LoadedProject,
    service: ServiceSpec,
    command: Sequence[str],
    overrides: Mapping[str, str],
) -> list[str]:
    """Return the warnings for `run`. A `command` replaces the service's own, and no other program runs."""
    assert project.ports is not None
    container = with_only_main_program(service.task_template.container_spec)
    variables = (*container.env, *(f"{name}={value}" for name, value in overrides.items()))
    container = attrs.evolve(container, args=() if command else container.args, env=variables)
    as_run = with_container(service, container)
    typed = describe_typed_ports(project.ports.table, as_run.task_template, command)
    return [*typed, *await describe_old_ports(place, machine, project, [as_run])]


def _without_unrelated(inherited: Mapping[str, str], dot_env: Mapping[str, str]) -> dict[str, str]:
    """Leave out the shell's variables that are not about addresses, such as `HISTSIZE=5000`."""
    return {
        name: value for name, value in inherited.items() if name in dot_env or _ADDRESS_WORD.search(f"{name}={value}")
    }


async def _describe_holders(
    place: Place,
    machine: Machine,
    project: LoadedProject,
    services: Collection[ServiceSpec],
    without_replicas: Collection[str],
) -> list[str]:
    """Return a warning for each program that holds old ports, but only from the command that chooses their numbers."""
    assert project.ports is not None
    changes_by_holder: dict[PortHolder, list[MovedPort]] = {}
    ports = (port for spec in project.ports.services.values() for port in spec.endpoint_spec.ports)
    private_numbers = {port.published_port for port in ports if is_private(port)}  # no program's code has these
    new_numbers = set(project.ports.new_numbers) - private_numbers
    for change in project.ports.table.tcp_changes:
        if change.service in without_replicas:
            continue
        if change.new in new_numbers and await machine.is_port_open(change.old):
            changes_by_holder.setdefault(machine.find_port_holder(change.old), []).append(change)
    warnings = []
    for holder, changes in changes_by_holder.items():
        held = {change.old: f"{change.old} of {change.service}" for change in changes}
        problem = f"{holder} holds the old {'port' if len(held) == 1 else 'ports'} {join_names(list(held.values()))}"
        steps = [
            add_variable_advice(change.service, change.old, callers)
            for change in changes
            if (callers := find_callers_without_address(place, project, change.service, services))
        ]
        if not refuses_our_tasks(machine, holder):
            risk = "a port in your code, in a configuration file or in a library's defaults still leads there"
            warnings.append("; ".join([problem, risk, *steps]))
        elif steps:
            warnings.append("; ".join([f"{problem}, and refuses this project's tasks there", *steps]))
    return warnings
