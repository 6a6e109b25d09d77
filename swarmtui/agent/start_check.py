"""Keeps a process from starting while another program holds the port of a dependency (`objects.port_waits`).

Only the host knows which ports it holds, so the agent asks it. Without an answer, the process does not start.
"""

import trio

from swarmtui.agent.host_link import HostLink
from swarmtui.agent.status_reporter import StatusReporter
from swarmtui.objects.dependencies import PORT_WAIT_CAUSES
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.wire.host_calls import PORT_CHECK_S, CheckPorts, PortsChecked

RETRY_S = 0.5
ANSWER_TIMEOUT_S = PORT_CHECK_S + 1.0
HOST_IS_SILENT = "waits for the host process, which does not respond"


class StartCheck:
    """One task's check. `is_guarded` says whether the leader has found a dependency with a port to check."""

    def __init__(self, task: Task, host: HostLink) -> None:
        self.is_guarded = False
        self.needs_successor = False  # whether the task has waited, and must now end without having started
        self._task = task
        self._host = host
        # The dependency whose port the task has had to wait for, perhaps before its node restarted.
        self._awaited = task.status.detail if task.status.cause in PORT_WAIT_CAUSES else ""
        self._ports = task.status.awaited_ports

    @property
    def is_needed(self) -> bool:
        return self.is_guarded or bool(self._awaited or self._ports)

    async def wait(self, status: StatusReporter, *, is_released: bool) -> None:
        """Wait until the task or a successor can start, and report why not.

        `is_released` is the leader's order to start.
        """
        status.note(awaited_ports=self._ports)
        while True:
            call = CheckPorts(self._task.id, is_released, self._awaited, self._ports)
            answer = await self._host.ask(call, ANSWER_TIMEOUT_S)
            if not isinstance(answer, PortsChecked):
                if status.current.cause not in PORT_WAIT_CAUSES:
                    _report(status, TaskCause.AWAITS_HOST, HOST_IS_SILENT)
            elif answer.needs_successor:
                self.needs_successor = True
                return
            elif answer.may_start:
                break
            elif answer.ports and not self._ports:
                self._ports = answer.ports
                status.amend(awaited_ports=self._ports)
                continue
            elif answer.dependency:
                self._awaited = answer.dependency
                cause = TaskCause.AWAITS_COMMAND if answer.needs_command else TaskCause.AWAITS_PORT
                _report(status, cause, answer.reason, answer.dependency)
            await trio.sleep(RETRY_S)
        if status.current.error or self._ports:
            self._ports = ()
            status.note(awaited_ports=())
            status.set_state(TaskState.READY)


def _report(status: StatusReporter, cause: TaskCause, reason: str, dependency: str = "") -> None:
    if status.mask_secrets(reason) != status.current.error:
        status.set_state(TaskState.READY, "waits for a port", error=reason, cause=cause, detail=dependency)
