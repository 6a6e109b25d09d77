"""PENDING -> ASSIGNED: chooses a node for each unassigned task, and validates preassigned nodes.

Tasks with the same service and spec are placed as a group (swarmkit manager/scheduler); `placement` chooses the nodes.
Each assignment is guarded by its node's version, so a concurrent drain makes it fail and the tasks are scheduled again.
A task counts towards its node's usage as soon as its assignment is proposed. A task that fits no node stays PENDING
with the reason in its status, and is retried only when a node or the cluster changes, or a task frees room.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import ClassVar

import attrs

from swarmtui.manager.reconciler import PORTION, Decision, Loop, Moment, Narration, cluster_of
from swarmtui.manager.tasks import preferred_node
from swarmtui.objects.operations import OPERATIONS_MAX, Advance, Operation, Require, Verdict
from swarmtui.objects.records import Cluster, Node, Task, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.placement.choice import choose
from swarmtui.placement.filters import Filter, explain, refusal
from swarmtui.placement.node_usage import Ledger, NodeUsage, Version, has_failed, is_active, is_tracked, version_of
from swarmtui.store import Change, Store

TASKS_PER_DECISION = OPERATIONS_MAX // 2
"""Each assignment may need one guard."""

Had = Mapping[str, tuple[int, int]]
"""For each task ID, how many tasks its node had when it was chosen: (of the same service, in total)."""


class Scheduler(Loop):
    """Assigns pending tasks to nodes. Keys are task IDs, and one decision may cover many."""

    name: ClassVar[str] = "scheduler"
    tables: ClassVar[frozenset[str]] = frozenset({Task.TABLE, Node.TABLE, Cluster.TABLE})

    def __init__(self, store: Store, new_id: Callable[[], str]) -> None:
        super().__init__(store, new_id)
        self._ledger = Ledger()
        self._unplaced: set[str] = set()  # IDs of the tasks that fitted no node at the last attempt

    def notice(self, change: Change, moment: Moment) -> None:
        match change.after or change.before:
            case Task() as task:
                self._notice_task(change.before, task, change.after is None, moment)
            case Node() as node:
                if change.after is None:
                    self._ledger.drop_node(node.id)
                else:
                    known = node.id in self._ledger.pages
                    self._ledger.put_node(node)
                    if not known:
                        for task in self.store.tasks(node_id=node.id):
                            self._ledger.put(task)
                self._try_unplaced()
            case Cluster():
                self._try_unplaced()

    def _notice_task(self, before: object, task: Task, removed: bool, moment: Moment) -> None:
        if removed:
            self._ledger.drop(task.id)
            self._unplaced.discard(task.id)
            self._try_unplaced()
            return
        if task.id in self._undecided and not task.node_id:
            return  # keep counting the task on the node that its pending assignment chose
        self._ledger.put(task)
        if isinstance(before, Task):
            if (
                has_failed(task)
                and not has_failed(before)
                and (page := self._ledger.pages.get(task.node_id)) is not None
            ):
                page.note_failure(version_of(task), moment.now)
            if before.node_id and (is_tracked(before), is_active(before)) > (is_tracked(task), is_active(task)):
                self._try_unplaced()
        if _is_pending(task):
            if task.id not in self._unplaced:
                self.mark([task.id])
        else:
            self._unplaced.discard(task.id)

    def _try_unplaced(self) -> None:
        self.mark(sorted(self._unplaced))
        self._unplaced.clear()

    def look_at_everything(self, moment: Moment) -> None:
        self._ledger = Ledger()
        self._unplaced.clear()
        for node in self.store.all(Node):
            self._ledger.put_node(node)
        for task in self.store.tasks():
            self._ledger.put(task)
            if _is_pending(task):
                self.mark([task.id])

    def step(self, moment: Moment) -> Iterator[Decision | None]:
        """Schedule in batches, so that thousands of pending tasks do not block the other loops."""
        keys = self.take_dirty(moment)
        for first in range(0, len(keys), PORTION):
            if self.is_full:
                self.mark(keys[first:])
                return
            if first:
                yield None
            for decision in self._place_all(keys[first : first + PORTION], moment):
                yield self.proposing(decision)

    def _place_all(self, keys: Sequence[str], moment: Moment) -> list[Decision]:
        tasks = [task for key in keys if (task := self.store.get(Task, key)) is not None and _is_pending(task)]
        if not tasks or cluster_of(self.store).shutting_down:
            self._unplaced.update(task.id for task in tasks)
            return []
        groups: dict[Version, list[Task]] = {}
        decisions: list[Decision] = []
        for task in tasks:
            if task.node_id:
                decisions += self._confirm(task, moment)
            elif (page := self._ledger.pages.get(preferred_node(self.store, task))) and refusal(page, task) is None:
                self._ledger.put(_as_assigned(task, page.node.id))
                decisions.append(self._assign([(task, page)], moment))
            else:
                groups.setdefault(version_of(task), []).append(task)
        for group in groups.values():
            decisions += self._place(sorted(group, key=lambda task: (task.slot, task.id)), moment)
        return decisions

    def settled(self, decision: Decision, verdict: Verdict | None, moment: Moment) -> None:
        """Handle a decision's outcome. If the assignment failed, stop counting its tasks on the chosen nodes."""
        super().settled(decision, verdict, moment)
        if verdict is Verdict.DONE:
            return
        for key in decision.keys:
            self._ledger.drop(key)
            task = self.store.get(Task, key)
            if task is not None:
                self._ledger.put(task)

    def _confirm(self, task: Task, moment: Moment) -> list[Decision]:
        """Assign a global service's task to the node it was created for, or record why it does not fit there yet."""
        page = self._ledger.pages.get(task.node_id)
        if page is None:
            return self._explain([task], [], moment)
        page.drop(task.id)
        reason = refusal(page, task)
        page.put(task)
        if reason is not None:
            return self._explain([task], [reason], moment)
        return [self._assign([(task, page)], moment)]

    def _place(self, group: list[Task], moment: Moment) -> list[Decision]:
        """Choose nodes for a group of identical tasks, and record why any of them do not fit."""
        sample = group[0]
        pages = list(self._ledger.pages.values())
        placed: list[tuple[Task, NodeUsage]] = []
        had: dict[str, tuple[int, int]] = {}

        def put(page: NodeUsage) -> None:
            task = group[len(placed)]
            had[task.id] = (page.active_of(task.service_id), page.active)
            self._ledger.put(_as_assigned(task, page.node.id))
            placed.append((task, page))

        choose(len(group), sample, pages, moment.now, put)
        decisions = [
            self._assign(placed[first : first + TASKS_PER_DECISION], moment, had)
            for first in range(0, len(placed), TASKS_PER_DECISION)
        ]
        left = group[len(placed) :]
        if left:
            reasons = [reason for page in pages if (reason := refusal(page, sample)) is not None]
            decisions += self._explain(left, reasons, moment)
        return decisions

    def _assign(self, placed: Sequence[tuple[Task, NodeUsage]], moment: Moment, had: Had | None = None) -> Decision:
        nodes = {page.node.id: page.node for _, page in placed}
        guards = [Require(Node.TABLE, node.id, version=node.version) for node in nodes.values()]
        status = TaskStatus(TaskState.ASSIGNED, timestamp=moment.wall, message="assigned to a node")
        operations: list[Operation] = [*guards]
        operations += [
            Advance(task.id, status=status, node_id=None if task.node_id else page.node.id) for task, page in placed
        ]
        keys = tuple(task.id for task, _ in placed)
        return Decision(keys, tuple(operations), _say_assigned(placed, had) if had else ())

    def _explain(self, tasks: list[Task], reasons: Iterable[Filter], moment: Moment) -> list[Decision]:
        """Mark tasks as unplaced, and write the reason into each status that does not have it yet."""
        error = explain(reasons)
        self._unplaced.update(task.id for task in tasks)
        unsaid = [task for task in tasks if task.status.error != error]
        decisions = []
        for first in range(0, len(unsaid), TASKS_PER_DECISION):
            some = unsaid[first : first + TASKS_PER_DECISION]
            operations = tuple(Advance(task.id, status=_still_pending(task, error, moment)) for task in some)
            decisions.append(Decision(tuple(task.id for task in some), operations))
        return decisions


def _is_pending(task: Task) -> bool:
    return task.status.state is TaskState.PENDING and task.desired_state <= TaskState.COMPLETE


def _still_pending(task: Task, error: str, moment: Moment) -> TaskStatus:
    """Return a PENDING status with a new error. Its timestamp must increase, or the store would ignore it."""
    later = max(moment.wall, task.status.timestamp + 1e-6)
    return TaskStatus(TaskState.PENDING, timestamp=later, message="pending task scheduling", error=error)


def _as_assigned(task: Task, node_id: str) -> Task:
    return attrs.evolve(task, node_id=node_id)


def _say_assigned(placed: Sequence[tuple[Task, NodeUsage]], had: Had) -> tuple[Narration, ...]:
    """Describe a group's assignment in one event, including the task counts on which the choice was based."""
    task, page = placed[0]
    ids = [task.id for task, _ in placed]
    data = {"name": task.service_name, "tasks": ids, "had": [count for id in ids for count in had[id]]}
    if len(placed) == 1:
        own, every = had[task.id]
        text = f"{task.name} assigned to {page.node.name} (tasks there: {own} of {task.service_name}, {every} in total)"
    else:
        counts = Counter(page.node.name for _, page in placed)
        spread = ", ".join(f"{count} on {name}" for name, count in sorted(counts.items()))
        text = f"{task.service_name}: {len(placed)} tasks scheduled, {spread}"
    return (Narration("service", text, object=task.service_id, data=data),)
