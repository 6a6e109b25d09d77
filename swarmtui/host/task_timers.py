"""Undoes `kill --for` and `pause --for` of tasks when their time is up.

The client signals the tasks itself, and the host only keeps the time. These faults are not in the fault table, because
`heal` and `undo` do not end them. A task that was started, resumed or removed meanwhile is left alone.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from time import time as wall_time

import attrs
import trio

from swarmtui.host.events import EventRing
from swarmtui.host.faults import InvalidFault
from swarmtui.host.feed import ManagerView
from swarmtui.host.node_client import CALL_TIMEOUT_S, NodeClient
from swarmtui.host.supervisor import NodeCallFailed
from swarmtui.objects.events import EventKind
from swarmtui.objects.killed_tasks import killed_for_good
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import UndoLater
from swarmtui.wire.task_calls import SignalTask

RETRY_S = 0.25  # while there is no quorum, or the task's node does not respond


@attrs.define
class _Timer:
    action: str  # what to undo: "kill" or "pause"
    set_at: float  # seconds since the epoch
    due_at: float  # on trio's clock


class TaskTimers:
    """Keeps at most one timer for each task. `run` undoes the faults."""

    def __init__(
        self, view: Callable[[], ManagerView], manifest: Callable[[], Manifest], nodes: NodeClient, events: EventRing
    ) -> None:
        self._view = view
        self._manifest = manifest
        self._nodes = nodes
        self._events = events
        self._timers: dict[str, _Timer] = {}  # by task ID
        self._changed = trio.Event()

    @property
    def task_ids(self) -> tuple[str, ...]:
        return tuple(self._timers)

    async def set(self, call: UndoLater) -> str:
        """Set the timers, replacing earlier ones. Raises InvalidFault."""
        if call.action not in ("kill", "pause"):
            raise InvalidFault(f"{call.action} does not accept a time limit")
        if not call.for_s > 0:
            raise InvalidFault(f"invalid time limit {call.for_s:g} s: must be more than 0")
        for task_id in call.task_ids:
            self._timers[task_id] = _Timer(call.action, wall_time(), trio.current_time() + call.for_s)
        self._changed.set()
        return ""

    async def run(self) -> None:
        while True:
            self._changed = trio.Event()
            with trio.move_on_at(min((timer.due_at for timer in self._timers.values()), default=math.inf)):
                await self._changed.wait()
            for task_id, timer in list(self._timers.items()):
                if timer.due_at > trio.current_time():
                    continue
                if not await self._try_undo(task_id, timer):
                    timer.due_at = trio.current_time() + RETRY_S
                # The timer may have been replaced during the call above, and the new one must stay.
                elif self._timers[task_id] is timer:
                    del self._timers[task_id]

    async def _try_undo(self, task_id: str, timer: _Timer) -> bool:
        """Undo the task's kill or pause. Return False if that must be retried."""
        task = self._view().tasks.get(task_id)
        if task is None:
            return True
        if timer.action == "kill":
            return await self._try_start(task)
        is_paused_again = task.status.paused_at > timer.set_at
        if is_paused_again or task.status.state.is_terminal:
            return True
        return await self._try_resume(task)

    async def _try_resume(self, task: Task) -> bool:
        """Resume a paused task. Return False if that must be retried."""
        node = self._manifest().node(task.node_id)
        if node is None:
            return True
        with suppress(NodeCallFailed):
            await self._nodes.request(node, SignalTask(task.id, "resume"), CALL_TIMEOUT_S)
            return True
        return False

    async def _try_start(self, task: Task) -> bool:
        """Have a killed task replaced, unless its restart policy has done so. Return False if that must be retried."""
        if task.desired_state <= TaskState.RUNNING or not task.status.state.is_terminal:
            return False  # the leader has yet to learn of the kill, and to apply the restart policy
        view = self._view()
        service = view.services.get(task.service_id)
        tasks = list(view.tasks.of_service(task.service_id))
        if service is None or task not in killed_for_good(service, tasks, view.nodes.values()):
            return True
        change = Update(with_slots_revived(service, tasks, only_slot=task.name), version=service.version)
        if not await self._nodes.propose(self._manifest().managers, Transaction((change,)), CALL_TIMEOUT_S):
            return False
        self._events.emit(EventKind.HOST, f"starting {task.name} again: time is up", about=service.id)
        return True
