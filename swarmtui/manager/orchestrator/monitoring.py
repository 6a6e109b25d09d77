"""Decides how a new task's start will be judged, and writes that into the task before it is created.

An update must tell a good version from a bad one, often without a health check. The rules here say whether the task is
monitored or on trial, and whether a quick exit is a failure. The package's docstring defines those terms.
"""

from collections.abc import Iterable
from functools import cached_property
from typing import Protocol

import attrs

from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.health import (
    HEALTHY_AFTER_S,
    enabled_health_check,
    is_stable,
    is_unhealthy,
    seconds_in_state,
)
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import ended_by_itself, has_ended, is_running
from swarmtui.objects.slots.outcomes import has_kept_running
from swarmtui.objects.slots.restart_rule import restart_cause
from swarmtui.objects.specs import GlobalMode
from swarmtui.objects.states import FailureAction, TaskState, UpdateOrder
from swarmtui.objects.updates import (
    active_update_config,
    awaits_update,
    has_open_update,
    is_plain_restart,
    tasks_digest,
)
from swarmtui.store import Store

MONITOR_MIN_S = 0.1  # the shortest monitor period for a task with a health check


class SlotTasks(Protocol):
    """What these rules need of a `slots.Slot`."""

    @property
    def tasks(self) -> tuple[Task, ...]: ...

    @property
    def runnable(self) -> tuple[Task, ...]: ...

    @property
    def is_occupied(self) -> bool: ...


@attrs.define(slots=False)
class Monitoring:
    """The rules for one service during one reconciliation. `wall` is its time in epoch seconds."""

    store: Store
    service: Service
    wall: float
    slots: Iterable[SlotTasks] = ()  # all of the service's, once they are known

    def mark(self, task: Task, slot: SlotTasks, *, overlaps: bool) -> Task:
        """Return the slot's next task with its marks. `overlaps` means that it starts while the old one still runs."""
        by_update = bool(slot.tasks) and self._is_replaced_by_update(slot.tasks[-1])
        task = attrs.evolve(
            task,
            must_keep_running=self._replaces_server(slot),
            replaces_healthy=self._replaces_healthy_task(slot),
            on_trial=self._is_on_trial(slot, is_replacement=by_update or overlaps),
        )
        if self.is_skipped or not (by_update or self._is_updating):
            return task
        return attrs.evolve(task, by_update=by_update, monitor_s=self._monitor_s)

    def _is_up_to_date(self, task: Task) -> bool:
        return matches_spec(task, self.service, self.store.get(Node, task.node_id))

    def _needs_replacement(self, task: Task) -> bool:
        return restart_cause(task, self.store.get(Node, task.node_id)) is not None

    def _is_on_trial(self, slot: SlotTasks, *, is_replacement: bool) -> bool:
        """Whether the slot's next task must prove healthy by running for a while.

        That is the case if an update or a move waits for the task, and it has no health check. `is_replacement` means
        that an update creates the task, or that it starts while the old one still runs.
        """
        if self.service.is_job or enabled_health_check(self.service.spec.task_template.container_spec):
            return False
        return is_replacement or self._is_updating or not all(map(self._needs_replacement, slot.runnable))

    def _replaces_server(self, slot: SlotTasks) -> bool:
        """Whether the next task replaces the running task of a server (`_is_server`), or retries such a replacement.

        If so, it has failed if it exits at once, even with exit code 0. That does not apply to a restart, whose new
        task runs the same version, and may just find that no work is left.
        """
        if not slot.tasks:
            return False
        last = slot.tasks[-1]
        is_retry = last.must_keep_running and not self._has_been_running(last)
        is_replacement = any(is_running(task) and self._has_been_running(task) for task in slot.runnable)
        is_restart = is_plain_restart(self.service) and not self._is_up_to_date(last)
        return (is_retry or (is_replacement and not is_restart)) and self._is_server

    def _replaces_healthy_task(self, slot: SlotTasks) -> bool:
        """Whether an update or a restart replaces a healthy task with the next one, or retries such a replacement."""
        if not slot.tasks:
            return False
        last = slot.tasks[-1]
        if last.status.ended_by_user and last.status.healthy_s:  # as in the restart of a single replica
            return True
        failed_to_start = ended_by_itself(last) and not last.status.healthy_s
        if last.replaces_healthy and (failed_to_start or last.status.state < TaskState.RUNNING):
            return True
        return any(self._is_healthy(task) and not self._is_up_to_date(task) for task in slot.runnable)

    def _is_healthy(self, task: Task) -> bool:
        return task.status.state is TaskState.RUNNING and not is_unhealthy(task) and not self._needs_replacement(task)

    def _has_been_running(self, task: Task) -> bool:
        """Whether the task has shown that its program does not exit at once."""
        if has_ended(task):
            return has_kept_running(task)
        if task.status.state is not TaskState.RUNNING:
            return False
        return is_stable(task.spec.container_spec, seconds_in_state(task, self.wall))

    @cached_property
    def _is_server(self) -> bool:
        """Whether the spec says that the program is meant to keep running, and no service waits for it to end."""
        spec = self.service.spec
        asks_for_rollback = spec.update_config.failure_action is FailureAction.ROLLBACK
        starts_first = spec.update_config.order is UpdateOrder.START_FIRST
        if self.service.is_job or not (spec.endpoint_spec.ports or asks_for_rollback or starts_first):
            return False
        return spec.name not in names_to_complete(self.store.all(Service))

    def _is_replaced_by_update(self, task: Task) -> bool:
        """Whether the task's successor belongs to an update: the task is outdated, or was stopped while monitored."""
        was_interrupted = task.by_update and not task.status.passed_monitor and not ended_by_itself(task)
        return not self._is_up_to_date(task) or (was_interrupted and self._is_updating)

    @cached_property
    def is_skipped(self) -> bool:
        """Whether new tasks skip the monitor period. That applies to restarts, and to nodes that missed an update."""
        service = self.service
        status = service.update_status
        if is_plain_restart(service):
            return True
        if not isinstance(service.mode, GlobalMode) or status is None or has_open_update(service):
            return False
        # The leader has written the service since its spec last changed, and its finished update was to this spec.
        # A task that is still outdated is therefore on a node that missed the update.
        return service.version != service.spec_version and status.tasks == tasks_digest(service.spec)

    @cached_property
    def _is_updating(self) -> bool:
        """Whether an update is in progress or is starting now."""
        return (
            has_open_update(self.service)
            or awaits_update(self.service)
            or any(slot.is_occupied and not self._is_up_to_date(slot.tasks[-1]) for slot in self.slots)
        )

    @cached_property
    def _monitor_s(self) -> float:
        check = enabled_health_check(self.service.spec.task_template.container_spec)
        minimum_s = MONITOR_MIN_S if check else HEALTHY_AFTER_S
        return max(minimum_s, active_update_config(self.service).monitor_ns / SECOND_NS)
