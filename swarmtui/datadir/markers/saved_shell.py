"""Keeps the variables of the latest `up`, from which the cluster's processes start, until the cluster stops.

They may hold credentials, so their file lies beside the cluster's sockets, in a private directory outside the project.
Two shells can have different directories for sockets, so a marker names the one that is in use.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from swarmtui.datadir.markers.marker import Marker, json_marker
from swarmtui.util.local_sockets import SHELL_SUFFIX, is_private, make_private, socket_directory

FILE_NAME = "shell-directory.json"


def save_shell(directory: Path, cluster_id: str, variables: Mapping[str, str]) -> None:
    """Save the variables for the cluster in this `.swarmtui/`. Raises OSError."""
    earlier = _find_file(directory, cluster_id)
    place = socket_directory()
    make_private(place)
    _file_in(place, cluster_id).write(dict(variables), durable=False)
    json_marker(directory / FILE_NAME).write(place, durable=False)
    if earlier is not None and not os.path.samefile(earlier.path.parent, place):
        with suppress(OSError):
            earlier.write(None)


def read_saved_shell(directory: Path, cluster_id: str) -> dict[str, str] | None:
    file = _find_file(directory, cluster_id)
    variables = file.read() if file is not None else None
    return variables if isinstance(variables, dict) else None


def forget_shell(directory: Path, cluster_id: str) -> None:
    if file := _find_file(directory, cluster_id):
        with suppress(OSError):
            file.write(None)


def _find_file(directory: Path, cluster_id: str) -> Marker[Any] | None:
    place = json_marker(directory / FILE_NAME).read()
    return _file_in(place, cluster_id) if isinstance(place, str) and is_private(place) else None


def _file_in(place: str, cluster_id: str) -> Marker[Any]:
    return json_marker(Path(place, f"{cluster_id}{SHELL_SUFFIX}"))
