"""Decides which of the file's ports are meant for the project's own services. It does no I/O.

`up` records them, and other clusters then refuse this project's tasks at those ports (`markers.own_ports`).
"""

from collections.abc import Collection, Sequence

from msgspec import Struct

from swarmtui.commands.ports.moved.choose import declared_ports
from swarmtui.commands.ports.zero_replica_rules import ZeroReplicas
from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec


class OwnPortFacts(Struct, frozen=True, kw_only=True):
    services: Sequence[ServiceSpec]  # of the project's files, also those that are not selected
    selected_names: Collection[str]  # the services that this command starts
    disabled_names: Collection[str]  # the services of inactive profiles
    zero: ZeroReplicas  # the services that the files or `up --scale` leave without replicas
    recorded_ports: Sequence[OwnPort]  # of the last `up`, if its cluster still runs
    moved: PortTable | None  # the new numbers, if `--free-ports` has moved the ports


def choose_own_ports(facts: OwnPortFacts) -> OwnPorts:
    """Return the record that replaces the last one."""
    ports = _unmoved_ports(facts) if facts.moved is None else _old_ports(facts, facts.moved)
    return OwnPorts(tuple(ports), scaled_to_zero=tuple(sorted(facts.zero.by_commands)))


def _unmoved_ports(facts: OwnPortFacts) -> list[OwnPort]:
    """Return the file's ports. If a service is not meant to run, the user may want another server at its port."""
    # An earlier `up --profile` may have started a service that this one leaves running. It then has a recorded port.
    recorded_names = {own.service for own in facts.recorded_ports}
    disabled_and_idle = {name for name in facts.disabled_names if name not in recorded_names}
    without_tasks = facts.zero.by_commands | facts.zero.by_files | disabled_and_idle
    ports = declared_ports(spec for spec in facts.services if spec.name not in without_tasks)
    return [OwnPort(port, name) for port, name in ports.items()]


def _old_ports(facts: OwnPortFacts, moved: PortTable) -> list[OwnPort]:
    """Return the old numbers of the moved ports, at which a program that has missed the move would find another server.

    `--free-ports` asks to stay apart from other clusters, so only an explicit `up --scale db=0` leaves a port out.
    """
    ports = {change.old: change.service for change in moved.tcp_changes if change.service not in facts.zero.by_commands}
    served_names = _served_names(facts)
    return [OwnPort(port, name, is_served=name in served_names) for port, name in ports.items()]


def _served_names(facts: OwnPortFacts) -> set[str]:
    """Name the services that an `up` has selected since the cluster started, including this one.

    `up --no-deps web` lets web use another cluster's db only if no `up` has selected ours.
    """
    served_before = {own.service for own in facts.recorded_ports if own.is_served}
    return served_before.union(facts.selected_names)
