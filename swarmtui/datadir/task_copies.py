"""Copies of the cluster's private files for a task that runs as another user, who cannot read the originals.

A copy has the original's name and is in the task's directory, `nodes/NAME/tasks/ID/`. It belongs to the task's user.
"""

import os
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.layout import NodeLayout
from swarmtui.storage.files import replace_file


def copy_for_user(original: Path, task_directory: Path, uid: int) -> Path:
    """Create or replace the task's copy, and return its path. Raises OSError."""
    copy = task_directory / original.name
    replace_file(copy, original.read_bytes(), durable=False, set_access=lambda new: os.chown(new, uid, -1))
    return copy


def refresh_copies(original: Path, node: NodeLayout) -> None:
    """Update the copies that a node's tasks have of a file that was just replaced."""
    places = {node.tasks, node.tasks_in_project}
    for copy in [*tasks.glob(f"*/{original.name}") for tasks in places]:
        with suppress(OSError):  # the task may have just been removed
            copy_for_user(original, copy.parent, copy.stat().st_uid)
