"""The reasons for which `up` refuses to start, because a service would reach another server instead of its own."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from msgspec import Struct

from swarmtui.commands.ports.taken.other_checkouts import SharedPort
from swarmtui.commands.ports.taken.port import TakenPort, dependents_of
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.fixed_ports import auto_port_hint
from swarmtui.objects.moved_ports.table import settings_with_local_ports, uses_host_network
from swarmtui.objects.specs import PortConfig, ServiceSpec


class TakenDependency(Struct, frozen=True):
    """Another cluster holds the published port of a service on which others depend."""

    taken: TakenPort
    services: Collection[ServiceSpec]
    advice: str

    def __str__(self) -> str:
        effect = describe_dependents(self.taken.service, self.taken.port, self.services)
        return f"{self.taken}, and {effect}; {self.advice}"


class FixedPort(Struct, frozen=True):
    """A port that a program binds itself, which --free-ports cannot move. `published` is its number in the file."""

    service: str
    port: int
    published: int

    @property
    def fact(self) -> str:
        return f"port {self.port} of {self.service} cannot move, because the program listens on it itself"

    @property
    def advice(self) -> str:
        return auto_port_hint(PortConfig(self.published))


class TakenFixedPort(Struct, frozen=True):
    """With --free-ports, a fixed port is taken, so its callers would reach the holder."""

    fixed: FixedPort
    holder: PortHolder

    def __str__(self) -> str:
        return f"{self.fixed.fact}, and it is taken by {self.holder}; {self.fixed.advice}"


class UndeclaredPort(Struct, frozen=True):
    """With --free-ports, a service of two checkouts binds a port that no file declares.

    The second then fails, and its callers reach the first. `declared` is the port that the file does give it, or 0.
    """

    shared: SharedPort
    declared: int

    def __str__(self) -> str:
        shared = self.shared
        name = shared.holder.bound_by
        problem = (
            f"{shared.setting} has the port on which {name} of the other checkout in {shared.holder.checkout} "
            "listens, and a port that a program chooses itself cannot move"
        )
        if self.declared:
            return f"{problem}; have {name} listen on $PORT, and put its port {self.declared} in {shared.setting}"
        return f"{problem}; in the ports of {name}, {auto_port_hint(PortConfig(shared.port))}"


PortProblem = TakenDependency | TakenFixedPort | UndeclaredPort


def describe_dependents(name: str, port: int, services: Iterable[ServiceSpec]) -> str:
    """Say what it means for the dependents of the service `name` that another cluster holds its port."""
    dependents = dependents_of(name, services)
    if callers := [spec for spec in dependents if _may_use_published_port(spec, port)]:
        return f"{callers[-1].name} would connect to that cluster"
    return f"{dependents[-1].name} depends on {name}"


def _may_use_published_port(spec: ServiceSpec, port: int) -> bool:
    """A container reaches its dependencies through its own network, unless a setting leads it to this machine."""
    return uses_host_network(spec.task_template) or any(
        found == port for found, _ in settings_with_local_ports(spec, {})
    )
