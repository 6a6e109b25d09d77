"""Keeps the values from which the cluster's processes start, until the cluster stops.

These are the variables of the latest `up`, and what a command has read from a `.env` that is a named pipe. A process
cannot read that pipe itself: its writer may be gone by then, or ask for a password each time. Both may hold
credentials, so their file lies beside the cluster's sockets, in a private directory outside the project.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote, unquote_to_bytes

from swarmtui.datadir.markers.given.file import read_given, set_given
from swarmtui.datadir.markers.marker import Marker, json_marker
from swarmtui.util.local_sockets import SHELL_SUFFIX, is_private, make_private, socket_directory


class PipedEnv(NamedTuple):
    pipe: Path
    text: str


def save_shell(directory: Path, cluster_id: str, variables: Mapping[str, str]) -> None:
    """Save the variables for the cluster in this `.swarmtui/`. Raises OSError."""
    _save(directory, cluster_id, "shell", dict(variables))


def read_saved_shell(directory: Path, cluster_id: str) -> dict[str, str] | None:
    variables = _read(directory, cluster_id).get("shell")
    return variables if isinstance(variables, dict) else None


def save_piped_env(directory: Path, cluster_id: str, copy: PipedEnv | None) -> None:
    """Replace the copy, or delete it. Raises OSError."""
    if copy != read_piped_env(directory, cluster_id):
        _save(directory, cluster_id, "piped_env", None if copy is None else [str(copy.pipe), copy.text])


def read_piped_env(directory: Path, cluster_id: str) -> PipedEnv | None:
    match _read(directory, cluster_id).get("piped_env"):
        case [str(pipe), str(text)]:
            return PipedEnv(Path(pipe), text)
    return None


def forget_values(directory: Path, cluster_id: str) -> None:
    if file := _find_file(directory, cluster_id):
        with suppress(OSError):
            file.write(None)


def _save(directory: Path, cluster_id: str, key: str, value: object) -> None:
    """Write to this shell's private directory, and move the other values there."""
    earlier = _find_file(directory, cluster_id)
    place = socket_directory()
    make_private(place)
    _file_in(place, cluster_id).write({**_read(directory, cluster_id), key: value}, durable=False)
    set_given(directory, private_directory=quote(os.fsencode(place)))
    if earlier is not None and not os.path.samefile(earlier.path.parent, place):
        with suppress(OSError):
            earlier.write(None)


def _read(directory: Path, cluster_id: str) -> dict[str, Any]:
    file = _find_file(directory, cluster_id)
    values = file.read() if file is not None else None
    return values if isinstance(values, dict) else {}


def _find_file(directory: Path, cluster_id: str) -> Marker[Any] | None:
    place = os.fsdecode(unquote_to_bytes(read_given(directory).private_directory))
    return _file_in(place, cluster_id) if place and is_private(place) else None


def _file_in(place: str, cluster_id: str) -> Marker[Any]:
    return json_marker(Path(place, f"{cluster_id}{SHELL_SUFFIX}.json"))
