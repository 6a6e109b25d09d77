"""Lists the ports that the project's file gives to its own services, so that other clusters refuse its tasks there.

The host writes it (`host.ports.own_ports`). The hosts of other clusters read `ports` (`host.network.guard`).
"""

from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker, record_marker
from swarmtui.objects.own_ports import DeclaredPort

FILE_NAME = "own-ports.json"


@attrs.frozen
class OwnPort:
    """A guarded port."""

    port: int
    service: str
    is_served: bool = False  # whether the port has moved, and the cluster serves it at its new number


@attrs.frozen
class OwnPorts:
    ports: tuple[OwnPort, ...] = ()  # those that are guarded now
    declared: tuple[DeclaredPort, ...] = ()  # all that the latest `up` has declared, for the next host or command
    scaled_to_zero: tuple[str, ...] = ()  # only 0.20.0 has written it; `manual_counts` replaces it

    def find(self, port: int) -> OwnPort | None:
        return next((own for own in self.ports if own.port == port), None)


def own_ports_marker(directory: Path) -> Marker[OwnPorts]:
    return record_marker(directory / FILE_NAME, OwnPorts)


def read_own_ports(directory: Path) -> OwnPorts:
    return own_ports_marker(directory).read() or OwnPorts()
