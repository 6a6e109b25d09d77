"""Notices that another command has ended a service's `pre_start` steps, which may be half done.

Such a service has no failed task: it is stopped, removed, scaled to 0 or changed, and would seem to be ready. Steps
that fail, and those that the cluster repeats, as after a node has died, are left to the service's verdict.
"""

from collections.abc import Iterable, Sequence

from msgspec import Struct

from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.objects.causes import runs_step
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import ended_by_itself, is_runnable
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import TaskCause
from swarmtui.objects.updates import is_automatic_rollback


class _DueSteps(Struct, frozen=True):
    service: Service  # as it was when its steps were first seen to be due
    earlier_tasks: frozenset[str]  # the IDs of the tasks that were past their steps by then


class StoppedSteps:
    """Follows one command's polls. Steps that were ended before the first one are no trouble."""

    def __init__(self) -> None:
        self._due: dict[str, _DueSteps] = {}  # by the service's ID

    def observe(self, services: Iterable[Service], tasks: Iterable[Task]) -> list[Trouble]:
        """Record a poll, and return a trouble for each service whose steps were due but will not finish.

        `tasks` are those of the awaited services. One of these that `services` lacks has been removed.
        """
        by_id = {service.id: service for service in services}
        tasks_by_service: dict[str, list[Task]] = {}
        for task in tasks:
            if task.spec.container_spec.pre_start:
                tasks_by_service.setdefault(task.service_id, []).append(task)
        troubles = []
        for id, due in list(self._due.items()):
            if _has_result(due, tasks_by_service.get(id, ())) or _has_rolled_back(due, by_id.get(id)):
                del self._due[id]
            elif trouble := _find_trouble(due.service, by_id.get(id)):
                troubles.append(trouble)
        for id, own_tasks in tasks_by_service.items():
            if id in by_id and id not in self._due and _are_steps_due(by_id[id], own_tasks):
                earlier_tasks = frozenset(task.id for task in own_tasks if _is_past_steps(task))
                self._due[id] = _DueSteps(by_id[id], earlier_tasks)
        return troubles


def _are_steps_due(service: Service, tasks: Sequence[Task]) -> bool:
    """Whether a task runs the steps of the service's present version, or must wait for them before it starts."""
    if service.wants_none:
        return False
    current = [task for task in _of_version(service, tasks) if is_runnable(task) and not task.status.state.is_terminal]
    if any(runs_step(task.status) for task in current):
        return True
    return bool(current) and not any(map(_is_past_steps, current))


def _has_result(due: _DueSteps, tasks: Sequence[Task]) -> bool:
    return any(_is_past_steps(task) for task in _of_version(due.service, tasks) if task.id not in due.earlier_tasks)


def _has_rolled_back(due: _DueSteps, service: Service | None) -> bool:
    """Whether the managers have given up the version. The wait reports that with its cause."""
    if service is None or service.update_status is None or _is_same_version(due.service, service):
        return False
    return is_automatic_rollback(service.update_status)


def _is_past_steps(task: Task) -> bool:
    """Whether the task's program has started, or the task has failed by itself."""
    return bool(task.status.container_id) or task.status.cause == TaskCause.RUNS_HOOK or ended_by_itself(task)


def _of_version(service: Service, tasks: Sequence[Task]) -> list[Task]:
    return [task for task in tasks if task.spec.container_spec == service.spec.task_template.container_spec]


def _is_same_version(before: Service, now: Service) -> bool:
    return before.spec.task_template.container_spec == now.spec.task_template.container_spec


def _find_trouble(before: Service, now: Service | None) -> Trouble | None:
    name = before.name
    if now is None:
        return _trouble(name, "removed", "they run again when the service is created again")
    if replicas_of(now.mode) == 0:
        return _trouble(name, "scaled to 0", f"run them with: swarmtui scale {name}={replicas_of(before.mode) or 1}")
    if now.stopped:
        return _trouble(name, "stopped", f"run them with: swarmtui start {name}")
    if not _is_same_version(before, now):
        return _trouble(name, "changed by another command", f"see: swarmtui service ps {name}")
    return None


def _trouble(name: str, event: str, advice: str) -> Trouble:
    detail = f"was {event} before its pre_start steps had finished"
    return Trouble(name, TroubleKind.FAILED, detail, advice, Wording.DID)
