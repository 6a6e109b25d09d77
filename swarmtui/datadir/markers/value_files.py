"""Records the files that a service's secrets and configs were read from, for a restart and for other stacks.

The project cannot tell: a path may depend on the variables and files of the command that applied it. Each service has
`value-files/SERVICE.json`, keyed by the value's ID, so that a rollback also returns to the previous file.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker, list_keys, record_marker
from swarmtui.objects.sealed_specs import with_private_labels
lazy from swarmtui.datadir.secrets_keys import read_sealer

DIRECTORY_NAME = "value-files"


@attrs.frozen
class ValueFile:
    path: str  # absolute, or relative to the directory that holds `.swarmtui/`
    labels: Mapping[str, str] = {}  # those that the value was stored with, sealed like those in the log


@attrs.frozen
class _ValueFiles:
    by_id: Mapping[str, ValueFile] = {}


def read_value_files(directory: Path, service: str) -> Mapping[str, ValueFile]:
    files = (_marker(directory, service).read() or _ValueFiles()).by_id
    return _with_labels(files, lambda text: read_sealer(directory).open_text(text))


def record_value_files(directory: Path, service: str, files: Mapping[str, ValueFile | None]) -> None:
    """Add to the service's record. None stands for a value that does not come from a file. Raises OSError."""
    known = {key: file for key, file in {**read_value_files(directory, service), **files}.items() if file is not None}
    sealed = _ValueFiles(_with_labels(known, lambda text: read_sealer(directory).seal_text(text)))
    marker = _marker(directory, service)
    if sealed != (marker.read() or _ValueFiles()):
        marker.write_with_parent(sealed)


def seal_value_files(directory: Path) -> None:
    """Seal the labels that releases up to 0.21.0 have recorded in plain text."""
    with suppress(OSError):  # The next start tries again.
        for name in list_keys(directory / DIRECTORY_NAME):
            record_value_files(directory, name.removesuffix(".json"), {})


def _with_labels(files: Mapping[str, ValueFile], change: Callable[[str], str]) -> dict[str, ValueFile]:
    return {id: attrs.evolve(file, labels=with_private_labels(file.labels, change)) for id, file in files.items()}


def _marker(directory: Path, service: str) -> Marker[_ValueFiles]:
    return record_marker(directory / DIRECTORY_NAME / f"{service}.json", _ValueFiles)
