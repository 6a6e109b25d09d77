"""Records which project files the last `up` read, so that `up` and `run` can tell if they read others."""

from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import record_marker

FILE_NAME = "last-files.json"


@attrs.frozen
class LastFiles:
    names: tuple[str, ...] = ()  # the files' paths, relative to the directory that holds `.swarmtui/`
    env_files: tuple[str, ...] = ()  # likewise, of the files that have replaced `.env`
    are_defaults: bool = False  # whether `names` were the default files, which may have changed since


def read_last_files(directory: Path) -> LastFiles:
    return record_marker(directory / FILE_NAME, LastFiles).read() or LastFiles()


def write_last_files(directory: Path, files: LastFiles) -> None:
    """Replace `last-files.json`. Raises OSError."""
    record_marker(directory / FILE_NAME, LastFiles).write(files, durable=False)
