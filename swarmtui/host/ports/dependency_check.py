"""Tells an agent whether a process may start, by the ports of its dependencies (`objects.port_waits`)."""

from __future__ import annotations

import errno
import math
from collections.abc import Callable

import trio

from swarmtui.agent.processes.port_holders import name_process
from swarmtui.host.feed import ManagerView
from swarmtui.host.ports.holder_cache import HolderCache
from swarmtui.host.ports.published import PublishedPorts
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.port_waits import (
    PORT_TAKEN_TIMEOUT_S,
    forwarded_ports,
    guarded_dependencies,
    index_by_name,
    runs_once,
)
from swarmtui.objects.records import Service
from swarmtui.objects.slots.lifecycle import has_ended, is_runnable
from swarmtui.objects.states import TaskState
from swarmtui.platforms.ports import bind_error
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import PORT_CHECK_S, CheckPorts, PortsChecked

MAY_START = PortsChecked(may_start=True)
NOT_KNOWN = PortsChecked()


class DependencyCheck:
    """`view` returns the known services and tasks."""

    def __init__(self, view: Callable[[], ManagerView], ports: PublishedPorts) -> None:
        self._view = view
        self._ports = ports
        self._holders = HolderCache(name_process)
        self._searching = trio.Lock()  # the replicas that ask together share one search

    async def answer(self, call: CheckPorts) -> PortsChecked:
        """Answer as soon as the facts decide, and after PORT_CHECK_S at the latest."""
        # A wait has lasting effects, so it must not begin for a holder that is exiting or has just exited.
        taken_from = 0.0 if call.awaited else trio.current_time() + PORT_TAKEN_TIMEOUT_S
        with trio.move_on_after(PORT_CHECK_S):
            while True:
                changed = self._ports.progress.upcoming
                answer = await self._decide(call, taken_from)
                if answer != NOT_KNOWN:
                    return answer
                with trio.move_on_at(taken_from if trio.current_time() < taken_from else math.inf):
                    await changed.wait()
        return NOT_KNOWN

    async def _decide(self, call: CheckPorts, taken_from: float) -> PortsChecked:
        view = self._view()
        service = _service_to_start(call, view)
        if service is None:
            return NOT_KNOWN
        dependencies = guarded_dependencies(service, index_by_name(view.services.values()))
        if call.awaited and all(dependency.name != call.awaited for dependency in dependencies):
            return _await_command(call.awaited, f"it would use the other server on the port of {call.awaited}")
        for dependency in dependencies:
            for port in forwarded_ports(dependency):
                is_taken = self._is_taken(dependency, port, taken_from, was_taken=bool(call.awaited))
                if is_taken is None:
                    return NOT_KNOWN
                if is_taken:
                    return await self._await_port(dependency.name, port)
        if call.awaited and runs_once(service, view.services.values(), view.tasks.values()):
            return _await_command(call.awaited, f"the port of {call.awaited} is free now")
        return MAY_START

    def _is_taken(self, dependency: Service, port: int, taken_from: float, *, was_taken: bool) -> bool | None:
        """Whether binding the port has failed after `taken_from`, on trio's clock. None means not known yet."""
        state = self._ports.state_of(port)
        if state is None and dependency.stopped:  # the host does not listen for a stopped service
            error = bind_error(LOOPBACK, port, was_taken=was_taken)
            failed_at = trio.current_time()
        elif state is not None and (state.is_listening or state.bind_errno or self._ports.is_closed(state)):
            error = state.bind_errno
            failed_at = state.failed_at
        else:
            return None
        if error != errno.EADDRINUSE:
            return False
        return True if failed_at >= taken_from else None

    async def _await_port(self, dependency: str, port: int) -> PortsChecked:
        async with self._searching:
            holder = await run_in_thread(self._holders.describe, (LOOPBACK, port), lambda pid: False)
        return PortsChecked(dependency=dependency, reason=f"waits for {dependency}: port {port} is taken by {holder}")


def _await_command(dependency: str, why: str) -> PortsChecked:
    return PortsChecked(dependency=dependency, reason=f"waits for the next up or start: {why}", needs_command=True)


def _service_to_start(call: CheckPorts, view: ManagerView) -> Service | None:
    """Return the task's service, or None if the view lags behind the agent's, or the task is not to start now.

    A view that has the task's release also has every earlier change of the services.
    """
    task = view.tasks.get(call.task_id)
    if task is None or has_ended(task) or not is_runnable(task):
        return None
    if call.is_released and task.desired_state is not TaskState.RUNNING:
        return None
    service = view.services.get(task.service_id)
    return None if service is None or service.stopped or service.held else service
