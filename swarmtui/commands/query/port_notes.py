"""Describes assigned and taken ports, and published ports that are not listening yet."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.listings import format_number_range
from swarmtui.commands.query.views import fetch
from swarmtui.health.ports import needs_taken_port, silent_port_trouble
from swarmtui.objects.addresses import fixed_process_ports, slot_ports
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.platforms import sock_diag
from swarmtui.wire.host_calls import HostReport, SilentPort


async def show_assigned_ports(context: Context) -> None:
    """Print the `PORT` assigned to each Procfile process, which the user cannot see in any project file."""
    services = (await fetch(context, "service")).services
    assigned = sorted((slot_ports(service.spec), service.name) for service in services if not service.stopped)
    if words := [f"{name} {format_number_range(ports)}" for ports, name in assigned if ports]:
        context.out.show(Note(f"assigned PORT: {', '.join(words)}"))


class TakenPort(Struct, frozen=True):
    """A port of a running task on which another program listens."""

    task: Task
    port: SilentPort
    other_ports: Sequence[int]  # those on which the task listens

    @property
    def is_needed(self) -> bool:
        return needs_taken_port(self.task, self.port.port, listens_elsewhere=bool(self.other_ports))

    @property
    def note(self) -> str:
        """What to say if the port is not needed. A server such as Vite moves to another, so its `$PORT` misleads."""
        port = self.port
        text = silent_port_trouble(port).text
        if self.other_ports:
            numbers = ", ".join(map(str, self.other_ports))
            return f"{port.task} listens on port {numbers}; its $PORT ({port.port}) belongs to {port.holder}"
        return f"{text}; that matters only if {port.service} uses its $PORT"


def find_taken_ports(context: Context, tasks: Iterable[Task]) -> list[TakenPort]:
    """Return the ports that one service's process is meant to bind, but on which something else listens.

    The task may keep retrying, and then seems to work because the other program answers. Only the first running replica
    is checked, as a check can scan all processes.
    """
    task = min(filter(is_running, tasks), key=lambda task: task.slot, default=None)
    if task is None or not task.status.pid:
        return []
    taken_ports = []
    for port in _possibly_open_ports(fixed_process_ports(task)):
        if conflict := context.machine.find_port_conflict(port, task.status.pid):
            silent = SilentPort(task.service_name, task.name, port, holder=conflict.holder)
            taken_ports.append(TakenPort(task, silent, conflict.other_ports))
    return taken_ports


def _possibly_open_ports(ports: Sequence[int]) -> Sequence[int]:
    """Leave out the ports on which nothing listens, where the kernel lists all listeners."""
    if not ports or not sock_diag.is_available():
        return ports
    listening = {listener.port for listener in sock_diag.listeners()}
    return [port for port in ports if port in listening]


def pending_ports(report: HostReport) -> list[int]:
    """Return the published ports that are not listening yet but have no error."""
    return [entry.port for entry in report.published if not (entry.listening or entry.trouble or entry.is_killed)]
