"""Implements `cluster.host.power` for services and tasks, like the commands but without waiting for new tasks."""

from __future__ import annotations

from functools import partial
from typing import get_args

from swarmtui.client.changes import change_service
from swarmtui.client.errors import Refused
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.targets import Names, ServiceTarget, TaskTarget, current_tasks, has_process, live_tasks
from swarmtui.client.tasks import signal_target, wait_until_ended
from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import Phase, apply_start, apply_stop, phase_of
from swarmtui.wire.host_calls import PowerAction


async def apply_power_action(
    state: ReplicatedState, names: Names, target: ServiceTarget | TaskTarget, action: PowerAction
) -> None:
    """Apply a power action to a service or a task. Raises ClientError."""
    match target, action:
        case ServiceTarget(service), "stop":
            await change_service(state, service, apply_stop)
            if tasks := live_tasks(names, target):
                await wait_until_ended(state, tasks, with_grace=True)
        case ServiceTarget(service), "start" if not service.stopped and current_tasks(names, service):
            await _refill_empty_slots(state, service)
        case ServiceTarget(service), "start" | "restart":
            is_paused = not service.restarted and phase_of(service) in (Phase.PAUSED, Phase.ROLLBACK_PAUSED)
            if is_paused and current_tasks(names, service):  # new tasks would run the paused update's failing spec
                raise Refused("update", f"the update of {service.name} is paused; roll it back or resume it first")
            await change_service(state, service, apply_start)
        case TaskTarget(task), "start":
            if not has_process(task):
                raise Refused("task", f"{target.name} is not running; start its service, {task.service_name}")
        case TaskTarget() as one, "restart":
            await _restart_task(state, names, one)
        case _, ("kill" | "stop" | "pause" | "resume") as signal:
            await signal_target(state, names, target, signal)
        case _:
            raise Refused("invalid", f"unknown action {action!r}: expected one of {', '.join(get_args(PowerAction))}")


async def _restart_task(state: ReplicatedState, names: Names, target: TaskTarget) -> None:
    service = next((one for one in names.services if one.id == target.task.service_id), None)
    if service is not None and phase_of(service) in (Phase.PENDING, Phase.UPDATING, Phase.ROLLING_BACK):
        # The update would count the exit as a failure.
        raise Refused("update", f"{service.name} is being updated; wait for that, or restart the whole service")
    await signal_target(state, names, target, "stop")
    if service is not None:
        await _refill_empty_slots(state, service)


async def _refill_empty_slots(state: ReplicatedState, service: Service) -> None:
    """Start a new task in each slot that the restart policy has left empty."""
    records = (await state.records(Task.TABLE, service_id=service.id)).records
    tasks = [one for one in records if isinstance(one, Task)]
    filled = {task.name for task in tasks if task.desired_state <= TaskState.RUNNING}
    if not service.is_job and any(task.name not in filled for task in tasks):
        await change_service(state, service, partial(with_slots_revived, service_tasks=tasks))
