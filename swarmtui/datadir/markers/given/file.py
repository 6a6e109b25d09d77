"""Reads and changes `given.json`. Any number of commands may do so at once."""

import fcntl
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import attrs

from swarmtui.datadir.markers.given.old_files import read_old_files, remove_old_files
from swarmtui.datadir.markers.given.record import Given, KeptFiles, Reading
from swarmtui.datadir.markers.given.sealed import open_kept_files, open_readings, seal_given
from swarmtui.datadir.markers.marker import Marker, record_marker
from swarmtui.objects.manifest import Manifest

FILE_NAME = "given.json"
LOCK_NAME = "given.lock"


def read_given(directory: Path) -> Given:
    """Return the record with its sealed parts as they are. `read_kept_files` and `read_readings` open those."""
    return _marker(directory).read() or read_old_files(directory)


def change_given(directory: Path, change: Callable[[Given], Given]) -> None:
    """Replace the record with `change(record)`, which may be called twice. Raises OSError."""
    given = read_given(directory)
    if change(given) == given:
        return
    with (directory / LOCK_NAME).open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        _marker(directory).write(seal_given(directory, change(read_given(directory))))


def set_given(directory: Path, **fields: object) -> None:
    """Replace these fields of the record. Raises OSError."""
    change_given(directory, lambda given: attrs.evolve(given, **fields))  # type: ignore[arg-type]


def set_failed_build(directory: Path, service: str) -> None:
    """Record the service that `up` could not build, or "" for none. The next `up` that gets further replaces this."""

    def with_service(given: Given) -> Given:
        return attrs.evolve(given, latest_up=attrs.evolve(given.latest_up, failed_build=service))

    with suppress(OSError):  # `up` fails in any case
        change_given(directory, with_service)


def finish_upgrade(directory: Path) -> None:
    """Remove the files that the record has replaced. Only a starting host knows that no older one still reads them."""
    with suppress(OSError):
        change_given(directory, partial(seal_given, directory))
    if _marker(directory).read() is not None:
        remove_old_files(directory)


def read_kept_files(directory: Path, manifest: Manifest) -> KeptFiles:
    """Return the kept files of this `.swarmtui/`, or the manifest's files if none are recorded."""
    initial_names = (manifest.cluster_file, *manifest.later_files) if manifest.cluster_file else ()
    return open_kept_files(directory, read_given(directory).kept_files or KeptFiles(initial_names))


def read_readings(directory: Path) -> tuple[Reading, ...]:
    return open_readings(directory, read_given(directory).readings)


def _marker(directory: Path) -> Marker[Given]:
    return record_marker(directory / FILE_NAME, Given)
