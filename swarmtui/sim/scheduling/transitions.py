"""Checks every task state transition in a simulated log against a table of permitted ones.

The table is swarmkit's, with two shortcuts. Orchestrators may create tasks as PENDING (`manager.allocator`), and an
agent reports only a task's latest state, so the store may skip states.
"""

from collections import Counter

from swarmtui.objects.operations import Advance, Create, Remove, Transaction
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.raft.errors import require
from swarmtui.store import Store

State = TaskState | None  # None: the task does not exist


def _states_between(first: TaskState, last: TaskState) -> set[State]:
    return {state for state in TaskState if first <= state <= last and state is not TaskState.REMOVE}


UNPLACED = _states_between(TaskState.NEW, TaskState.PENDING)
WITH_AGENT = _states_between(TaskState.ASSIGNED, TaskState.RUNNING)
ENDED = _states_between(TaskState.COMPLETE, TaskState.ORPHANED)
DESIRED = {TaskState.READY, TaskState.RUNNING, TaskState.COMPLETE, TaskState.SHUTDOWN, TaskState.REMOVE}

TRANSITIONS: tuple[tuple[set[str], set[State], set[State]], ...] = (
    # Each row is (loops, from states, to states). The "reports" loop writes the states that agents report.
    ({"replicated", "global", "jobs"}, {None}, UNPLACED),
    ({"allocator"}, {TaskState.NEW}, {TaskState.PENDING}),
    ({"scheduler"}, {TaskState.PENDING}, {TaskState.ASSIGNED, TaskState.SHUTDOWN}),
    ({"reports"}, WITH_AGENT, _states_between(TaskState.ACCEPTED, TaskState.FAILED)),
    ({"reports"}, _states_between(TaskState.ASSIGNED, TaskState.READY), {TaskState.REJECTED}),
    ({"enforcer"}, WITH_AGENT, {TaskState.REJECTED}),
    ({"orphaner"}, WITH_AGENT, {TaskState.ORPHANED}),
    ({"reaper"}, UNPLACED | ENDED, {None}),
)


class Transitions:
    """Attributes each task transition to the loop that proposed it. `seen` counts (loop, new state) pairs."""

    def __init__(self) -> None:
        self.seen: Counter[tuple[str, State]] = Counter()
        # The loop that proposed each write, by task ID and new status. The status is None for a deletion.
        self._authors: dict[tuple[str, TaskStatus | None], str] = {}
        self._tasks: dict[str, Task] = {}  # the tasks after the previous entry
        self._deleted: set[str] = set()  # the IDs of all deleted tasks
        self._services: set[str] = set()  # the IDs of the services after the previous entry

    def on_proposed(self, loop: str, transaction: Transaction) -> None:
        for operation in transaction.operations:
            match operation:
                case Create(record=Task() as task):
                    self._authors[task.id, task.status] = loop
                case Advance(status=TaskStatus() as status):
                    self._authors[operation.task_id, status] = loop
                case Remove(table=Task.TABLE):
                    self._authors[operation.id, None] = loop

    def on_applied(self, store: Store) -> None:
        old_tasks = self._tasks
        self._tasks = {task.id: task for task in store.all(Task)}
        for task in self._tasks.values():
            old_task = old_tasks.pop(task.id, None)
            if old_task is None or old_task.version != task.version:
                self._check_write(old_task, task)
        for task in old_tasks.values():
            self._check_transition(task, task.status.state, None)
            is_given_up = task.desired_state >= TaskState.SHUTDOWN or task.status.state is TaskState.ORPHANED
            require(is_given_up, "no task is deleted that is still wanted", task=task)
            self._deleted.add(task.id)
        self._services = {service.id for service in store.all(Service)}

    def _check_write(self, old_task: Task | None, task: Task) -> None:
        state = task.status.state
        require(task.desired_state in DESIRED, "only five states are ever desired", task=task)
        needs_node = state not in UNPLACED and state is not TaskState.SHUTDOWN
        require(bool(task.node_id) or not needs_node, "an assigned task has a node", task=task)
        if old_task is None:
            require(task.id not in self._deleted, "no id comes twice", task=task)
            require(task.service_id in self._services, "a task is made for a service that exists", task=task)
            self._check_transition(task, None, task.status)
            return
        has_not_regressed = state >= old_task.status.state and task.desired_state >= old_task.desired_state
        require(has_not_regressed, "states only rise", before=old_task, task=task)
        is_same = old_task.node_id in ("", task.node_id) and (old_task.slot, old_task.spec) == (task.slot, task.spec)
        require(is_same, "a task keeps its node, slot and spec", before=old_task, task=task)
        if state in (TaskState.STARTING, TaskState.RUNNING):
            require(task.desired_state > TaskState.READY, "a task that is held does not start", task=task)
        if state is not old_task.status.state:
            self._check_transition(task, old_task.status.state, task.status)

    def _check_transition(self, task: Task, source: State, status: TaskStatus | None) -> None:
        loop = self._authors.get((task.id, status), "nobody")
        target = status.state if status else None
        is_listed = any(
            loop in loops and source in sources and target in targets for loops, sources, targets in TRANSITIONS
        )
        require(is_listed, "a task's state changes by the table", task=task.id, by=loop, source=source, target=target)
        self.seen[loop, target] += 1
