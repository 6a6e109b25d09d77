"""Records how each service was last read from the project's files, so that `status --wait` can read them again."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import record_marker

FILE_NAME = "applied-files.json"


@attrs.frozen
class AppliedService:
    read_digest: str  # of its spec as the files gave it
    stored_digest: str  # of the `file_spec` that the command stored, with its ports and its image


@attrs.frozen
class Reading:
    """One command's reading of the files. Its paths are relative to the directory that holds `.swarmtui/`."""

    files: tuple[str, ...]
    env_files: tuple[str, ...]  # those that replace `.env`
    outer_directories: tuple[str, ...]  # their `.env` applies too
    entered: str  # the absolute path by which the user has reached the project
    profiles: tuple[str, ...]
    project_name: str
    named_services: tuple[str, ...]
    no_deps: bool
    services: Mapping[str, AppliedService]  # those that no later command has applied
    follows_directory: bool = False  # no file was named, so an override file or `.env` can change the list


@attrs.frozen
class _AppliedFiles:
    readings: tuple[Reading, ...] = ()


def read_readings(directory: Path) -> tuple[Reading, ...]:
    return (record_marker(directory / FILE_NAME, _AppliedFiles).read() or _AppliedFiles()).readings


def write_readings(directory: Path, readings: Sequence[Reading]) -> None:
    """Raises OSError."""
    record_marker(directory / FILE_NAME, _AppliedFiles).write(_AppliedFiles(tuple(readings)), durable=False)
