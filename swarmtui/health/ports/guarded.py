"""Decides at which ports the cluster of another checkout must refuse this project's tasks, and the program of `run`.

Two checkouts both give 5432 to their `db`, but only the first can listen there. The guard keeps the second one's
programs out of the first one's database (`host.network.guard`), unless the user asks for that database.
"""

from collections.abc import Collection

from swarmtui.health.ports.watched import WatchedPort
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.specs import replicas_of


def choose_guarded_ports(
    declared: Collection[DeclaredPort],
    stored: Collection[Service],
    table: PortTable,
    also_at_zero: Collection[str] = (),
) -> dict[int, WatchedPort]:
    """Return the ports at which the user expects the project's own server, by their numbers.

    `also_at_zero` names the services that have 0 replicas although `stored` does not show it.
    """
    at_zero = {service.name for service in stored if replicas_of(service.mode) == 0}.union(also_at_zero)
    deployed = {service.name for service in stored if not service.left_out}  # all but those that `up` keeps stopped
    deployed_numbers = {port.number for port in declared if port.service in deployed}
    new_numbers = {change.old: change.new for change in table.tcp_changes}
    guarded = {}
    for port in declared:
        if port.service in at_zero:
            continue  # Unlike a stop, this says that the user wants another server.
        new_number = new_numbers.get(port.number, 0)
        if port.service in deployed:
            guarded[port.number] = WatchedPort(port.service, new_number, is_served=new_number != 0)
        elif port.number in deployed_numbers:
            continue  # Two services share this port, as in two profiles. The deployed one decides, even at 0.
        elif not port.is_optional:  # as after `up web`, which has not started db
            guarded[port.number] = WatchedPort(port.service, new_number)
    return guarded
