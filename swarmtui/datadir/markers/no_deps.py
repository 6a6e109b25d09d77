"""Lists the services that `up --no-deps` has started. They may use another server in place of one of the project's."""

from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.markers.marker import lines_marker

FILE_NAME = "no-deps"


def started_without_dependencies(directory: Path) -> Collection[str]:
    return lines_marker(directory / FILE_NAME).read() or ()


def record_start(directory: Path, names: Collection[str], *, no_deps: bool) -> None:
    """Record how `up` starts the services with these names."""
    earlier = set(started_without_dependencies(directory))
    listed = earlier.union(names) if no_deps else earlier.difference(names)
    if listed != earlier:
        with suppress(OSError):  # `up` reports a directory that is not writable
            lines_marker(directory / FILE_NAME).write(sorted(listed) or None, durable=False)
