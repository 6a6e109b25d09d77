"""Keeps the table of `up --free-ports`. A cluster has that option for as long as it has this file.

Only `up` and `run` choose numbers. Everything else reads them here.
"""

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

import attrs

from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.markers.marker import record_marker
from swarmtui.datadir.user_state import CLUSTERS_MAX, registered_directory, registry_directory
from swarmtui.objects.encoding.codec import MalformedObject, decode_json
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.util.errors import ExpectedError

FILE_NAME = "moved-ports.json"


class UnreadablePortTable(ExpectedError):
    """The table exists but cannot be read. Going on without it would lead to the old ports, and to others' data."""


def has_port_table(directory: Path) -> bool:
    return (directory / FILE_NAME).is_file()


def read_port_table(directory: Path, cluster_id: str) -> PortTable:
    """Return the table in this `.swarmtui/`, or an empty one if the cluster has none. Raises UnreadablePortTable."""
    path = directory / FILE_NAME
    try:
        table = decode_json(path.read_bytes(), PortTable)
    except FileNotFoundError, NotADirectoryError:
        return NO_MOVED_PORTS
    except OSError as error:
        raise UnreadablePortTable(f"cannot read {path}: {error.strerror}") from None
    except MalformedObject:
        advice = "delete it, and choose new ports with: swarmtui down && swarmtui up --free-ports"
        raise UnreadablePortTable(f"{path} is damaged", advice=advice) from None
    return table if table.cluster_id == cluster_id else NO_MOVED_PORTS


def write_port_table(directory: Path, cluster_id: str, table: PortTable) -> None:
    """Raises OSError."""
    record_marker(directory / FILE_NAME, PortTable).write(attrs.evolve(table, cluster_id=cluster_id))


def remembered_ports() -> set[int]:
    """Return the moved ports and the nodes' ports of the user's clusters. A stopped cluster will need them again."""
    ports: set[int] = set()
    for directory in _registered_directories():
        with suppress(UnreadableCluster, UnreadablePortTable, OSError):
            manifest = read_manifest(directory)
            ports.update(int(node.address.rpartition(":")[2]) for node in manifest.nodes)
            ports.update(*read_port_table(directory, manifest.id).numbers.values())
    return ports


def _registered_directories() -> Iterator[Path]:
    registrations = islice(registry_directory().glob("*.json"), CLUSTERS_MAX)
    return filter(None, (registered_directory(registration.stem) for registration in registrations))
