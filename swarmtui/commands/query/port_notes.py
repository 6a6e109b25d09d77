"""Describes assigned ports, and published ports that are not listening yet or that another program shares."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.listings import format_number_range
from swarmtui.commands.query.views import fetch
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.objects.addresses import slot_ports
from swarmtui.util import loopback
from swarmtui.wire.host_calls import HostReport


async def show_assigned_ports(context: Context) -> None:
    """Print the `PORT` assigned to each Procfile process, which the user cannot see in any project file."""
    services = (await fetch(context, "service")).services
    assigned = sorted((slot_ports(service.spec), service.name) for service in services if not service.stopped)
    if words := [f"{name} {format_number_range(ports)}" for ports, name in assigned if ports]:
        context.out.show(Note(f"assigned PORT: {', '.join(words)}"))


def describe_ipv6_holders(context: Context, report: HostReport, is_selected: Callable[[str], bool]) -> Iterator[str]:
    """Yield a warning for each port of a selected service on which a program outside the cluster listens at ::1."""
    for published in report.published:
        if not published.is_held_on_ipv6 or not is_selected(published.service):
            continue
        port = published.port
        holder = context.machine.find_port_holder(port, loopback.IPV6)
        if holder.cluster is None or not is_same_directory(holder.cluster, context.cluster.directory):
            yield (
                f"warning: port {port} of {published.service} is taken at [::1] by {holder}, so localhost:{port} may "
                f"lead there; stop that program, or connect to {loopback.IPV4}:{port}"
            )


def pending_ports(report: HostReport) -> list[int]:
    """Return the published ports that are not listening yet but have no error."""
    return [entry.port for entry in report.published if not (entry.listening or entry.trouble or entry.is_killed)]
