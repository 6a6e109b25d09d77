"""Describes assigned ports, and published ports that are not listening yet."""

from __future__ import annotations

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.listings import format_number_range
from swarmtui.commands.query.views import fetch
from swarmtui.objects.addresses import slot_ports
from swarmtui.wire.host_calls import HostReport


async def show_assigned_ports(context: Context) -> None:
    """Print the `PORT` assigned to each Procfile process, which the user cannot see in any project file."""
    services = (await fetch(context, "service")).services
    assigned = sorted((slot_ports(service.spec), service.name) for service in services if not service.stopped)
    if words := [f"{name} {format_number_range(ports)}" for ports, name in assigned if ports]:
        context.out.show(Note(f"assigned PORT: {', '.join(words)}"))


def pending_ports(report: HostReport) -> list[int]:
    """Return the published ports that are not listening yet but have no error."""
    return [entry.port for entry in report.published if not (entry.listening or entry.trouble or entry.is_killed)]
