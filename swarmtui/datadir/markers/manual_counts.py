"""Lists the replica counts that a command has set in place of the file's, as `scale db=0` and `up --scale db=0` do.

The store has them too, but `up` and `run` need them before a stopped cluster starts (`commands.ports.zero_replicas`).
The host writes them (`host.manual_counts`).
"""

from collections.abc import Mapping
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker, record_marker
from swarmtui.datadir.markers.own_ports import read_own_ports

FILE_NAME = "manual-counts.json"


@attrs.frozen
class ManualCount:
    replicas: int
    in_file: int | None = None  # the count that it replaces, or None if that is not known


@attrs.frozen
class ManualCounts:
    by_service: Mapping[str, ManualCount] = frozendict()


def manual_counts_marker(directory: Path) -> Marker[ManualCounts]:
    return record_marker(directory / FILE_NAME, ManualCounts)


def read_manual_counts(directory: Path) -> Mapping[str, ManualCount]:
    """Return them by service. Without the file, use the list of zeros that 0.20.0 kept with the ports."""
    record = manual_counts_marker(directory).read()
    if record is None:
        return dict.fromkeys(read_own_ports(directory).scaled_to_zero, ManualCount(0))
    return record.by_service
