"""PENDING -> ASSIGNED: chooses a node for each unassigned task, and validates preassigned nodes.

Tasks with the same service and spec are placed as a group (swarmkit manager/scheduler); `placement` chooses the nodes.
An assignment fails if its node has changed meanwhile, for example by a drain, and the tasks are then scheduled again.
A task counts towards its node's usage as soon as its assignment is proposed. A task that fits no node stays PENDING
with the reason in its status, and is retried only when a node or the cluster changes, or a task frees room.
A pending task that is told to stop has no agent to report that, so the scheduler marks it SHUTDOWN.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import batched
from typing import ClassVar

import attrs

from swarmtui.manager.reconciler import BATCH_SIZE, ControlLoop, Decision, Moment, Narration, get_cluster
from swarmtui.manager.tasks import preferred_node
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import Assignment
from swarmtui.objects.operations import OPERATIONS_MAX, Advance, Operation, Require, Verdict
from swarmtui.objects.records import Cluster, Node, Task, TaskStatus
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.placement.choice import choose_nodes
from swarmtui.placement.filters import Filter, explain, first_failed_filter
from swarmtui.placement.node_usage import (
    ClusterUsage,
    NodeUsage,
    ServiceVersion,
    has_failed,
    holds_reservations,
    is_active,
    service_version,
)
from swarmtui.store import Change, Store

TASKS_PER_DECISION = OPERATIONS_MAX // 2
"""Each task takes up to two operations: its assignment and a check of its node's version."""

# The status with which a task is counted while its assignment is proposed.
_ASSIGNED_STATUS = TaskStatus(TaskState.ASSIGNED)

TaskCounts = Mapping[str, tuple[int, int]]
"""Maps a task ID to the task counts of its node at the time of placement: (same service, all services)."""


class Scheduler(ControlLoop):
    """Assigns pending tasks to nodes. Keys are task IDs, and one decision may cover many."""

    name: ClassVar[str] = "scheduler"
    tables: ClassVar[frozenset[str]] = frozenset({Task.TABLE, Node.TABLE, Cluster.TABLE})

    def __init__(self, store: Store, new_id: Callable[[], str]) -> None:
        super().__init__(store, new_id)
        self._usage = ClusterUsage()
        self._unplaced_ids: set[str] = set()  # IDs of the tasks that fitted no node at the last attempt

    def step(self, moment: Moment) -> Iterator[Decision | None]:
        """Schedule in batches, so that thousands of pending tasks do not block the other loops."""
        # A global task can run only on its own node, so it gets the room there before any other task.
        keys = sorted(self.take_dirty(moment), key=self._has_preset_node, reverse=True)
        for first in range(0, len(keys), BATCH_SIZE):
            if self.is_full:
                self.mark_dirty(keys[first:])
                return
            if first:
                yield None
            for decision in self._decide_batch(keys[first : first + BATCH_SIZE], moment):
                yield self.track_pending(decision)

    def _has_preset_node(self, task_id: str) -> bool:
        task = self.store.get(Task, task_id)
        return task is not None and bool(task.node_id)

    def _decide_batch(self, keys: Sequence[str], moment: Moment) -> list[Decision]:
        stored = (self.store.get(Task, key) for key in keys)
        tasks = [task for task in stored if task is not None]
        shutdowns = _set_statuses(list(filter(_is_abandoned, tasks)), lambda _: _shutdown_status(moment))
        return shutdowns + self._place_all(list(filter(_is_pending, tasks)), moment)

    def _place_all(self, tasks: Sequence[Task], moment: Moment) -> list[Decision]:
        """Return the decisions that assign pending tasks to nodes, or that record why they fit none.

        A task that has a preset node, or that fits its preferred one, is assigned by itself. The others are placed in
        groups with the same service and spec.
        """
        if not tasks or get_cluster(self.store).shutting_down:
            self._unplaced_ids.update(task.id for task in tasks)
            return []
        groups: dict[ServiceVersion, list[Task]] = {}
        decisions: list[Decision] = []
        nodes = self._usage.nodes
        for task in tasks:
            if task.node_id:
                decisions += self._assign_to_preset_node(task, moment)
                continue
            usage = nodes.get(preferred_node(self.store, task))
            if usage is not None and first_failed_filter(usage, task) is None:
                self._usage.put(_as_assigned(task, usage.node.id))
                decisions.append(self._assign([(task, usage)], moment))
            else:
                groups.setdefault(service_version(task), []).append(task)
        for group in groups.values():
            decisions += self._place(sorted(group, key=lambda task: (task.slot, task.id)), moment)
        return decisions

    def _assign_to_preset_node(self, task: Task, moment: Moment) -> list[Decision]:
        """Assign a global service's task to the node it was created for, or record why it does not fit there yet."""
        usage = self._usage.nodes.get(task.node_id)
        if usage is None:
            return self._mark_unplaced([task], [], moment)
        if (reason := first_failed_filter(usage, task)) is not None:
            return self._mark_unplaced([task], [reason], moment)
        self._usage.put(_as_assigned(task, task.node_id))
        return [self._assign([(task, usage)], moment)]

    def _place(self, group: list[Task], moment: Moment) -> list[Decision]:
        """Choose nodes for a group of identical tasks, and record why any of them do not fit."""
        sample = group[0]
        nodes = list(self._usage.nodes.values())
        placed: list[tuple[Task, NodeUsage]] = []
        task_counts: dict[str, tuple[int, int]] = {}

        def put(usage: NodeUsage) -> None:
            task = group[len(placed)]
            task_counts[task.id] = (usage.active_task_count(task.service_id), usage.active)
            self._usage.put(_as_assigned(task, usage.node.id))
            placed.append((task, usage))

        choose_nodes(len(group), sample, nodes, moment.now, put)
        batches = batched(placed, TASKS_PER_DECISION, strict=False)
        decisions = [self._assign(batch, moment, task_counts) for batch in batches]
        unplaced = group[len(placed) :]
        if unplaced:
            failed_filters = (first_failed_filter(usage, sample) for usage in nodes)
            reasons = [reason for reason in failed_filters if reason is not None]
            decisions += self._mark_unplaced(unplaced, reasons, moment)
        return decisions

    def _assign(
        self, placed: Sequence[tuple[Task, NodeUsage]], moment: Moment, task_counts: TaskCounts | None = None
    ) -> Decision:
        """Return the decision that assigns each task to its node. With `task_counts`, it also logs an event."""
        nodes = {usage.node.id: usage.node for _, usage in placed}
        guards = [Require(Node.TABLE, node.id, version=node.version) for node in nodes.values()]
        status = TaskStatus(TaskState.ASSIGNED, timestamp=moment.wall, message="assigned to a node")
        operations: list[Operation] = [*guards]
        operations += [
            Advance(task.id, status=status, node_id=None if task.node_id else usage.node.id) for task, usage in placed
        ]
        keys = tuple(task.id for task, _ in placed)
        return Decision(keys, tuple(operations), _narrate_assignment(placed, task_counts) if task_counts else ())

    def _mark_unplaced(self, tasks: list[Task], reasons: Iterable[Filter], moment: Moment) -> list[Decision]:
        """Mark tasks that fit no node as unplaced, and write the reason into their statuses if it is new."""
        refusals = list(reasons)
        why = explain(refusals)
        constraints = " and ".join(tasks[0].spec.placement.constraints)  # the tasks of a group have the same spec
        why_in_full = explain(refusals, constraints) if constraints else ""
        self._unplaced_ids.update(task.id for task in tasks)
        unexplained = [task for task in tasks if task.status.detail != why]
        return _set_statuses(unexplained, lambda task: _pending_status(task, why, why_in_full, moment))

    def on_change(self, change: Change, moment: Moment) -> None:
        match change.after or change.before:
            case Task() as task:
                self._on_task_change(change.before, task, change.after is None, moment)
            case Node() as node:
                if change.after is None:
                    self._usage.drop_node(node.id)
                else:
                    is_known = node.id in self._usage.nodes
                    self._usage.put_node(node)
                    if not is_known:
                        for task in self.store.tasks(node_id=node.id):
                            self._usage.put(task)
                self._retry_unplaced()
            case Cluster():
                self._retry_unplaced()

    def _on_task_change(self, before: object, task: Task, removed: bool, moment: Moment) -> None:
        """Update the nodes' usage for a task that changed or was `removed`, and mark the tasks to schedule."""
        if removed:
            self._usage.drop(task.id)
            self._unplaced_ids.discard(task.id)
            self._retry_unplaced()
            return
        if _is_abandoned(task):
            self._unplaced_ids.discard(task.id)
            self.mark_dirty([task.id])
            return
        if task.id in self._pending_keys and task.status.state is TaskState.PENDING:
            return  # an assignment is pending, so the task stays counted on the chosen node
        self._usage.put(task)
        if isinstance(before, Task):
            if has_failed(task) and not has_failed(before):
                usage = self._usage.nodes.get(task.node_id)
                if usage is not None:
                    usage.record_failure(service_version(task), moment.now)
            if before.node_id and _frees_room(before, task):
                self._retry_unplaced()
        if _is_pending(task):
            if task.id not in self._unplaced_ids:
                self.mark_dirty([task.id])
        else:
            self._unplaced_ids.discard(task.id)

    def _retry_unplaced(self) -> None:
        self.mark_dirty(sorted(self._unplaced_ids))
        self._unplaced_ids.clear()

    def rescan(self, moment: Moment) -> None:
        self._usage = ClusterUsage()
        self._unplaced_ids.clear()
        for node in self.store.all(Node):
            self._usage.put_node(node)
        for task in self.store.tasks():
            self._usage.put(task)
            if _is_pending(task) or _is_abandoned(task):
                self.mark_dirty([task.id])

    def on_outcome(self, decision: Decision, verdict: Verdict | None, moment: Moment) -> None:
        """Handle a decision's outcome. If the assignment failed, stop counting its tasks on the chosen nodes."""
        super().on_outcome(decision, verdict, moment)
        if verdict is Verdict.DONE:
            return
        for key in decision.keys:
            self._usage.drop(key)
            task = self.store.get(Task, key)
            if task is not None:
                self._usage.put(task)


def _set_statuses(tasks: Sequence[Task], status_of: Callable[[Task], TaskStatus]) -> list[Decision]:
    decisions = []
    for batch in batched(tasks, TASKS_PER_DECISION, strict=False):
        operations = tuple(Advance(task.id, status=status_of(task)) for task in batch)
        decisions.append(Decision(tuple(task.id for task in batch), operations))
    return decisions


def _frees_room(before: Task, after: Task) -> bool:
    """Whether a change to a task leaves more room on its node: the task has ended, or is being stopped."""
    held_reservations = holds_reservations(before)
    if held_reservations != holds_reservations(after):
        return held_reservations
    return is_active(before) and not is_active(after)


def _is_pending(task: Task) -> bool:
    return task.status.state is TaskState.PENDING and task.desired_state <= TaskState.COMPLETE


def _is_abandoned(task: Task) -> bool:
    """Whether the task was told to stop before it was assigned. One that is to be removed is left to the reaper."""
    return task.status.state is TaskState.PENDING and task.desired_state is TaskState.SHUTDOWN


def _shutdown_status(moment: Moment) -> TaskStatus:
    return TaskStatus(TaskState.SHUTDOWN, timestamp=moment.wall, message="shutdown")


def _pending_status(task: Task, why: str, why_in_full: str, moment: Moment) -> TaskStatus:
    """Return a PENDING status with a new error. Its timestamp must increase, or the store would ignore it."""
    later = max(moment.wall, task.status.timestamp + 1e-6)
    return TaskStatus(
        TaskState.PENDING,
        timestamp=later,
        message="pending task scheduling",
        error=f"no suitable node ({why})",
        cause=TaskCause.NO_NODE,
        detail=why,
        detail_with_constraints=why_in_full,
    )


def _as_assigned(task: Task, node_id: str) -> Task:
    return attrs.evolve(task, node_id=node_id, status=_ASSIGNED_STATUS)


def _narrate_assignment(placed: Sequence[tuple[Task, NodeUsage]], task_counts: TaskCounts) -> tuple[Narration, ...]:
    """Describe a group's assignment in one event, including the task counts on which the choice was based."""
    task, usage = placed[0]
    ids = [task.id for task, _ in placed]
    # "had" is flat: two counts for each task, in the order of "tasks". `explain` reads them.
    data = Assignment(name=task.service_name, tasks=ids, had=[*task_counts[id] for id in ids])
    if len(placed) == 1:
        of_service, in_total = task_counts[task.id]
        text = (
            f"{task.name} assigned to {usage.node.name} "
            f"(tasks there: {of_service} of {task.service_name}, {in_total} in total)"
        )
    else:
        counts = Counter(usage.node.name for _, usage in placed)
        spread = ", ".join(f"{count} on {name}" for name, count in sorted(counts.items()))
        text = f"{task.service_name}: {len(placed)} tasks scheduled, {spread}"
    return (Narration(EventKind.SERVICE, text, object=task.service_id, data=data),)
