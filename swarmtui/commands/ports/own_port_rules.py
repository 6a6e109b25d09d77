"""Decides which of the file's ports are meant for the project's own services. It does no I/O.

Other clusters refuse this project's tasks at the recorded ports (`markers.own_ports`).
So a port is left out if the user may want another server there:

The service                                     Without --free-ports  With --free-ports
has 0 replicas by `up --scale`                  left out              left out
has 0 replicas in its file                      left out              recorded
is in an inactive profile, and is not recorded  left out              recorded
any other                                       recorded              recorded

`--free-ports` asks to stay apart from other clusters, so then only an explicit `--scale db=0` allows their server.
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
    # A service with a recorded port is taken to run. An earlier `up --profile` has started it, and this one leaves it.
    recorded_names = {own.service for own in facts.recorded_ports}
    disabled_and_idle = {name for name in facts.disabled_names if name not in recorded_names}
    left_out = facts.zero.by_commands | facts.zero.by_files | disabled_and_idle
    ports = declared_ports(spec for spec in facts.services if spec.name not in left_out)
    return [OwnPort(port, name) for port, name in ports.items()]


def _old_ports(facts: OwnPortFacts, moved: PortTable) -> list[OwnPort]:
    """Return the old numbers, at which a program that has missed the move would reach another server.

    After `up --no-deps web`, web may use another cluster's db, unless an `up` has selected ours.
    `is_served` records that, for `is_meant` in `host/network/guard.py`.
    """
    served_before = (own.service for own in facts.recorded_ports if own.is_served)
    served = {*facts.selected_names, *served_before}
    ports = {change.old: change.service for change in moved.tcp_changes if change.service not in facts.zero.by_commands}
    return [OwnPort(port, name, is_served=name in served) for port, name in ports.items()]
