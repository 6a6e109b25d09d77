"""Keeps the PATH and VIRTUAL_ENV of the last `up`, which determine the program that a task's command runs.

`up` writes them to the cluster's directory, and each task reads them when it starts. They are not replicated. All other
shell variables come from the `up` or `run` that started the cluster.

Variables that are the source of a secret are withheld from tasks. Each has a file in `withheld/`, with a line
for each project file or stack that declares such a secret. A file from 0.7.0 is empty.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Collection, Mapping
from pathlib import Path

from swarmtui.datadir.markers.marker import json_marker, lines_marker, list_keys

NAMES = ("PATH", "VIRTUAL_ENV")
FILE_NAME = "shell.json"
WITHHELD_NAME = "withheld"
_WORD = re.compile(r"[\w.+-]+")


def save_shell_variables(directory: Path, environment: Mapping[str, str]) -> None:
    """Save the variables in the `directory` of the cluster or of a task. Raises OSError."""
    json_marker(directory / FILE_NAME).write({name: environment.get(name) for name in NAMES}, durable=False)


def with_saved_shell(directory: Path, environment: Mapping[str, str]) -> dict[str, str]:
    """Return `environment` with the saved variables applied, or unchanged if they cannot be read."""
    variables = dict(environment)
    saved = json_marker(directory / FILE_NAME).read()
    if not isinstance(saved, dict) or not saved.keys() >= {*NAMES}:
        return variables
    for name in NAMES:
        value = saved[name]
        if isinstance(value, str):
            variables[name] = value
        else:
            variables.pop(name, None)
    return variables


def record_withheld_names(directory: Path, names: Collection[str], file: Path, stack: str = "") -> None:
    """Keep future tasks from inheriting these variables from the shell or `.env`. Raises OSError.

    They replace the variables that were recorded for this project `file` and `stack`.
    """
    owner = f"{stack} {json.dumps(os.path.relpath(file, directory.parent))}"
    for name in filter(_WORD.fullmatch, names):
        marker = lines_marker(directory / WITHHELD_NAME / name)
        owners = marker.read() or ()
        if owner not in owners:
            marker.write_with_parent([*owners, owner])
    _release(directory, withheld_names(directory).difference(names), lambda recorded: recorded == owner)


def release_withheld_names(directory: Path, stack: str) -> None:
    """Stop withholding variables for a stack that was removed. Raises OSError."""
    _release(directory, withheld_names(directory), lambda owner: owner.startswith(f"{stack} "))


def _release(directory: Path, names: Collection[str], is_released: Callable[[str], bool]) -> None:
    """Remove the matching owners from each variable's file, and delete a file that has no owner left."""
    for name in names:
        marker = lines_marker(directory / WITHHELD_NAME / name)
        owners = marker.read() or ()
        if any(map(is_released, owners)):
            marker.write([owner for owner in owners if not is_released(owner)] or None)


def withheld_names(directory: Path) -> set[str]:
    """Return the names of the withheld variables. Raises OSError."""
    return list_keys(directory / WITHHELD_NAME)
