"""A service's port that something else holds, and the services that this matters to."""

from collections.abc import Collection, Iterable, Mapping

from msgspec import Struct

from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.specs import ServiceSpec


class TakenPort(Struct, frozen=True):
    service: str
    port: int
    holder: PortHolder

    def __str__(self) -> str:
        return f"port {self.port} of {self.service} is taken by {self.holder}"


def dependents_of(name: str, services: Iterable[ServiceSpec]) -> list[ServiceSpec]:
    return [spec for spec in services if any(dependency.service == name for dependency in spec.depends_on)]


def dependencies_among(services: Mapping[str, ServiceSpec], dependents: Collection[ServiceSpec]) -> list[ServiceSpec]:
    """Return those of the `services` on which one of the `dependents` depends, sorted by name."""
    return [services[name] for name in sorted(services) if dependents_of(name, dependents)]
