"""Decides which of the file's ports are meant for the project's own services. It does no I/O.

The hosts of other clusters read the result, and refuse this project's tasks at those ports (`markers.own_ports`).

A service's ports are left out if:

- a command has scaled it to 0, which asks for another server until the service is scaled up or reset;
- its file gives it no replicas, and `--scale` gives it none either;
- its profile is inactive, and it does not run.

Once the project's ports have moved, only the first case counts.
"""

from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct

from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.moved.choose import declared_ports
from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec, replicas_of


class OwnPortFacts(Struct, frozen=True, kw_only=True):
    earlier: OwnPorts  # what the last `up` recorded
    is_running: bool  # the cluster, before this command
    services: Sequence[ServiceSpec]  # every service of the project's files
    selected_names: Collection[str]  # the services that this command starts
    disabled_names: Collection[str] = ()  # the services of inactive profiles
    # The result of `scaled_to_zero_after`. It is computed only if the last `up` recorded a service at 0, to see whether
    # that has been scaled up since. Otherwise it is empty.
    zero_after_command: Collection[str] = ()
    moved: PortTable | None = None  # the new numbers, if `--free-ports` has moved the ports


def scaled_to_zero_after(before: Iterable[str], selected: Iterable[ServiceSpec], options: UpOptions) -> set[str]:
    """Name the services that will have no replicas after this command. `before` are at 0 by earlier commands.

    Each step overrides the ones above it.
    """
    names = {name for name in before if name not in options.reset}
    names |= _zero_in_files(selected)
    names -= _positive_in_options(options)
    names |= _zero_in_options(options)
    return names


def choose_own_ports(facts: OwnPortFacts, options: UpOptions) -> OwnPorts:
    """Return the record that replaces `facts.earlier`."""
    zero_by_user = _zero_by_user(facts, options)
    recorded_ports = facts.earlier.ports if facts.is_running else ()  # their services still run
    if facts.moved is None:
        ports = _unmoved_ports(facts, options, recorded_ports)
    else:
        ports = _moved_ports(facts.moved, facts.selected_names, recorded_ports)
    own_ports = tuple(own for own in ports if own.service not in zero_by_user)
    return OwnPorts(own_ports, tuple(sorted(zero_by_user)))


def _zero_by_user(facts: OwnPortFacts, options: UpOptions) -> set[str]:
    """Name the services that a command has scaled to 0. A 0 in a file is not recorded, because the file may change.

    Without `zero_after_command`, this misses a 0 from `swarmtui scale`. That is harmless, because the running host
    skips every service without replicas (`find_guarded_ports`).
    """
    not_by_files = set(facts.zero_after_command) - _zero_in_files(facts.services)
    return not_by_files | _zero_in_options(options)


def _unmoved_ports(facts: OwnPortFacts, options: UpOptions, recorded_ports: Iterable[OwnPort]) -> list[OwnPort]:
    """Return the file's ports, except those of services to which the files or profiles give no tasks."""
    recorded_names = {own.service for own in recorded_ports}
    disabled_and_idle = {name for name in facts.disabled_names if name not in recorded_names}
    zero_in_files_unless_raised = _zero_in_files(facts.services) - _positive_in_options(options)
    without_tasks = zero_in_files_unless_raised | disabled_and_idle
    ports = declared_ports(spec for spec in facts.services if spec.name not in without_tasks)
    return [OwnPort(port, name) for port, name in ports.items()]


def _moved_ports(moved: PortTable, selected_names: Iterable[str], recorded_ports: Iterable[OwnPort]) -> list[OwnPort]:
    """Return the old numbers, at which a program that has missed the move would reach another server.

    Every service that has moved is listed, even without tasks, because the user has asked for separate ports.
    A port is served if its service runs at the new number: this command starts it, or an earlier one has.
    """
    served_before = (own.service for own in recorded_ports if own.is_served)
    served = {*selected_names, *served_before}
    ports = {change.old: change.service for change in moved.tcp_changes}
    return [OwnPort(port, name, is_served=name in served) for port, name in ports.items()]


def _zero_in_files(services: Iterable[ServiceSpec]) -> set[str]:
    return {spec.name for spec in services if replicas_of(spec.mode) == 0}


def _zero_in_options(options: UpOptions) -> set[str]:
    return {name for name, replicas in options.scale if not replicas}


def _positive_in_options(options: UpOptions) -> set[str]:
    return {name for name, replicas in options.scale if replicas}
