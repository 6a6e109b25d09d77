"""Records what the project's files say may be shared with other runs of the project, for the nodes that start tasks."""

from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import record_marker

DIRECTORY_NAME = "shared-volumes"  # has one file for the project, and one for each stack


@attrs.frozen
class SharedVolumes:
    """The data that may have a second writer, such as Docker Compose or a test's cluster of the same project.

    Paths are absolute, or relative to the project's directory.
    """

    allowed: tuple[str, ...] = ()  # the volumes and paths in `allow_volumes`
    build_contexts: tuple[str, ...] = ()  # these hold source code, which is always shared


def record_shared_volumes(directory: Path, shared: SharedVolumes, stack: str = "") -> None:
    """Replace the record of the project, or of one stack. Raises OSError."""
    marker = record_marker(directory / DIRECTORY_NAME / f"{stack or '-'}.json", SharedVolumes)
    if shared == SharedVolumes():
        marker.write(None)
    else:
        marker.write_with_parent(shared, durable=False)


def read_shared_volumes(directory: Path) -> SharedVolumes:
    """Return the records of the project and all stacks, combined."""
    paths = (directory / DIRECTORY_NAME).glob("*.json")
    records = [record_marker(path, SharedVolumes).read() or SharedVolumes() for path in paths]
    return SharedVolumes(
        tuple(name for record in records for name in record.allowed),
        tuple(path for record in records for path in record.build_contexts),
    )
