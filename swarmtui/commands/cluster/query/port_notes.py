"""Describes published ports that are not listening yet or that another program shares."""

from collections.abc import Callable, Iterator

from swarmtui.commands.framework.context import Context
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.util import loopback
from swarmtui.wire.host_calls import HostReport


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
