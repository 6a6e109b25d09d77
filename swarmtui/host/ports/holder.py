"""Tells whether a port that the host cannot listen on is held by a task that is about to stop."""

from __future__ import annotations

from contextlib import suppress

from swarmtui.host.feed import ManagerView
from swarmtui.inspection.usage import pids_of_task
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import Phase, phase_of
from swarmtui.platforms.listeners import find_listener
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.util.threads import run_in_thread


async def is_held_by_leaving_task(port: int, view: ManagerView) -> bool:
    """Whether the program that has this port belongs to a task that is being stopped or replaced."""
    leaving = [task for task in view.tasks.values() if _is_leaving(task, view)]
    configs = (config for task in leaving for config in task.ports)
    if any(config.published_port == port and is_bound_directly(config) for config in configs):
        return True
    pids = [task.status.pid for task in leaving if not task.spec.is_container]
    return bool(pids) and await run_in_thread(_has_listener, port, pids)


def _is_leaving(task: Task, view: ManagerView) -> bool:
    """Whether the task runs, but is being stopped or waits for its turn in an update."""
    if not TaskState.STARTING <= task.status.state <= TaskState.RUNNING:
        return False
    service = view.services.get(task.service_id)
    if service is None or task.desired_state > TaskState.RUNNING:
        return True
    is_updating = phase_of(service) in (Phase.PENDING, Phase.UPDATING, Phase.ROLLING_BACK)
    return is_updating and not matches_spec(task, service, view.nodes.get(task.node_id))


def _has_listener(port: int, main_pids: list[int]) -> bool:
    """Whether a process of one of these tasks listens on the port. Blocks."""
    with suppress(*UNREADABLE):
        if listener := find_listener(port):
            return any(listener.pid in pids_of_task(pid) for pid in main_pids)
    return False
