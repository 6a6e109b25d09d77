"""Lists the tasks that ran but had not come up when a verdict failed on them. The next `up` tries those again."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.markers.marker import json_marker

FILE_NAME = "failed-tasks.json"


def read_failed_tasks(directory: Path) -> dict[str, str]:
    """Return the name of each task's service, by the task's ID."""
    tasks = json_marker(directory / FILE_NAME).read()
    return tasks if isinstance(tasks, dict) else {}


def write_failed_tasks(directory: Path, tasks: Mapping[str, str]) -> None:
    with suppress(OSError):  # the next `up` then leaves them alone
        json_marker(directory / FILE_NAME).write(dict(tasks) or None, durable=False)
