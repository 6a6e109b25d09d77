"""The layout of a task's directory, `nodes/NAME/tasks/ID/` in the cluster's private directory.

    status.json     the status that must survive a restart of the node: STARTING or a terminal state
    inherited.json  digests of the variables that a process got, which `up` compares with its own (`inheritance`)
    mounted.json    the files that a container has mounted, which `up` compares with today's (`mounted_sources`)
    private/        the task's own directory, mode 0700 (SWARMTUI_TASK_DIR)
    secrets/        the task's secrets and configs, while it runs (SWARMTUI_SECRETS)
    cluster.json, task.pem    only for a task that runs as another user (`datadir.task_copies`)

The task's `output.jsonl` goes to the cluster's output directory (`datadir.output_directory`). It is stored here only if
that is not writable, or if the task ran under 0.6.0 or earlier.
If the task's user or container engine cannot reach this directory, `private/`, `secrets/` and the copies go to the
same place in `.swarmtui/`. These functions block; callers run them in a thread.
"""

import json
import os
import shutil
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.agent.launcher.output import OUTPUT_NAME
from swarmtui.agent.task.secret_files import SECRETS_NAME
from swarmtui.datadir import layout
from swarmtui.datadir.files import PRIVATE_DIRECTORY, PRIVATE_FILE
from swarmtui.datadir.output_link import find_output
from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.storage.files import replace_file
from swarmtui.util import file_status

STATUS_NAME = "status.json"
PRIVATE_NAME = "private"
STATUS_BYTES_MAX = 64 * 1024
TASK_ID_LENGTH_MAX = 64


@attrs.frozen
class TaskDirectory:
    """The directory of one task. Raises ValueError unless the ID is alphanumeric, because it becomes part of a path."""

    tasks: Path
    task_id: str

    def __attrs_post_init__(self) -> None:
        if not (self.task_id.isascii() and self.task_id.isalnum() and len(self.task_id) <= TASK_ID_LENGTH_MAX):
            raise ValueError(f"invalid task id {self.task_id!r}")

    @property
    def path(self) -> Path:
        return self.tasks / self.task_id

    @property
    def private(self) -> Path:
        return self.path / PRIVATE_NAME

    @property
    def output(self) -> Path:
        """The directory that holds the task's output."""
        if os.path.exists(self.path / OUTPUT_NAME):
            return self.path
        return self._external_output_path() or self.path

    def _external_output_path(self) -> Path | None:
        """Return the task's place in the cluster's output directory, or None if the cluster has no such directory."""
        node = self.tasks.parent
        private = node.parent.parent  # `node` is nodes/NAME in it
        output = private.parent if private.name == layout.PRIVATE_NAME else find_output(private)
        return None if output is None else output / node.name / self.task_id

    def make(self) -> None:
        for directory in (self.tasks, self.path, self.private):
            directory.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)

    def move_files_to(self, tasks: Path) -> TaskDirectory:
        """Return a second directory, below `tasks`, for the files that the task itself reads. Raises OSError."""
        second = TaskDirectory(tasks, self.task_id)
        second.make()
        if second != self and (self.path / SECRETS_NAME).is_dir():
            shutil.move(self.path / SECRETS_NAME, second.path / SECRETS_NAME)
        return second

    def make_with_output(self) -> Path:
        """Create the task's directory and its output directory, and return the latter."""
        self.make()
        if (external_output := self._external_output_path()) is not None:
            with suppress(OSError):
                for directory in (external_output.parent, external_output):
                    directory.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
                return external_output
        (self.path / OUTPUT_NAME).touch(PRIVATE_FILE)  # `output` and `is_output_deleted` look for this file.
        return self.path

    @property
    def is_output_deleted(self) -> bool:
        """Whether the place that `make_with_output` returned is gone, as after a deletion of the state directory."""
        if any(self.path.glob(f"{OUTPUT_NAME}*")):
            return False
        external_output = self._external_output_path()
        return external_output is None or not external_output.is_dir()

    def remove(self) -> None:
        if (external_output := self._external_output_path()) is not None:
            shutil.rmtree(external_output, ignore_errors=True)
        shutil.rmtree(self.path, ignore_errors=True)

    def save_status(self, status: TaskStatus) -> None:
        """Replace the status file atomically, without a sync: after a power loss the task has failed anyway."""
        self.make()
        text = json.dumps({**attrs.asdict(status), "state": status.state.name})
        replace_file(self.path / STATUS_NAME, text.encode(), durable=False)

    def load_status(self) -> TaskStatus | None:
        """Return the saved status, or None if it is missing or unreadable."""
        try:
            with open(self.path / STATUS_NAME, encoding="utf-8") as file:
                fields = json.loads(file.read(STATUS_BYTES_MAX))
            return TaskStatus(
                state=TaskState[fields["state"]],
                timestamp=float(fields["timestamp"]),
                message=str(fields["message"]),
                error=str(fields["error"]),
                pid=int(fields["pid"]),
                exit_code=None if fields["exit_code"] is None else int(fields["exit_code"]),
                port=int(fields["port"]),
                healthy_s=float(fields.get("healthy_s", 0.0)),
                cause=str(fields.get("cause", "")),
                detail=str(fields.get("detail", "")),
            )
        except OSError, ValueError, KeyError, TypeError:
            return None


def load_statuses(tasks: Path) -> dict[str, TaskStatus | None]:
    """Return the saved status of each task directory, keyed by task ID. None means that the task never started."""
    statuses: dict[str, TaskStatus | None] = {}
    if not file_status.is_directory(tasks):
        return statuses
    for path in sorted(tasks.iterdir()):
        try:
            statuses[path.name] = TaskDirectory(tasks, path.name).load_status()
        except ValueError:  # not a task directory
            continue
    return statuses
