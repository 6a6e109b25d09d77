"""`cluster.tasks`: lists and signals tasks, and reads their output."""

import builtins
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing, suppress
from typing import Any, Literal, Protocol

import attrs
import trio

from swarmtui.client.errors import ClientError, NotReached, Refused
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.streams import Stream
from swarmtui.client.targets import (
    NodeTarget,
    NoSuchTarget,
    ServiceTarget,
    TargetKind,
    TaskTarget,
    live_task,
    live_tasks,
    node_names,
    resolve,
)
from swarmtui.client.waiting import POLL_INTERVAL_S
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.stopping import time_to_stop_s
from swarmtui.wire.calls import Call
from swarmtui.wire.node_calls import NodeReport, Records
from swarmtui.wire.task_calls import OUTPUT_TAIL_MAX, OutputLine, OutputLines, SignalTask, TaskOutput
lazy from swarmtui.inspection.frozen_tasks import find_frozen_tasks

REPORT_TIMEOUT_S = 0.8
REPORTED_WITHIN_S = 5.0  # how long to wait for the managers to learn that a task has ended

SignalAction = Literal["kill", "stop", "pause", "resume"]


class TaskCalls(Protocol):
    async def report(self, node: str, timeout_s: float) -> NodeReport | None: ...
    async def ask(self, node: str, call: Call) -> Any: ...


class TaskReads(Protocol):
    async def records(self, *tables: str, service_id: str = ...) -> Records: ...


@attrs.frozen
class TaskLine:
    """One line that a task printed. `missed` is true if the lines just before it were lost, as to log rotation."""

    task: Task
    line: OutputLine
    missed: bool = False


class Tasks:
    """`cluster.tasks`: access tasks, by ID or name (`web.2` is the newest task in that slot)."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state

    async def list(self, *, service: str = "", node: str = "") -> builtins.list[Task]:
        """Return current and past tasks, sorted by name and then newest first. Optionally filter by service or node."""
        tables = (Task.TABLE, Service.TABLE)
        records = (await self._state.records(*tables)).records
        tasks = [record for record in records if isinstance(record, Task)]
        if service:
            ids = {
                record.id for record in records if isinstance(record, Service) and service in (record.id, record.name)
            }
            tasks = [task for task in tasks if task.service_id in ids or task.service_name == service]
        if node:
            entry = self._state.connections.manifest.node(node)
            node_id = entry.id if entry else node
            tasks = [task for task in tasks if task.node_id == node_id]
        return sorted(tasks, key=lambda task: (task.service_name, task.slot, task.name, -task.spec_version))

    async def inspect(self, task: str) -> Task:
        """Return one task. Raises Refused if it does not exist."""
        for record in await self.list():
            if task in (record.id, record.name):
                return record
        raise Refused("absent", f"no such task: {task}; see swarmtui ps")

    async def frozen(self, tasks: Sequence[Task], *, strict: bool = False) -> Sequence[Task]:
        """Return those of the tasks that another program has paused, which their records do not show. `strict` adds
        those with a paused child process, and those that have just ended."""
        connections = self._state.connections
        return await find_frozen_tasks(connections.directory, connections.manifest.id, tasks, strict=strict)

    async def signal(self, task: str, action: SignalAction) -> None:
        """Kill, stop, pause or resume all processes of a task, or of every task of a service. The restart policy
        applies to a task that is killed or stopped. Raises Refused, NotReached or Unknown."""
        names = await self._state.names()
        try:
            target = resolve(task, names, (TargetKind.TASK, TargetKind.SERVICE))
        except NoSuchTarget:
            # The argument may be a `Task.name`, which for a global service contains a node ID.
            target = TaskTarget(await self.inspect(task), "")
        assert not isinstance(target, NodeTarget)
        tasks = live_tasks(names, target) if isinstance(target, ServiceTarget) else [live_task(names, target)]
        if not tasks:
            raise Refused("task", f"{target.name} has no running task")
        for signalled_task in tasks:
            await send_signal(self._state.connections, signalled_task, node_names(names), action)
        if action in ("kill", "stop"):  # so that later reads see it
            await wait_until_ended(self._state, tasks, with_grace=action == "stop")

    def output(
        self,
        task: str,
        *,
        follow: bool = False,
        tail: int = OUTPUT_TAIL_MAX,
        since: float = 0.0,
        hide_credentials: bool = False,
    ) -> AsyncGenerator[TaskLine]:
        """Yield a task's output; with `follow`, continue until it exits. `since` is a Unix timestamp. With
        `hide_credentials`, its secrets and passwords become `***`. Raises Refused or NotReached."""
        return Stream(self._state.connections, self._output_batches(task, follow, tail, since, hide_credentials))

    async def _output_batches(
        self, task: str, follow: bool, tail: int, since: float, hide_credentials: bool
    ) -> AsyncGenerator[Sequence[TaskLine]]:
        record = await self.inspect(task)
        call = TaskOutput(record.id, follow, tail, since, hides_credentials=hide_credentials)
        missed = False
        async with aclosing(self._state.connections.stream(_assigned_node(record), call)) as answers:
            async for answer in answers:
                if isinstance(answer, OutputLines):
                    missed |= bool(answer.missing)
                    batch = []
                    for line in answer.lines:
                        batch.append(TaskLine(record, line, missed))
                        missed = False
                    yield batch


async def send_signal(nodes: TaskCalls, task: Task, node_names: Mapping[str, str], action: SignalAction) -> None:
    """Have a task's node signal it. Raises Refused, NotReached or Unknown."""
    node = node_names.get(_assigned_node(task), task.node_id)
    # Check that the node responds, because a paused node would deliver the signal when it resumes.
    if await nodes.report(node, REPORT_TIMEOUT_S) is None:
        raise NotReached(node, "it is not responding")
    answer = await nodes.ask(node, SignalTask(task.id, action))
    if refused := getattr(answer, "refused", ""):
        raise Refused("task", refused)


async def wait_until_ended(state: TaskReads, tasks: Sequence[Task], *, with_grace: bool) -> None:
    """Wait until the store records that these tasks of one service have ended. Give up silently if it does not.

    `with_grace` extends the wait by the tasks' grace period, for tasks that were asked to stop rather than killed.
    """
    if not tasks:
        return
    ids = {task.id for task in tasks}
    grace_s = max(time_to_stop_s(task.spec.container_spec) for task in tasks) if with_grace else 0
    with trio.move_on_after(grace_s + REPORTED_WITHIN_S), suppress(ClientError):
        while True:
            read = await state.records(Task.TABLE, service_id=tasks[0].service_id)
            if read.stale:
                return
            awaited_tasks = [record for record in read.records if isinstance(record, Task) and record.id in ids]
            # The agent reports the exit. The desired state advances once the leader has reacted to it.
            if all(task.status.state.is_terminal and task.desired_state > TaskState.RUNNING for task in awaited_tasks):
                return
            await trio.sleep(POLL_INTERVAL_S)


async def end_stopped_task(nodes: TaskCalls, state: TaskReads, task: Task, node_names: Mapping[str, str]) -> None:
    """End a task whose container another program has stopped. Its node would first wait for that to start it again."""
    with suppress(ClientError):  # it has just ended, or its node is unreachable, which a later wait reports
        await send_signal(nodes, task, node_names, "stop")
    await wait_until_ended(state, [task], with_grace=False)


def _assigned_node(task: Task) -> str:
    if not task.node_id:
        raise Refused("absent", f"{task.name} is not assigned to a node yet; see swarmtui ps")
    return task.node_id
