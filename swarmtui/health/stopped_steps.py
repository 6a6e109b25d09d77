"""Notices that another command has stopped a service during its `pre_start` steps, which may be half done."""

from __future__ import annotations

from collections.abc import Iterable

from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.states import TaskState


class StoppedSteps:
    """Follows one command's polls. A service that was stopped before the first one is no trouble."""

    def __init__(self) -> None:
        self._unstarted: dict[str, str] = {}  # the service's ID for each awaited task with steps, by the task's ID

    def observe(self, services: Iterable[Service], tasks: Iterable[Task]) -> list[Trouble]:
        stopped = {service.id: service for service in services if service.stopped}
        for task in tasks:
            if task.status.container_id:
                self._unstarted.pop(task.id, None)
            elif _has_steps_ahead(task) and task.service_id not in stopped:
                self._unstarted[task.id] = task.service_id
        return [_trouble(service.name) for service in stopped.values() if service.id in self._unstarted.values()]


def _has_steps_ahead(task: Task) -> bool:
    return bool(task.spec.container_spec.pre_start) and is_runnable(task) and task.status.state <= TaskState.STARTING


def _trouble(name: str) -> Trouble:
    detail = "was stopped before its pre_start steps had finished"
    return Trouble(name, TroubleKind.FAILED, detail, f"run them with: swarmtui start {name}", Wording.DID)
