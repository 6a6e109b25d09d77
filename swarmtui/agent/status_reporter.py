"""Keeps one task's status, and reports its changes to the leader with the task's secrets masked."""

import math
import time
from collections.abc import Callable
from typing import Any

import attrs

from swarmtui.agent.task_secrets import TaskSecrets
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import TaskCause, TaskState

MESSAGES = {
    TaskState.ACCEPTED: "accepted",
    TaskState.PREPARING: "preparing",
    TaskState.READY: "prepared",
    TaskState.STARTING: "starting",
    TaskState.RUNNING: "started",
    TaskState.COMPLETE: "finished",
    TaskState.SHUTDOWN: "shutdown",
    TaskState.FAILED: "failed",
    TaskState.REJECTED: "rejected",
}


class StatusReporter:
    """`report` queues a status for the leader."""

    def __init__(self, task: Task, report: Callable[[Task, TaskStatus], None], secrets: TaskSecrets | None) -> None:
        self.current = TaskStatus()
        self._task = task
        self._report = report
        self._secrets = secrets

    def note(self, **changes: Any) -> None:
        """Change some fields of the status, for the next report."""
        self.current = attrs.evolve(self.current, **changes)

    def replace(self, status: TaskStatus) -> None:
        self.current = status
        self._report(self._task, status)

    def set_state(
        self,
        state: TaskState,
        message: str = "",
        *,
        pid: int = 0,
        port: int | None = None,
        ports: tuple[PortConfig, ...] | None = None,
        error: str = "",
        cause: TaskCause = TaskCause.NONE,
        detail: str = "",
    ) -> None:
        """Enter a state, and report it. Once the task has started, only another state resets its age."""
        keeps_age = state is self.current.state and state >= TaskState.STARTING
        port = self.current.port if port is None else port
        ports = self.current.ports if ports is None else ports
        message = self.mask_secrets(message)
        error = self.mask_secrets(error)
        self.note(
            state=state,
            timestamp=self._next_timestamp() if keeps_age else time.time(),
            message=message or MESSAGES[state],
            error=error,
            cause=cause.value,
            detail=self.mask_secrets(detail),
            pid=pid,
            port=port,
            ports=ports,
        )
        self._report(self._task, self.current)

    def amend(self, **changes: Any) -> None:
        """Change some fields of the status and report it, without a change of state."""
        self.note(timestamp=self._next_timestamp(), **changes)
        self._report(self._task, self.current)

    def _next_timestamp(self) -> float:
        """The store requires a later timestamp. Add the minimum, because it is displayed as the task's start time."""
        return math.nextafter(self.current.timestamp, math.inf)

    def mask_secrets(self, text: str) -> str:
        return self._secrets.mask(self._task, text) if self._secrets is not None else text
