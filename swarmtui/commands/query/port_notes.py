"""Describes assigned and taken ports, and published ports that are not listening or have stalled connections."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from swarmtui.client.silent_tasks import closed_slot_ports
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.listings import format_number_range
from swarmtui.commands.query.views import fetch
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.health.troubles import port_trouble_text
from swarmtui.objects.addresses import slot_port, slot_ports
from swarmtui.objects.fixed_ports import fixed_target_port
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport


async def show_assigned_ports(context: Context) -> None:
    """Print the `PORT` assigned to each Procfile process, which the user cannot see in any project file."""
    services = (await fetch(context, "service")).services
    assigned = sorted((slot_ports(service.spec), service.name) for service in services if not service.stopped)
    if words := [f"{name} {format_number_range(ports)}" for ports, name in assigned if ports]:
        context.out.show(Note(f"assigned PORT: {', '.join(words)}"))


def show_taken_ports(context: Context, service: Service, tasks: Iterable[Task]) -> None:
    """Warn if a program outside the cluster listens on a port that the service's process is meant to bind.

    The task may keep retrying, and then seems to work because the other program answers. This is no failure, because a
    task need not use its port. Only the first running replica is checked, as a check can scan all processes.
    """
    running = (task for task in tasks if task.status.state is TaskState.RUNNING and not task.spec.is_container)
    task = min(running, key=lambda task: task.slot, default=None)
    if task is None or not task.status.pid:
        return
    ports = {fixed_target_port(port) for port in service.spec.endpoint_spec.ports if port.protocol == "tcp"}
    if not closed_slot_ports([task]):
        ports.add(slot_port(task.spec, task.slot))
    for port in sorted(filter(None, ports)):
        holder = context.machine.describe_other_port_holder(port, task.status.pid)
        if not holder:
            continue
        directory = context.machine.cluster_at_port(port)
        if directory is None or not is_same_directory(directory, context.cluster.directory):
            context.out.show(Note(f"port {port} of {task.name} is taken by {holder}"))


def pending_ports(report: HostReport) -> list[int]:
    """Return the published ports that are not listening yet but have no error."""
    return [entry.port for entry in report.published if not (entry.listening or entry.trouble or entry.is_killed)]


def port_problems(report: HostReport, ports: Collection[int] | None = None) -> list[str]:
    """Describe the problems of these published ports, or of all if `ports` is None."""
    entries = (entry for entry in report.published if ports is None or entry.port in ports)
    return [port_trouble_text(entry) for entry in entries if entry.trouble]


async def show_port_problems(context: Context, ports: Collection[int]) -> None:
    """Print a note for each of these ports that has a problem, unless the host process is unreachable."""
    if not ports:
        return
    try:
        report = await context.cluster.host.report()
    except ExpectedError:
        return
    for text in port_problems(report, ports):
        context.out.show(Note(text))
