"""Groups a service's tasks by slot and decides what each slot needs next (swarmkit manager/orchestrator).

A slot is identified by its number in a replicated service, and by its node in a global one. All orchestrators handle a
slot's ended and lost tasks in the same way; they differ in which slots should exist.

A task is *runnable* until the leader tells it to stop, even if it has ended or its node is Down.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable
from functools import cached_property

import attrs

from swarmtui.manager.orchestrator.restart_delay import backoff_s, delay_s
from swarmtui.manager.reconciler import BATCH_SIZE, Moment, Narration
from swarmtui.manager.tasks import is_stopped, new_task, set_all_desired, set_desired, task_name, why_ended
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.event_data import Replacement
from swarmtui.objects.events import EventKind
from swarmtui.objects.fixed_ports import has_one_task
from swarmtui.objects.health import HEALTHY_AFTER_S, enabled_health_check, is_unhealthy
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.node_states import is_down
from swarmtui.objects.operations import Create, Operation
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, ended_by_itself, has_ended, is_runnable, is_running
from swarmtui.objects.slots.outcomes import has_kept_running
from swarmtui.objects.slots.restart_rule import ReplacementCause, count_restart_attempts, may_restart, restart_cause
from swarmtui.objects.specs import GlobalMode
from swarmtui.objects.states import DataOwner, FailureAction, TaskState, UpdateOrder
from swarmtui.objects.updates import (
    active_update_config,
    awaits_update,
    has_open_update,
    is_plain_restart,
    tasks_digest,
)
from swarmtui.store import Store

MONITOR_MIN_S = 0.1  # the shortest monitor period for a task with a health check


@attrs.frozen(eq=False)
class Slot:
    """The tasks of one slot, oldest first. `leaving` holds those marked for removal, and `tasks` holds the rest.

    `finished` is set when no task is runnable and the restart policy allows no restart. It holds the newest task, which
    occupies the slot until an update replaces it.
    """

    number: int  # 0 in a global service
    node_id: str  # "" in a replicated service
    tasks: tuple[Task, ...]
    leaving: tuple[Task, ...]
    runnable: tuple[Task, ...]
    finished: Task | None

    @classmethod
    def empty(cls, number: int, node_id: str) -> Slot:
        """Return a slot that has no tasks."""
        return cls(number, node_id, tasks=(), leaving=(), runnable=(), finished=None)

    @property
    def is_occupied(self) -> bool:
        return bool(self.runnable) or self.finished is not None

    @property
    def all_tasks(self) -> tuple[Task, ...]:
        return self.tasks + self.leaving


@attrs.frozen
class SlotStep:
    """The next actions for one slot: operations to apply atomically, events to log, and when to check again."""

    operations: tuple[Operation, ...] = ()
    narrations: tuple[Narration, ...] = ()
    deadline: float | None = None


NO_STEP = SlotStep()


class Slots:
    """A view of one service's slots for a single reconciliation, with methods that plan changes to them.

    `throttled_since` outlives the view, which adds to it. It holds when this leader first saw each task that had ended
    before it was told to start (see `_throttled_until`).
    """

    def __init__(
        self,
        store: Store,
        service: Service,
        cluster: Cluster,
        moment: Moment,
        new_id: Callable[[], str],
        throttled_since: dict[str, float],
    ) -> None:
        self.service = service
        self.cluster = cluster
        self.moment = moment
        self._store = store
        self._new_id = new_id
        self._throttled_since = throttled_since
        self._nodes: dict[str, Node | None] = {}
        self._grouped: Iterable[Slot] = ()  # the slots that `group` returned

    def restart(self, slot: Slot) -> SlotStep:
        """Shut down the slot's tasks that ended or whose node is Down or drained. Replace them if the policy allows."""
        to_replace: list[tuple[Task, ReplacementCause]] = []
        for task in slot.runnable:
            cause = restart_cause(task, self.node(task.node_id))
            if cause is not None:
                to_replace.append((task, cause))
        if not to_replace:
            return NO_STEP
        has_live_task = any(not self.needs_replacement(task) for task in slot.runnable)
        other_keeps_running = sum(map(is_runnable, slot.tasks)) > len(to_replace)
        operations: list[Operation] = []
        narrations: list[Narration] = []
        deadline: float | None = None
        is_replaced = False
        for task, cause in to_replace:
            wait_until = self._throttled_until(task, cause)
            if wait_until > self.moment.now:
                deadline = wait_until if deadline is None else min(deadline, wait_until)
                continue
            operations += set_desired(task, TaskState.SHUTDOWN)
            if is_replaced or (has_live_task and not self._is_only_up_to_date_task(task, slot)):
                continue  # another task already fills the slot
            if not may_restart(task, cause, slot.tasks, self.service):
                is_job_success = self.service.is_job and task.status.state is TaskState.COMPLETE
                if not is_job_success:
                    narrations.append(self._narrate_finished(task, cause, slot))
                continue
            task_node = self.node(task.node_id)
            delay = 0.0 if self._was_throttled(task) else delay_s(cause, task, task_node, self.service, self.cluster)
            operations.append(Create(self.next_task(slot, delay_s=delay, overlaps=other_keeps_running)))
            narrations.append(self._narrate_restart(task, cause, slot, delay))
            is_replaced = True
        return SlotStep(tuple(operations), tuple(narrations), deadline)

    def needs_replacement(self, task: Task) -> bool:
        """Whether the task needs a replacement: it has ended, or its node is Down, removed or drained."""
        return restart_cause(task, self.node(task.node_id)) is not None

    def node(self, node_id: str) -> Node | None:
        if node_id not in self._nodes:
            self._nodes[node_id] = self._store.get(Node, node_id) if node_id else None
        return self._nodes[node_id]

    def group(self, tasks: Iterable[Task]) -> Generator[None, None, dict[tuple[int, str], Slot]]:
        """Group tasks into slots, keyed by (number, "") or (0, node ID). Yields wherever the caller may pause."""
        by_slot: dict[tuple[int, str], list[Task]] = {}
        for task in tasks:
            by_slot.setdefault((task.slot, "" if task.slot else task.node_id), []).append(task)
        slots: dict[tuple[int, str], Slot] = {}
        for key, slot_tasks in by_slot.items():
            slots[key] = self._build_slot(key, slot_tasks)
            if len(slots) % BATCH_SIZE == 0:
                yield
        self._grouped = slots.values()
        return slots

    def _build_slot(self, key: tuple[int, str], tasks: list[Task]) -> Slot:
        if len(tasks) > 1:
            tasks.sort(key=creation_order)
        elif is_runnable(tasks[0]):  # fast path for the usual case
            only_task = (tasks[0],)
            return Slot(key[0], key[1], only_task, (), only_task, None)
        staying = tuple(task for task in tasks if task.desired_state < TaskState.REMOVE)
        runnable = tuple(task for task in staying if is_runnable(task))
        finished = None
        if staying and not runnable:
            newest = staying[-1]
            cause = restart_cause(newest, self.node(newest.node_id)) or ReplacementCause.STOPPED
            if not may_restart(newest, cause, staying, self.service):
                finished = newest
        leaving = tuple(task for task in tasks if task.desired_state >= TaskState.REMOVE)
        return Slot(key[0], key[1], staying, leaving, runnable, finished)

    def _is_only_up_to_date_task(self, task: Task, slot: Slot) -> bool:
        """Whether this is the slot's only up-to-date runnable task. If so, it is retried even if an old task runs."""
        return self.matches_spec(task) and not any(
            self.matches_spec(other) for other in slot.runnable if other.id != task.id
        )

    def matches_spec(self, task: Task) -> bool:
        return matches_spec(task, self.service, self.node(task.node_id))

    def _was_throttled(self, task: Task) -> bool:
        """Whether the restart delay was already spent before the replacement's creation (see `_throttled_until`)."""
        return task.id in self._throttled_since

    def _throttled_until(self, task: Task, cause: ReplacementCause) -> float:
        """Return when the task may be replaced.

        If the task ended before it was told to start (it was rejected, for example), its replacement may end the same
        way. To avoid a tight loop, the replacement is created only after the restart delay.
        """
        if cause is not ReplacementCause.ENDED or task.desired_state is not TaskState.READY:
            return self.moment.now
        since = self._throttled_since.setdefault(task.id, self.moment.now)
        return since + delay_s(cause, task, self.node(task.node_id), self.service, self.cluster)

    def next_task(self, slot: Slot, *, delay_s: float = 0.0, start_first: bool = False, overlaps: bool = False) -> Task:
        """Build the slot's next task.

        A task that must wait for a delay, a predecessor or a dependency gets the desired state READY, and
        `released_tasks` starts it later. Any other task gets RUNNING. `start_first` skips the wait for the predecessor.
        `overlaps` means that the old task is still running during this retry.
        """
        others_stopped = all(is_stopped(task, is_down(self.node(task.node_id))) for task in slot.all_tasks)
        has_no_wait = start_first or (others_stopped and not delay_s)
        can_start = has_no_wait and not self.service.spec.depends_on
        desired = TaskState.RUNNING if can_start else TaskState.READY
        task = new_task(
            self.service,
            self._new_id(),
            slot=slot.number,
            node_id=slot.node_id,
            history=slot.all_tasks,
            desired=desired,
            wall=self.moment.wall,
        )
        by_update = bool(slot.tasks) and self._is_replaced_by_update(slot.tasks[-1])
        task = attrs.evolve(
            task,
            data_owner=DataOwner.ANYONE if start_first or overlaps else self._data_owner,
            backoff_s=self._total_backoff_s(slot, task),
            must_keep_running=self._replaces_server(slot),
            replaces_healthy=self._replaces_healthy_task(slot),
            on_trial=self._is_on_trial(slot, is_replacement=by_update or start_first or overlaps),
        )
        if self.should_skip_monitoring or not (by_update or self._is_updating):
            return task
        return attrs.evolve(task, by_update=by_update, monitor_s=self._monitor_s)

    def _total_backoff_s(self, slot: Slot, task: Task) -> float:
        """Return the sum of the slot's backoffs up to this task, or 0 if the restart policy has no window."""
        if not slot.tasks or not task.spec.restart_policy.window_ns:
            return 0.0
        return slot.tasks[-1].backoff_s + backoff_s(task.failures, self.service, self.cluster)

    def _is_on_trial(self, slot: Slot, *, is_replacement: bool) -> bool:
        """Whether the slot's next task must prove healthy by running for a while.

        That is the case if an update or a move waits for the task, and it has no health check. `is_replacement` means
        that an update creates the task, or that it starts while the old one still runs.
        """
        if self.service.is_job or enabled_health_check(self.service.spec.task_template.container_spec):
            return False
        return is_replacement or self._is_updating or not all(map(self.needs_replacement, slot.runnable))

    def _replaces_server(self, slot: Slot) -> bool:
        """Whether the next task replaces the running task of a server (`_is_server`), or retries such a replacement.

        If so, it has failed if it exits at once, even with exit code 0. That does not apply to a restart, whose new
        task runs the same version, and may just find that no work is left.
        """
        if not slot.tasks:
            return False
        last = slot.tasks[-1]
        is_retry = last.must_keep_running and not self._has_been_running(last)
        is_replacement = any(is_running(task) and self._has_been_running(task) for task in slot.runnable)
        is_restart = is_plain_restart(self.service) and not self.matches_spec(last)
        return (is_retry or (is_replacement and not is_restart)) and self._is_server

    def _replaces_healthy_task(self, slot: Slot) -> bool:
        """Whether an update or a restart replaces a healthy task with the next one, or retries such a replacement."""
        if not slot.tasks:
            return False
        last = slot.tasks[-1]
        if last.status.ended_by_user and last.status.healthy_s:  # as in the restart of a single replica
            return True
        failed_to_start = ended_by_itself(last) and not last.status.healthy_s
        if last.replaces_healthy and (failed_to_start or last.status.state < TaskState.RUNNING):
            return True
        return any(self._is_healthy(task) and not self.matches_spec(task) for task in slot.runnable)

    def _is_healthy(self, task: Task) -> bool:
        return task.status.state is TaskState.RUNNING and not is_unhealthy(task) and not self.needs_replacement(task)

    def _has_been_running(self, task: Task) -> bool:
        """Whether the task has shown that its program does not exit at once."""
        if has_ended(task):
            return has_kept_running(task)
        if task.status.state is not TaskState.RUNNING:
            return False
        is_checked = enabled_health_check(task.spec.container_spec) is not None
        return is_checked or abs(self.moment.wall - task.status.timestamp) >= HEALTHY_AFTER_S

    @cached_property
    def _is_server(self) -> bool:
        """Whether the spec says that the program is meant to keep running, and no service waits for it to end."""
        spec = self.service.spec
        asks_for_rollback = spec.update_config.failure_action is FailureAction.ROLLBACK
        starts_first = spec.update_config.order is UpdateOrder.START_FIRST
        if self.service.is_job or not (spec.endpoint_spec.ports or asks_for_rollback or starts_first):
            return False
        return spec.name not in names_to_complete(self._store.all(Service))

    @cached_property
    def _data_owner(self) -> DataOwner:
        """Which earlier tasks must end before a new task may use their volumes: the service's, the slot's or none."""
        spec = self.service.spec
        if spec.update_config.order is UpdateOrder.START_FIRST:  # the old and new tasks overlap, so they share the data
            return DataOwner.ANYONE
        return DataOwner.SERVICE if has_one_task(spec) else DataOwner.SLOT

    def _is_replaced_by_update(self, task: Task) -> bool:
        """Whether the task's successor belongs to an update: the task is outdated, or was stopped while monitored."""
        was_interrupted = task.by_update and not task.status.passed_monitor and not ended_by_itself(task)
        return not self.matches_spec(task) or (was_interrupted and self._is_updating)

    @cached_property
    def should_skip_monitoring(self) -> bool:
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
            or any(slot.is_occupied and not self.matches_spec(slot.tasks[-1]) for slot in self._grouped)
        )

    @cached_property
    def _monitor_s(self) -> float:
        check = enabled_health_check(self.service.spec.task_template.container_spec)
        minimum_s = MONITOR_MIN_S if check else HEALTHY_AFTER_S
        return max(minimum_s, active_update_config(self.service).monitor_ns / SECOND_NS)

    def vacate(self, slot: Slot) -> SlotStep:
        """Shut down the slot's tasks without replacement, because its node is Down, drained or no longer suitable."""
        causes = [(task, restart_cause(task, self.node(task.node_id))) for task in slot.runnable]
        narrations = [
            self._narrate_vacating(task, cause)
            for task, cause in causes
            if cause in (ReplacementCause.LOST, ReplacementCause.DRAINED)
        ]
        return SlotStep(set_all_desired(slot.runnable, TaskState.SHUTDOWN), tuple(narrations))

    def remove(self, slot: Slot) -> SlotStep:
        return SlotStep(set_all_desired(slot.tasks, TaskState.REMOVE))

    def _narrate_restart(self, task: Task, cause: ReplacementCause, slot: Slot, delay: float) -> Narration:
        node = self.node(task.node_id)
        node_name = self._node_name(task)
        name = task_name(task, node)
        match cause:
            case ReplacementCause.ENDED:
                limit = self.service.spec.task_template.restart_policy.max_attempts
                count = self._attempts_before(task, slot) + 1
                attempt = f"restart {count} of {limit}" if limit else "restart"
                text = f"{name}: {attempt} after {why_ended(task)} on {node_name}, in {delay:g} s"
            case ReplacementCause.STOPPED:
                text = f"{name}: restart, {why_ended(task)}"
            case ReplacementCause.LOST if is_down(node):
                text = f"{name} is being replaced: {node_name} is down"
            case ReplacementCause.LOST:
                text = f"{name} is being replaced: {node_name} was restarted"
            case ReplacementCause.DRAINED:
                text = f"{name} is being replaced: {node_name} is drained"
            case ReplacementCause.EVICTED:
                text = f"{name} is being replaced: it does not fit {node_name} any more"
        return self._build_narration(text, task, cause)

    def _narrate_vacating(self, task: Task, cause: ReplacementCause) -> Narration:
        node = self.node(task.node_id)
        node_name = self._node_name(task)
        name = task_name(task, node)
        if cause is ReplacementCause.DRAINED:
            text = f"{name} is stopping: {node_name} is drained"
        elif is_down(node):
            text = f"{name} is lost: {node_name} is down"
        else:
            text = f"{name} is lost: {node_name} was restarted"
        return self._build_narration(text, task, cause)

    def _narrate_finished(self, task: Task, cause: ReplacementCause, slot: Slot) -> Narration:
        policy = self.service.spec.task_template.restart_policy
        why = f"restart condition {policy.condition.value}"
        if policy.max_attempts and self._attempts_before(task, slot) >= policy.max_attempts:
            why = f"all {policy.max_attempts} restart attempts used"
        name = task_name(task, self.node(task.node_id))
        return self._build_narration(f"{name} is not restarted ({why}): {why_ended(task)}", task, cause)

    def _attempts_before(self, task: Task, slot: Slot) -> int:
        return count_restart_attempts(task, slot.tasks, self.service)

    def _node_name(self, task: Task) -> str:
        node = self.node(task.node_id)
        if node is not None:
            return node.name
        return task.node_id or "its node"

    def _build_narration(self, text: str, task: Task, cause: ReplacementCause) -> Narration:
        data = Replacement(name=task.name, service=task.service_id, node=task.node_id, cause=cause.value)
        return Narration(EventKind.TASK, text, object=task.id, data=data)
