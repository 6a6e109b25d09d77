"""Records the files that a service's secrets and configs were read from, for a restart and for other stacks.

The project cannot tell: a path may depend on the variables and files of the command that applied it. Each service has
`value-files/SERVICE.json`, keyed by the value's ID, so that a rollback also returns to the previous file.
"""

from collections.abc import Mapping
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker, record_marker

DIRECTORY_NAME = "value-files"


@attrs.frozen
class ValueFile:
    path: str  # absolute, or relative to the directory that holds `.swarmtui/`
    labels: Mapping[str, str] = {}  # those that the value was stored with


@attrs.frozen
class _ValueFiles:
    by_id: Mapping[str, ValueFile] = {}


def read_value_files(directory: Path, service: str) -> Mapping[str, ValueFile]:
    return (_marker(directory, service).read() or _ValueFiles()).by_id


def record_value_files(directory: Path, service: str, files: Mapping[str, ValueFile | None]) -> None:
    """Add to the service's record. None stands for a value that does not come from a file. Raises OSError."""
    before = read_value_files(directory, service)
    after = {key: file for key, file in {**before, **files}.items() if file is not None}
    if after != before:
        _marker(directory, service).write_with_parent(_ValueFiles(after))


def _marker(directory: Path, service: str) -> Marker[_ValueFiles]:
    return record_marker(directory / DIRECTORY_NAME / f"{service}.json", _ValueFiles)
