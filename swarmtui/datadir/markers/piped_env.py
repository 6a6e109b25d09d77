"""Keeps what a command has read from a `.env` that is a named pipe, for the processes that start afterwards.

They cannot read the pipe themselves: its writer may be gone by then, or ask for a password each time. The copy holds
secrets, so it is in the private directory, and is deleted when the cluster stops.
"""

from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.marker import json_marker

FILE_NAME = "piped-env.json"


class PipedEnv(NamedTuple):
    pipe: Path
    text: str


def save_piped_env(directory: Path, pipe: Path, text: str) -> None:
    """Replace the copy. Raises OSError."""
    json_marker(Layout(directory).private / FILE_NAME).write({"pipe": str(pipe), "text": text}, durable=False)


def read_piped_env(directory: Path) -> PipedEnv | None:
    """Return the pipe and its last content, or None if there is no copy."""
    match json_marker(Layout(directory).private / FILE_NAME).read():
        case {"pipe": str(pipe), "text": str(text)}:
            return PipedEnv(Path(pipe), text)
    return None


def forget_piped_env(directory: Path) -> None:
    with suppress(OSError):
        json_marker(Layout(directory).private / FILE_NAME).write(None)
