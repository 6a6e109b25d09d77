"""Lists the variables that tasks do not inherit.

Variables that are the source of a secret are withheld from tasks. Each has a file in `withheld/`, with a line
for each project file or stack that declares such a secret. A file from 0.7.0 is empty.
"""

import json
import os
import re
from collections.abc import Callable, Collection
from pathlib import Path

from swarmtui.datadir.markers.marker import lines_marker, list_keys

WITHHELD_NAME = "withheld"
_WORD = re.compile(r"[\w.+-]+")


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
