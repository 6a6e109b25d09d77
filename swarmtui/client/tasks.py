"""`cluster.tasks`: lists and signals tasks, and reads their output."""

from __future__ import annotations

from collections.abc import AsyncIterator

import attrs

from swarmtui.client.errors import NotReached, Refused
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.records import Service, Task
from swarmtui.wire.task_calls import OUTPUT_TAIL_MAX, OutputLine, OutputLines, SignalTask, TaskOutput

SPEAKS_WITHIN_S = 0.8


@attrs.frozen
class TaskLine:
    """One line that a task printed."""

    task: Task
    line: OutputLine


class Tasks:
    """`cluster.tasks`: access tasks, by ID or name (`web.2` is the newest task in that slot)."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state

    async def list(self, *, service: str = "", node: str = "") -> list[Task]:
        """Return tasks, including past ones, sorted by name and then newest first. Optionally filter by service or
        node."""
        tables = (Task.TABLE, Service.TABLE)
        records = (await self._state.records(*tables)).records
        tasks = [one for one in records if isinstance(one, Task)]
        if service:
            ids = {one.id for one in records if isinstance(one, Service) and service in (one.id, one.name)}
            tasks = [task for task in tasks if task.service_id in ids or task.service_name == service]
        if node:
            entry = self._state.connections.manifest.node(node)
            tasks = [task for task in tasks if task.node_id == (entry.id if entry else node)]
        return sorted(tasks, key=lambda task: (task.service_name, task.slot, task.name, -task.spec_version))

    async def inspect(self, task: str) -> Task:
        """Return one task. Raises Refused if it does not exist."""
        for found in await self.list():
            if task in (found.id, found.name):
                return found
        raise Refused("absent", f"no such task: {task}; see swarmtui ps")

    async def signal(self, task: str, action: str) -> None:
        """Kill, stop, pause or resume all of a task's processes. Raises Refused, NotReached or Unknown."""
        found = await self.inspect(task)
        node = self._node_of(found)
        if (
            await self._state.connections.report(node, SPEAKS_WITHIN_S) is None
        ):  # a paused one would obey when it goes on
            raise NotReached(self._state.connections.link(node).name, "it is not responding")
        answer = await self._state.connections.ask(node, SignalTask(found.id, action))
        if refused := getattr(answer, "refused", ""):
            raise Refused("task", refused)

    async def output(
        self, task: str, *, follow: bool = False, tail: int = OUTPUT_TAIL_MAX, since: float = 0.0
    ) -> AsyncIterator[TaskLine]:
        """Yield a task's output; with `follow`, continue until it exits. `since` is a Unix timestamp. Raises Refused or
        NotReached."""
        found = await self.inspect(task)
        async for answer in self._state.connections.stream(
            self._node_of(found), TaskOutput(found.id, follow, tail, since)
        ):
            if isinstance(answer, OutputLines):
                for line in answer.lines:
                    yield TaskLine(found, line)

    def _node_of(self, task: Task) -> str:
        if not task.node_id:
            raise Refused("absent", f"{task.name} is not assigned to a node yet; see swarmtui ps")
        return task.node_id
