"""Finds the output directory that belongs to a `.swarmtui/`. `output_directory` creates and deletes it.

Each of the two names the other in a file. A copy of a project names the original's output directory, which does not
name it back, so the copy has none.
"""

import os
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.files import is_writable_only_by_us
from swarmtui.util import file_status

OUTPUT_PATH_NAME = "output-path"  # in `.swarmtui/`
OWNER_NAME = ".owner"  # in the output directory; the leading dot avoids a clash with a node's name


def find_output(directory: Path) -> Path | None:
    """Return the output directory of this `.swarmtui/`, or None if it has none of its own."""
    output = _read_path(directory / OUTPUT_PATH_NAME)
    if output is None:
        return None
    owner = read_owner(output)
    if owner is None:
        return None
    with suppress(OSError):
        is_ours = os.path.isdir(owner) and owner.samefile(directory)
        if (is_ours or not is_claimed(output)) and is_writable_only_by_us(output):
            return output
    return None


def read_owner(output: Path) -> Path | None:
    """Return the `.swarmtui/` whose cluster last started with this output directory."""
    return _read_path(output / OWNER_NAME)


def is_claimed(output: Path) -> bool:
    """Whether the cluster that owns this output directory still exists and still uses it, or cannot be asked."""
    owner = read_owner(output)
    if owner is None:
        return False
    if file_status.is_unreadable(owner / OUTPUT_PATH_NAME):
        return True
    owners_output = _read_path(owner / OUTPUT_PATH_NAME)
    try:
        return owners_output is not None and owners_output.samefile(output)
    except OSError:
        return False


def _read_path(file: Path) -> Path | None:
    try:
        data = file.read_bytes()
    except OSError:
        return None
    return Path(os.fsdecode(data)) if data.startswith(b"/") and b"\0" not in data else None
