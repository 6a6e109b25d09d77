"""Tells whether a port that the host cannot listen on is held by a task that is about to stop."""

from swarmtui.host.feed import ManagerView
from swarmtui.inspection.port_lookup import find_holding_task
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import Phase, phase_of
from swarmtui.util.threads import run_in_thread


async def is_held_by_leaving_task(port: int, view: ManagerView) -> bool:
    """Whether the program that has this port belongs to a task that is being stopped or replaced."""
    leaving = [task for task in view.tasks.values() if _is_leaving(task, view)]
    configs = (config for task in leaving for config in task.ports)
    if any(config.published_port == port and is_bound_directly(config) for config in configs):
        return True
    pids = [task.status.pid for task in leaving if not task.spec.is_container]
    return bool(pids) and await run_in_thread(find_holding_task, port, pids) != 0


def _is_leaving(task: Task, view: ManagerView) -> bool:
    """Whether the task runs, but is being stopped or waits for its turn in an update."""
    if not TaskState.STARTING <= task.status.state <= TaskState.RUNNING:
        return False
    service = view.services.get(task.service_id)
    if service is None or task.desired_state > TaskState.RUNNING:
        return True
    is_updating = phase_of(service) in (Phase.PENDING, Phase.UPDATING, Phase.ROLLING_BACK)
    return is_updating and not matches_spec(task, service, view.nodes.get(task.node_id))
