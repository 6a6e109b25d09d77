"""Deletes tasks that are no longer needed (swarmkit manager/orchestrator/taskreaper).

- A task whose desired state is REMOVE is deleted once it has stopped, or if it was never assigned.
- An orphaned task is deleted if its service is gone.
- A slot's oldest ended tasks are deleted when the slot exceeds the history limit, which includes its current task.

Unlike in swarmkit, lowering the limit prunes at once. Regardless of the limit, a slot keeps the tasks needed to count
restart attempts or to decide an update's outcome, and a finished slot keeps its newest task. Each deletion is
conditional on the task's version, so a task that has just been assigned is not deleted.

While a slot keeps failing, one of the tasks that it keeps is the one that failed first, because its output has the
cause. A slot also keeps the task that last ran its reusable container, because deleting that task would make the node
remove the container.
"""

from collections.abc import Iterable, Sequence
from typing import ClassVar

from swarmtui.manager.orchestrator.update_outcomes import first_task_with_outcome, monitored_tasks
from swarmtui.manager.reconciler import Decision, Moment, Reconciler, get_cluster
from swarmtui.manager.tasks import SlotKey, slot_key, slot_tasks
from swarmtui.objects.compose_containers import may_reuse_container
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.node_states import is_drained
from swarmtui.objects.operations import OPERATIONS_MAX, Remove
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, has_ended, is_runnable
from swarmtui.objects.slots.succession import in_succession
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import is_under_way
from swarmtui.store import Change

SLOT = "slot"
TASK = "task"
# The lowest history limit that has room to keep a slot's first failure.
LIMIT_FOR_FIRST_FAILURE = 4  # the first failure, the last two, and the current task


class Reaper(Reconciler):
    """Deletes removed tasks and prunes slot histories. Keys are `task|id` and `slot|service|number|node`."""

    name: ClassVar[str] = "reaper"
    tables: ClassVar[frozenset[str]] = frozenset({Task.TABLE, Service.TABLE, Cluster.TABLE})

    def on_change(self, change: Change, moment: Moment) -> None:
        match change.after or change.before:
            case Task() as task if change.after is not None:
                if is_removable(task):
                    self.mark_dirty([_task_key(task)])
                elif _may_need_pruning(change.before, task):
                    self.mark_dirty([_slot_key(task)])
            case Service() as service:
                before = change.before
                if (
                    not isinstance(before, Service)
                    or _max_attempts(before) != _max_attempts(service)
                    or change.after is None
                ):
                    self._mark_tasks_dirty(list(self.store.tasks(service_id=service.id)))
                elif is_under_way(before) and not is_under_way(service):
                    self._mark_tasks_dirty(
                        [task for task in self.store.tasks(service_id=service.id) if _is_history_task(task)]
                    )
            case Cluster() as cluster:
                before = change.before
                if not isinstance(before, Cluster) or before.task_history_limit != cluster.task_history_limit:
                    self.rescan(moment)

    def rescan(self, moment: Moment) -> None:
        self._mark_tasks_dirty(list(self.store.tasks()))

    def _mark_tasks_dirty(self, tasks: list[Task]) -> None:
        self.mark_dirty(
            _task_key(task) for task in tasks if is_removable(task) or task.status.state is TaskState.ORPHANED
        )
        self.mark_dirty({_slot_key(task): None for task in tasks})

    def decide(self, key: str, moment: Moment) -> Decision | None:
        kind, _, rest = key.partition("|")
        deletable = self._task_if_deletable(rest) if kind == TASK else self._prunable_tasks(rest)
        if not deletable:
            return None
        operations = tuple(Remove(Task.TABLE, task.id, version=task.version) for task in deletable[:OPERATIONS_MAX])
        return Decision((key,), operations, more=len(deletable) > OPERATIONS_MAX)

    def _task_if_deletable(self, task_id: str) -> list[Task]:
        task = self.store.get(Task, task_id)
        if task is None:
            return []
        is_orphan = task.status.state is TaskState.ORPHANED and self.store.get(Service, task.service_id) is None
        return [task] if is_orphan or is_removable(task) else []

    def _prunable_tasks(self, slot_key_text: str) -> list[Task]:
        """Return the slot's oldest ended tasks beyond the history limit, except those that are still needed."""
        service_id, number, node_id = slot_key_text.split("|")
        slot: SlotKey = (service_id, int(number), node_id)
        service = self.store.get(Service, service_id)
        limit = self._history_limit(service)
        tasks = slot_tasks(self.store, slot)
        if limit < 0 or len(tasks) <= limit:
            return []
        by_age = sorted(tasks, key=creation_order)
        if service is not None:
            by_age = in_succession(tasks, service, lambda id: self.store.get(Node, id))
        is_occupied = any(map(is_runnable, tasks))
        candidates = by_age if is_occupied else by_age[:-1]  # a finished slot keeps its last task
        history = [task for task in candidates if _is_history_task(task)]
        if service is not None and is_under_way(service):
            deciding_task = self._task_that_decides_update(service, by_age)
            history = [task for task in history if task is not deciding_task and not task.by_update]
        oldest_runnable = next(filter(is_runnable, by_age), None)
        if (
            service is not None
            and oldest_runnable is not None
            and is_drained(self.store.get(Node, oldest_runnable.node_id))
        ):
            # Keep the failed replacement tasks: a start-first drain counts them to know when to give up.
            replacements = [task for task in history if task.spec_version > oldest_runnable.spec_version]
            attempts_max = _max_attempts(service) + 1
            latest_replacements = replacements[-attempts_max:]
            history = [task for task in history if task not in latest_replacements]
        first_failure = _first_failure(by_age) if limit >= LIMIT_FOR_FIRST_FAILURE else None
        if first_failure is not None and first_failure in history:
            history.remove(first_failure)
            if service is not None and service.spec.task_template.restart_policy.window_ns:
                # Restart attempts within the window are counted from the kept tasks. The first failure must not take
                # the place of one of them, so keep one more task than `_history_limit` requires.
                limit = max(limit, _max_attempts(service) + 2)
        holder = _container_holder(tasks)
        excess_count = max(0, len(tasks) - limit)
        return [task for task in history[:excess_count] if task is not holder]

    def _task_that_decides_update(self, service: Service, oldest_first: list[Task]) -> Task | None:
        """Return the task whose outcome is the slot's result in the service's update, or None if there is none yet."""
        since = service.update_status.since if service.update_status is not None else 0
        not_removed = [task for task in oldest_first if task.desired_state < TaskState.REMOVE]
        monitored = monitored_tasks(
            not_removed, since, lambda task: matches_spec(task, service, self.store.get(Node, task.node_id))
        )
        return first_task_with_outcome(monitored)

    def _history_limit(self, service: Service | None) -> int:
        """Return how many tasks a slot keeps: enough to count its restart attempts. A negative limit keeps all."""
        limit = get_cluster(self.store).task_history_limit
        attempts = _max_attempts(service) if service is not None else 0
        return max(limit, attempts + 1) if limit >= 0 and attempts else limit


def is_removable(task: Task) -> bool:
    """Whether the task is marked for removal and cannot have a running process."""
    return task.desired_state >= TaskState.REMOVE and (
        task.status.state < TaskState.ASSIGNED or task.status.state >= TaskState.COMPLETE
    )


def _is_history_task(task: Task) -> bool:
    """Whether the task will never run again, and its orchestrator has already shut it down or removed it."""
    return not is_runnable(task) and (has_ended(task) or task.status.state < TaskState.ASSIGNED)


def _first_failure(oldest_first: Sequence[Task]) -> Task | None:
    """Return the task that began the failures that led to the slot's newest task."""
    first_id = oldest_first[-1].first_failure
    return next((task for task in oldest_first if task.id == first_id), None)


def _container_holder(tasks: Iterable[Task]) -> Task | None:
    """Return the task that runs the slot's reusable container, or that was the last to run it."""
    started = (task for task in tasks if task.status.container_id and may_reuse_container(task))
    return max(started, key=lambda task: (not has_ended(task), task.status.timestamp), default=None)


def _may_need_pruning(before: object, task: Task) -> bool:
    """Whether the task is new, has just got a container, or has just become part of its slot's history."""
    if not isinstance(before, Task) or task.status.container_id != before.status.container_id:
        return True
    return _is_history_task(task) and not _is_history_task(before)


def _max_attempts(service: Service) -> int:
    return service.spec.task_template.restart_policy.max_attempts


def _task_key(task: Task) -> str:
    return f"{TASK}|{task.id}"


def _slot_key(task: Task) -> str:
    service_id, number, node_id = slot_key(task)
    return f"{SLOT}|{service_id}|{number}|{node_id}"
