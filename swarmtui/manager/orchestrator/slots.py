"""Groups a service's tasks by slot and decides what each slot needs next (swarmkit manager/orchestrator).

A slot is identified by its number in a replicated service, and by its node in a global one. All orchestrators handle a
slot's ended and lost tasks in the same way; they differ in which slots should exist.

A task is *runnable* until the leader tells it to stop, even if it has ended or its node is Down.
"""

from collections.abc import Callable, Generator, Iterable
from functools import cached_property

import attrs

from swarmtui.manager.orchestrator.ended_task import EndedTask
from swarmtui.manager.orchestrator.monitoring import Monitoring
from swarmtui.manager.orchestrator.restart_delay import backoff_s, delay_s
from swarmtui.manager.reconciler import BATCH_SIZE, Moment, Narration
from swarmtui.manager.tasks import is_stopped, new_task, set_all_desired, set_desired
from swarmtui.objects.fixed_ports import has_one_task
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.node_states import is_down
from swarmtui.objects.operations import Create, Operation
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.slots.restart_rule import ReplacementCause, may_restart, restart_cause
from swarmtui.objects.slots.succession import in_succession
from swarmtui.objects.states import DataOwner, TaskState, UpdateOrder
from swarmtui.store import Store


@attrs.frozen(eq=False)
class Slot:
    """The tasks of one slot, `in_succession`. `leaving` holds those marked for removal, and `tasks` holds the rest.

    `finished` is set when no task is runnable and the restart policy allows no restart. It holds the last task, which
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
        self.monitoring = Monitoring(store, service, moment.wall)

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
                    narrations.append(self._ended(task, cause, slot).finished())
                continue
            task_node = self.node(task.node_id)
            delay = 0.0 if self._was_throttled(task) else delay_s(cause, task, task_node, self.service, self.cluster)
            operations.append(Create(self.next_task(slot, delay_s=delay, overlaps=other_keeps_running)))
            narrations.append(self._ended(task, cause, slot).restarted(delay))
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
        self.monitoring.slots = slots.values()
        return slots

    def _build_slot(self, key: tuple[int, str], tasks: list[Task]) -> Slot:
        if len(tasks) > 1:
            tasks = in_succession(tasks, self.service, self.node)
        elif is_runnable(tasks[0]):  # fast path for the usual case
            only_task = (tasks[0],)
            return Slot(key[0], key[1], only_task, (), only_task, None)
        staying = tuple(task for task in tasks if task.desired_state < TaskState.REMOVE)
        runnable = tuple(task for task in staying if is_runnable(task))
        finished = None
        if staying and not runnable:
            last = staying[-1]
            cause = restart_cause(last, self.node(last.node_id)) or ReplacementCause.STOPPED
            if not may_restart(last, cause, staying, self.service):
                finished = last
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
            history=in_succession(slot.all_tasks, self.service, self.node),
            desired=desired,
            wall=self.moment.wall,
        )
        has_overlap = start_first or overlaps
        data_owner = DataOwner.ANYONE if has_overlap else self._data_owner
        task = attrs.evolve(task, data_owner=data_owner, backoff_s=self._total_backoff_s(slot, task))
        return self.monitoring.mark(task, slot, overlaps=has_overlap)

    def _total_backoff_s(self, slot: Slot, task: Task) -> float:
        """Return the sum of the slot's backoffs up to this task, or 0 if the restart policy has no window."""
        if not slot.tasks or not task.spec.restart_policy.window_ns:
            return 0.0
        return slot.tasks[-1].backoff_s + backoff_s(task.failures, self.service, self.cluster)

    @cached_property
    def _data_owner(self) -> DataOwner:
        """Which earlier tasks must end before a new task may use their volumes: the service's, the slot's or none."""
        spec = self.service.spec
        if spec.update_config.order is UpdateOrder.START_FIRST:  # the old and new tasks overlap, so they share the data
            return DataOwner.ANYONE
        return DataOwner.SERVICE if has_one_task(spec) else DataOwner.SLOT

    def vacate(self, slot: Slot) -> SlotStep:
        """Shut down the slot's tasks without replacement, because its node is Down, drained or no longer suitable."""
        causes = [(task, restart_cause(task, self.node(task.node_id))) for task in slot.runnable]
        narrations = [
            self._ended(task, cause, slot).vacated()
            for task, cause in causes
            if cause in (ReplacementCause.LOST, ReplacementCause.DRAINED)
        ]
        return SlotStep(set_all_desired(slot.runnable, TaskState.SHUTDOWN), tuple(narrations))

    def remove(self, slot: Slot) -> SlotStep:
        return SlotStep(set_all_desired(slot.tasks, TaskState.REMOVE))

    def _ended(self, task: Task, cause: ReplacementCause, slot: Slot) -> EndedTask:
        return EndedTask(task, cause, self.node(task.node_id), slot.tasks, self.service)
