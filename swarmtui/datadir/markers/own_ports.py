"""Lists the ports that the project's file gives to its own services, so that other clusters refuse its tasks there.

`up` writes it before any task starts. The hosts of other clusters read it (`host.network.guard`).
"""

from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker, record_marker

FILE_NAME = "own-ports.json"


@attrs.frozen
class OwnPort:
    port: int  # as in the file, even if it has moved
    service: str
    is_served: bool = False  # it has moved, and an `up` has selected its service


@attrs.frozen
class OwnPorts:
    ports: tuple[OwnPort, ...] = ()
    scaled_to_zero: tuple[str, ...] = ()  # the services in whose place the user wants another server; they have no port

    def find(self, port: int) -> OwnPort | None:
        return next((own for own in self.ports if own.port == port), None)


def own_ports_marker(directory: Path) -> Marker[OwnPorts]:
    return record_marker(directory / FILE_NAME, OwnPorts)


def read_own_ports(directory: Path) -> OwnPorts:
    return own_ports_marker(directory).read() or OwnPorts()
