"""Fetches a task's secrets and configs from the leader, and deletes them when the task exits.

Only one value is requested at a time, so that no message or queue grows with the number of tasks.
"""

from __future__ import annotations

import shutil
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

import trio

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.secret_files import SECRETS_NAME, write_files
from swarmtui.objects.dispatch import ValueGiven
from swarmtui.objects.records import Task
from swarmtui.objects.secret_references import SECRET, task_files
from swarmtui.util.threads import run_in_thread

RETRY_S = 0.5
MASK = "***"
MASKED_LENGTH_MIN = 4  # Shorter strings would match by chance.


class TaskSecrets:
    """The secrets of one node's tasks. The leader's responses to `request` must be passed to `on_response`."""

    def __init__(self, tasks: Path, request: Callable[[str, str], Awaitable[None]]) -> None:
        self._tasks, self._request = tasks, request
        self._lock = trio.Lock()
        self._deliver, self._responses = trio.open_memory_channel[ValueGiven](1)
        self._wanted = ""
        self._lines: dict[str, list[str]] = {}  # the lines of each live task's secrets, longest first, for masking

    async def install(self, task: Task) -> None:
        """Write the task's secrets and configs to disk, waiting for a leader if needed. Raises TaskRejected."""
        files = [(file, await self._fetch(task, file.reference.id)) for file in task_files(task.spec.container_spec)]
        if not files:
            return
        texts = [value.decode(errors="replace") for file, value in files if file.kind == SECRET]
        lines = {line.strip() for text in texts for line in text.splitlines()}
        try:
            directory = TaskDirectory(self._tasks, task.id)
            maskable = (one for one in lines if len(one) >= MASKED_LENGTH_MIN)
            self._lines[task.id] = sorted(maskable, key=len, reverse=True)
            await run_in_thread(directory.make)
            await run_in_thread(write_files, directory.path / SECRETS_NAME, files)
        except (OSError, ValueError) as error:
            raise TaskRejected(
                f"cannot write the task's secrets: {getattr(error, 'strerror', None) or error}"
            ) from None

    async def remove(self, task: Task) -> None:
        if self._lines.pop(task.id, None) is not None:
            await run_in_thread(partial(shutil.rmtree, self._tasks / task.id / SECRETS_NAME, ignore_errors=True))

    def mask(self, task: Task, text: str) -> str:
        """Mask the task's secrets in a status text, because statuses may quote output and are replicated."""
        for line in self._lines.get(task.id, ()) if text else ():
            text = _mask_truncated(text.replace(line, MASK), line)
        return text

    def on_response(self, response: ValueGiven) -> None:
        if response.id == self._wanted and not self._responses.statistics().current_buffer_used:
            self._deliver.send_nowait(response)

    async def _fetch(self, task: Task, id: str) -> bytes:
        while True:
            async with self._lock:
                self._wanted = id
                with trio.move_on_after(RETRY_S):
                    await self._request(task.id, id)
                    async for response in self._responses:
                        if response.id != id:
                            continue  # a late response to an earlier request
                        self._wanted = ""
                        if response.refused:
                            raise TaskRejected(response.refused)
                        return response.data


def _mask_truncated(text: str, line: str) -> str:
    """Mask a secret `line` that was cut short at the end of a truncated `text`."""
    start = text.find(line[: 2 * MASKED_LENGTH_MIN])
    return text[:start] + MASK if start >= 0 and line.startswith(text[start:].rstrip("….")) else text
