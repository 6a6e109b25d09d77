"""Decides which of the file's ports are meant for the project's own services. It does no I/O.

The hosts of other clusters read the result, and refuse this project's tasks at those ports (`markers.own_ports`).
So a port is left out where the user may want another server, as after `up --scale db=0`.
A later `stop db` or `scale db=0` changes no record: our host then stops watching that port (`find_guarded_ports`).
"""

from collections.abc import Collection, Sequence

from msgspec import Struct

from swarmtui.commands.ports.moved.choose import declared_ports
from swarmtui.commands.ports.zero_replicas import ZeroReplicas
from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec


class OwnPortFacts(Struct, frozen=True, kw_only=True):
    services: Sequence[ServiceSpec]  # of the project's files, also those that are not selected
    selected_names: Collection[str]  # the services that this command starts
    disabled_names: Collection[str]  # the services of inactive profiles
    zero: ZeroReplicas  # the services without replicas after this command
    recorded_ports: Sequence[OwnPort]  # of the last `up`, if its cluster still runs
    moved: PortTable | None  # the new numbers, if `--free-ports` has moved the ports


def choose_own_ports(facts: OwnPortFacts) -> OwnPorts:
    """Return the record that replaces the last one."""
    ports = _unmoved_ports(facts) if facts.moved is None else _moved_ports(facts, facts.moved)
    own_ports = tuple(own for own in ports if own.service not in facts.zero.by_commands)
    return OwnPorts(own_ports, scaled_to_zero=tuple(sorted(facts.zero.by_commands)))


def _unmoved_ports(facts: OwnPortFacts) -> list[OwnPort]:
    """Return the file's ports, except those of services to which the files or profiles give no tasks."""
    # An earlier `up --profile` may have started a service that this one leaves running.
    recorded_names = {own.service for own in facts.recorded_ports}
    disabled_and_idle = {name for name in facts.disabled_names if name not in recorded_names}
    without_tasks = facts.zero.by_files | disabled_and_idle
    ports = declared_ports(spec for spec in facts.services if spec.name not in without_tasks)
    return [OwnPort(port, name) for port, name in ports.items()]


def _moved_ports(facts: OwnPortFacts, moved: PortTable) -> list[OwnPort]:
    """Return the old numbers, at which a program that has missed the move would reach another server.

    Services without tasks are listed too, because the user has asked for separate ports.
    A port is served if this command or an earlier one has selected its service, which then has the new number.
    There, even a task that was started with `--no-deps` is refused.
    """
    served_before = (own.service for own in facts.recorded_ports if own.is_served)
    served = {*facts.selected_names, *served_before}
    ports = {change.old: change.service for change in moved.tcp_changes}
    return [OwnPort(port, name, is_served=name in served) for port, name in ports.items()]
