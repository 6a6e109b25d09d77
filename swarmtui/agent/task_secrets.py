"""Fetches a task's secrets and configs from the leader, and deletes them when the task exits.

It also masks them, and the credentials in the task's settings, wherever swarmtui quotes the task's output by itself.

Only one value is requested at a time, so that no message or queue grows with the number of tasks.
"""

import shutil
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

import trio
from msgspec import Struct

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.secret_files import SECRETS_NAME, write_files
from swarmtui.objects.credentials.hiding import SEARCHED_LENGTH_MIN
from swarmtui.objects.credentials.local import MASK, MASKED_LENGTH_MIN, credentials_of, hide_in_line
from swarmtui.objects.dispatch import ValueGiven
from swarmtui.objects.records import Task
from swarmtui.objects.secret_references import SECRET, task_files
from swarmtui.util.screen_text import one_line
from swarmtui.util.threads import run_in_thread

RETRY_S = 0.5


class _Hidden(Struct):
    """What to hide in one task's output."""

    task: Task
    secret_lines: Collection[str] = ()
    variables: Mapping[str, str] = {}  # of its process, with the inherited ones


class TaskSecrets:
    """The secrets of one node's tasks. The leader's responses to `request` must be passed to `on_response`."""

    def __init__(self, tasks: Path, request: Callable[[str, str], Awaitable[None]], *other_places: Path) -> None:
        self._tasks_directory = tasks
        self._other_places = other_places  # to which an executor may move a task's secrets
        self._request = request
        self._lock = trio.Lock()
        self._response_sender, self._responses = trio.open_memory_channel[ValueGiven](1)
        self._requested_id = ""
        self._installed_ids: set[str] = set()  # of the tasks whose files are on disk
        self._hidden: dict[str, _Hidden] = {}  # by task ID, until the task is deleted

    async def install(self, task: Task) -> None:
        """Write the task's secrets and configs to disk, waiting for a leader if needed. Raises TaskRejected."""
        hidden = self._hidden[task.id] = _Hidden(task)
        files = [(file, await self._fetch(task, file.reference.id)) for file in task_files(task.spec.container_spec)]
        if not files:
            return
        texts = [value.decode(errors="replace") for file, value in files if file.kind == SECRET]
        lines = {line.strip() for text in texts for line in text.splitlines()}
        lines |= {one_line(line).strip() for line in lines}  # as the launcher reports them
        try:
            directory = TaskDirectory(self._tasks_directory, task.id)
            hidden.secret_lines = {line for line in lines if len(line) >= MASKED_LENGTH_MIN}
            self._installed_ids.add(task.id)
            await run_in_thread(directory.make)
            await run_in_thread(write_files, directory.path / SECRETS_NAME, files)
        except (OSError, ValueError) as error:
            reason = getattr(error, "strerror", None) or error
            raise TaskRejected(f"cannot write the task's secrets: {reason}") from None

    async def remove(self, task: Task) -> None:
        if task.id in self._installed_ids:
            self._installed_ids.remove(task.id)
            for tasks in (self._tasks_directory, *self._other_places):
                await run_in_thread(partial(shutil.rmtree, tasks / task.id / SECRETS_NAME, ignore_errors=True))

    def add_variables(self, task: Task, variables: Mapping[str, str]) -> None:
        """Also mask the credentials in these variables of the task's process."""
        self._hidden.setdefault(task.id, _Hidden(task)).variables = variables

    def forget(self, task_id: str) -> None:
        self._hidden.pop(task_id, None)

    def mask(self, task: Task, text: str) -> str:
        """Mask the task's secrets in a status text, because statuses may quote output and are replicated."""
        return self.mask_lines(task.id, [text])[0] if text else text

    def mask_lines(self, task_id: str, lines: Sequence[str]) -> list[str]:
        """Mask lines of the task's output. For a task of an earlier run, only the syntax reveals a credential."""
        hidden = self._hidden.get(task_id)
        credentials = credentials_of(hidden.task, hidden.variables) if hidden else set()
        # A line that was shortened may end with the start of a value. A short credential must be a whole word.
        long_credentials = (value for value in credentials if len(value) >= SEARCHED_LENGTH_MIN)
        values = {*(hidden.secret_lines if hidden else ()), *long_credentials}
        return [hide_in_line(_mask_values(line, values), credentials) for line in lines]

    def on_response(self, response: ValueGiven) -> None:
        if response.id == self._requested_id and not self._responses.statistics().current_buffer_used:
            self._response_sender.send_nowait(response)

    async def _fetch(self, task: Task, id: str) -> bytes:
        """Request the value with this ID, again every RETRY_S, until the leader answers. Raises TaskRejected."""
        while True:
            async with self._lock:
                self._requested_id = id
                with trio.move_on_after(RETRY_S):
                    await self._request(task.id, id)
                    async for response in self._responses:
                        if response.id != id:
                            continue  # a late response to an earlier request
                        self._requested_id = ""
                        if response.refused:
                            raise TaskRejected(response.refused)
                        return response.data


def _mask_values(text: str, values: Collection[str]) -> str:
    # Find all of them first: replacing one could break up another that overlaps it.
    hidden_indexes: set[int] = set()
    for value in values:
        hidden_indexes.update(*_find_secret(text, value))
    if not hidden_indexes:
        return text
    pieces = []
    for index, letter in enumerate(text):
        if index not in hidden_indexes:
            pieces.append(letter)
        elif index - 1 not in hidden_indexes:  # One mask stands for a whole run of hidden letters.
            pieces.append(MASK)
    return "".join(pieces)


def _find_secret(text: str, line: str) -> Iterator[range]:
    """Yield the index ranges of a secret `line` in `text`, including a part of it at the end of a shortened text."""
    end = len(text.rstrip("…."))
    start = -1
    while (start := text.find(line[:MASKED_LENGTH_MIN], start + 1)) >= 0:
        if text.startswith(line, start):
            yield range(start, start + len(line))
        elif line.startswith(text[start:end]):
            yield range(start, len(text))
