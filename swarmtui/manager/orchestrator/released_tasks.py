"""Starts delayed tasks by raising their desired state from READY to RUNNING (swarmkit manager/orchestrator/restart).

A task that has to wait is created with desired state READY: it is scheduled and prepared, but not started. It is
*released* once all of these hold:

- Its restart delay is over. The delay starts when the previous task ended (by its node's clock) or when this leader
  first saw the new task, whichever is earlier.
- Each old task in its slot has stopped, has lost its node, or has taken more than `STOP_WAIT_S` to stop.
- Its service is not held, as it is until `up` has applied the file.
- Its service's dependencies are met (`objects.dependencies`), by tasks whose nodes have reported to this leader.
"""

import math
from collections.abc import Callable
from typing import ClassVar

from msgspec.structs import replace

from swarmtui.manager.orchestrator.restart_delay import delay_s
from swarmtui.manager.reconciler import Decision, Moment, Reconciler, get_cluster
from swarmtui.manager.tasks import SlotKey, is_stopped, slot_key, slot_tasks
from swarmtui.objects.dependencies import RecordLookup, seconds_until_met, unmet_dependencies
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.node_states import is_down
from swarmtui.objects.operations import Advance
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, has_ended, is_runnable
from swarmtui.objects.slots.restart_rule import ReplacementCause, restart_cause
from swarmtui.objects.states import TaskState
from swarmtui.objects.stopping import time_to_stop_s
from swarmtui.objects.updates import is_retrying, update_start_version
from swarmtui.store import Change, Store

STOP_WAIT_S = 60.0
"""How long a task waits for its predecessor to stop, on top of the predecessor's grace period."""

RECHECK_S = 0.1
"""How often to check whether the node of a dependency has reported. Its report may change nothing in the store."""


class Releaser(Reconciler):
    """Starts delayed tasks once they may run. Keys are task IDs. See `Dispatcher.may_have_ended` for that argument."""

    name: ClassVar[str] = "release"
    tables: ClassVar[frozenset[str]] = frozenset({Task.TABLE, Service.TABLE, Node.TABLE, Cluster.TABLE})

    def __init__(self, store: Store, new_id: Callable[[], str], may_have_ended: Callable[[Task], bool]) -> None:
        super().__init__(store, new_id)
        self._may_have_ended = may_have_ended
        self._timings: dict[str, tuple[float, float]] = {}  # task ID -> (first seen, earliest release)
        self._waiting: dict[SlotKey, set[str]] = {}  # IDs of each slot's waiting tasks
        self._blocked_by: dict[str, dict[str, None]] = {}  # service name -> IDs of the tasks that wait for that service

    def on_change(self, change: Change, moment: Moment) -> None:
        match change.after or change.before:
            case Task() as task:
                self._on_task_change(task, change.after is None)
                if task.service_name in self._blocked_by and _may_unblock_dependents(change.before, change.after):
                    self._recheck_dependents(task.service_name)
            case Service() as service:
                self._recheck_dependents(service.name)
                before = change.before if isinstance(change.before, Service) else service
                if before.awaited != service.awaited or before.held or is_retrying(service):
                    self.mark_dirty(task.id for task in self.store.tasks(service_id=service.id) if _is_waiting(task))
            case Node() as node:
                was_down = isinstance(change.before, Node) and is_down(change.before)
                if change.after is None or (is_down(node) and not was_down):
                    for task in self.store.tasks(node_id=node.id):
                        self.mark_dirty(sorted(self._waiting.get(slot_key(task), ())))
            case Cluster():
                self.mark_dirty(task_id for ids in self._waiting.values() for task_id in sorted(ids))

    def _on_task_change(self, task: Task, removed: bool) -> None:
        """Track the waiting tasks, and recheck those of a slot when another of its tasks ends or is `removed`."""
        slot = slot_key(task)
        if not removed and _is_waiting(task):
            if task.id not in self._waiting.setdefault(slot, set()):
                self._waiting[slot].add(task.id)
                self.mark_dirty([task.id])
            return
        waiting = self._waiting.get(slot)
        if waiting is None:
            return
        if task.id in waiting:
            self._forget(task.id, slot)
        elif removed or has_ended(task):
            self.mark_dirty(waiting)

    def _recheck_dependents(self, name: str) -> None:
        self.mark_dirty(self._blocked_by.pop(name, ()))

    def _forget(self, task_id: str, slot: SlotKey) -> None:
        self._timings.pop(task_id, None)
        waiting = self._waiting.get(slot)
        if waiting is not None:
            waiting.discard(task_id)
            if not waiting:
                del self._waiting[slot]

    def rescan(self, moment: Moment) -> None:
        self._waiting.clear()
        for task in self.store.tasks():
            if _is_waiting(task):
                self._waiting.setdefault(slot_key(task), set()).add(task.id)
                self.mark_dirty([task.id])

    def decide(self, key: str, moment: Moment) -> Decision | None:
        """Start the task whose ID is `key`, unless it still has to wait."""
        task = self.store.get(Task, key)
        if task is None or not _is_waiting(task):
            return None
        if get_cluster(self.store).shutting_down:
            return None
        service = self.store.get(Service, task.service_id)
        if service is not None and service.held:
            return None
        old_tasks = self._non_runnable_slot_tasks(task)
        first_seen, delay_ends_at = self._first_seen_and_release_times(task, old_tasks, moment)
        if moment.now < delay_ends_at and not self._is_retried(task):
            self.requeue_at(key, delay_ends_at)
            return None
        stopping = [other for other in old_tasks if not is_stopped(other, self._lost_its_node(other))]
        grace_s = max((time_to_stop_s(other.spec.container_spec) for other in stopping), default=0.0)
        timeout_at = first_seen + STOP_WAIT_S + grace_s
        if stopping and moment.now < timeout_at:
            self.requeue_at(key, timeout_at)
            return None
        if self._is_blocked(task, moment):
            return None
        return Decision((key,), (Advance(task_id=key, desired_state=TaskState.RUNNING),))

    def _is_retried(self, task: Task) -> bool:
        """Whether the user has asked to retry an update since the task began to wait, which ends its restart delay."""
        service = self.store.get(Service, task.service_id)
        return service is not None and is_retrying(service) and task.spec_version <= update_start_version(service)

    def _is_blocked(self, task: Task, moment: Moment) -> bool:
        """Whether an unmet dependency blocks the task. If so, arrange to recheck it when a dependency changes."""
        service = self.store.get(Service, task.service_id)
        blocked_s = 0.0
        lookup = self._dependency_lookup(moment)
        missing = unmet_dependencies(service.awaited, lookup) if service is not None else ()
        if service is not None and missing:
            blocked_s = max(seconds_until_met(dependency, lookup) for dependency in missing)
            for dependency in (*service.awaited, *missing):
                self._blocked_by.setdefault(dependency.service, {})[task.id] = None
        elif service is not None and unmet_dependencies(service.awaited, replace(lookup, tasks=self._verified_tasks)):
            # The store says that the dependencies are met, but by tasks whose nodes have not confirmed that yet.
            blocked_s = RECHECK_S
        if 0 < blocked_s < math.inf:
            self.requeue_at(task.id, moment.now + blocked_s)
        return blocked_s > 0

    def _verified_tasks(self, service_id: str) -> list[Task]:
        """Return the service's tasks, except those that may have ended without the store knowing it yet."""
        tasks = self.store.tasks(service_id=service_id)
        return [task for task in tasks if has_ended(task) or not self._may_have_ended(task)]

    def _dependency_lookup(self, moment: Moment) -> RecordLookup:
        store = self.store
        return RecordLookup(
            service=lambda name: store.by_name(Service, name),
            tasks=lambda service_id: store.tasks(service_id=service_id),
            node=lambda node_id: store.get(Node, node_id) if node_id else None,
            wall=moment.wall,
        )

    def _non_runnable_slot_tasks(self, task: Task) -> list[Task]:
        """Return the slot's other tasks that are no longer meant to run, oldest first."""
        tasks = slot_tasks(self.store, slot_key(task))
        return sorted((other for other in tasks if other.id != task.id and not is_runnable(other)), key=creation_order)

    def _first_seen_and_release_times(self, task: Task, others: list[Task], moment: Moment) -> tuple[float, float]:
        """Return when this leader first saw the task, and when its restart delay ends."""
        timing = self._timings.get(task.id)
        if timing is not None:
            return timing
        remaining_s = 0.0
        service = self.store.get(Service, task.service_id)
        older = [other for other in others if creation_order(other) < creation_order(task)]
        # Replacing an outdated task needs no delay.
        if service is not None and older and matches_spec(older[-1], service):
            predecessor = older[-1]
            node = self.store.get(Node, predecessor.node_id) if predecessor.node_id else None
            cause = restart_cause(predecessor, node)
            if cause is not None:
                remaining_s = delay_s(cause, predecessor, node, service, get_cluster(self.store))
                waited_s = moment.wall - predecessor.status.timestamp
                if cause is ReplacementCause.ENDED and waited_s > 0:
                    remaining_s = max(0.0, remaining_s - waited_s)
        timing = self._timings[task.id] = (moment.now, moment.now + remaining_s)
        return timing

    def _lost_its_node(self, task: Task) -> bool:
        return bool(task.node_id) and is_down(self.store.get(Node, task.node_id))


def _may_unblock_dependents(before: object, after: object) -> bool:
    """Whether a change to a task may satisfy a dependency on its service."""
    if not isinstance(before, Task) or not isinstance(after, Task):
        return True
    has_new_container = before.status.container_id != after.status.container_id
    has_advanced = after.status.state > before.status.state
    return has_new_container or (has_advanced and after.status.state >= TaskState.STARTING)


def _is_waiting(task: Task) -> bool:
    return task.desired_state is TaskState.READY and not has_ended(task)
