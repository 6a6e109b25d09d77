"""Decides which of the file's ports are meant for the project's own services. It does no I/O.

The user asks for another server by scaling its service to 0. That lasts until the service is scaled up or reset.
A service of an inactive profile has no port either, unless it runs or the project's ports have moved.
"""

from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct

from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.moved.choose import declared_ports
from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec, replicas_of


class OwnPortFacts(Struct, frozen=True, kw_only=True):
    earlier: OwnPorts
    is_running: bool  # the cluster, before this command
    services: Sequence[ServiceSpec]  # all of the project's files
    selected_names: Collection[str]
    disabled_names: Collection[str] = ()  # the services of inactive profiles
    scaled_to_zero: Collection[str] = ()  # as `scaled_to_zero_after` returns them
    moved: PortTable | None = None


def scaled_to_zero_after(before: Iterable[str], selected: Iterable[ServiceSpec], options: UpOptions) -> set[str]:
    """Name the services that will have no replicas after this command. `before` names those that have none now.

    `--scale` overrides the files, and they override `before`.
    """
    names = set(before).difference(options.reset)
    names |= _without_replicas(selected)
    names -= {name for name, replicas in options.scale if replicas}
    return names | _named_with_zero(options)


def choose_own_ports(facts: OwnPortFacts, options: UpOptions) -> OwnPorts:
    # What only a file has scaled to 0 is not remembered, because the file may change.
    remembered_zero = (set(facts.scaled_to_zero) - _without_replicas(facts.services)) | _named_with_zero(options)
    ports_in_use = facts.earlier.ports if facts.is_running else ()
    if facts.moved is None:
        ports = _unmoved_ports(facts, ports_in_use)
    else:
        ports = _moved_ports(facts.moved, facts.selected_names, ports_in_use)
    own_ports = tuple(own for own in ports if own.service not in remembered_zero)
    return OwnPorts(own_ports, tuple(sorted(remembered_zero)))


def _unmoved_ports(facts: OwnPortFacts, ports_in_use: Iterable[OwnPort]) -> list[OwnPort]:
    """`is_served` is False for all of them, because it marks a service that runs at a new number."""
    disabled = set(facts.disabled_names).difference(own.service for own in ports_in_use)
    without_tasks = _without_replicas(facts.services) | disabled
    ports = declared_ports(spec for spec in facts.services if spec.name not in without_tasks)
    return [OwnPort(port, name, is_served=False) for port, name in ports.items()]


def _moved_ports(moved: PortTable, selected_names: Iterable[str], ports_in_use: Iterable[OwnPort]) -> list[OwnPort]:
    """Return the old numbers, at which a program that has missed the move would reach another server."""
    served = {*selected_names, *(own.service for own in ports_in_use if own.is_served)}
    ports = {change.old: change.service for change in moved.tcp_changes}
    return [OwnPort(port, name, is_served=name in served) for port, name in ports.items()]


def _without_replicas(services: Iterable[ServiceSpec]) -> set[str]:
    return {spec.name for spec in services if replicas_of(spec.mode) == 0}


def _named_with_zero(options: UpOptions) -> set[str]:
    return {name for name, replicas in options.scale if not replicas}
