"""Finds out which task moved from which node to which, when and why.

Strictly, a task never moves: its slot gets a new task on another node. Moves are derived from the records alone, so
they are the same for a live cluster, a recording and a Docker swarm. A global service's tasks belong to their nodes.
"""

import enum
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.console.model.record_cache import RecordCache
from swarmtui.objects.causes import was_lost_in_restart
from swarmtui.objects.records import Node, Task
from swarmtui.objects.states import Availability, NodeState, TaskState
from swarmtui.objects.versions import version_of
from swarmtui.wire.node_calls import RecordsChanged

MOVE_SHOWN_S = 10.0


class MoveReason(enum.Enum):
    """Why a slot left its node. Each value is the wording, in which `{}` is that node."""

    NODE_DOWN = "{} went down"
    DRAINED = "{} was drained"
    KILLED = "it was killed"
    EXITED = "it exited"
    UPDATED = "it was updated"
    REBALANCED = "it was rebalanced"
    REPLACED = "it was replaced"  # by a restart, or for a reason that the records do not tell


class TaskMove(Struct, frozen=True):
    """The slot `name`, such as `web.2`, had the task `old_id` on `source`, and got the task `new_id` on `target`.

    `at` is when the new task was assigned, or its latest change if the console began to watch after that.
    `settled_at` is when it began to run or was given up, and None until then.
    """

    name: str
    service: str
    source: str
    target: str
    reason: MoveReason
    at: float
    old_id: str
    new_id: str
    settled_at: float | None = None

    @property
    def why(self) -> str:
        return self.reason.value.format(self.source)

    def is_recent(self, now: float) -> bool:
        return self.settled_at is None or now - self.settled_at < MOVE_SHOWN_S


class MoveTracker:
    """Keeps each move for as long as its new task is on record.

    The reason is decided once, because its evidence goes away: a drained node is activated, and a dead one returns.
    """

    def __init__(self) -> None:
        self._moves: dict[str, TaskMove] = {}  # by the ID of the new task
        self._placed_task_ids: set[str] = set()  # the IDs of the tasks that were seen with a node
        # whether a reset or a change in several parts is arriving, after which all tasks are compared
        self._is_reloading = False

    @property
    def moves(self) -> tuple[TaskMove, ...]:
        """All known moves, in the order in which they were seen."""
        return tuple(self._moves.values())

    def apply(self, change: RecordsChanged, records: RecordCache, names: Mapping[str, str]) -> None:
        """Note the moves in a change that `records` has just applied. `names` maps node IDs to names."""
        if change.index < records.index:
            return
        self._is_reloading |= change.reset or change.more
        if change.more:
            return
        changed: Sequence[Task] = [record for record in change.records if isinstance(record, Task)]
        removed = {id for table, id in change.removed if table == Task.TABLE}
        if self._is_reloading:
            changed = records.records_of(Task)
            removed = self._placed_task_ids.difference(task.id for task in changed)
            self._is_reloading = False
        if placed := [task for task in changed if task.slot and task.node_id and task.id not in self._placed_task_ids]:
            self._placed_task_ids.update(task.id for task in placed)
            for move in find_moves(placed, records.records_of(Task), records.records_of(Node), names):
                self._moves[move.new_id] = move
        for task in changed:
            self._settle(task)
        self._placed_task_ids -= removed
        for task_id in removed:
            self._moves.pop(task_id, None)

    def _settle(self, task: Task) -> None:
        """Record the end of the task's move, once the task runs, has ended or is no longer desired."""
        move = self._moves.get(task.id)
        is_settled = task.status.state >= TaskState.RUNNING or task.desired_state > TaskState.RUNNING
        if move is not None and move.settled_at is None and is_settled:
            self._moves[task.id] = replace(move, settled_at=task.status.timestamp)


def find_moves(
    placed: Iterable[Task], tasks: Iterable[Task], nodes: Iterable[Node], names: Mapping[str, str]
) -> list[TaskMove]:
    """Return a move for each of the `placed` tasks that follows one of `tasks` on another node."""
    nodes_by_id = {node.id: node for node in nodes}
    slots: dict[tuple[str, int, int], list[Task]] = defaultdict(list)
    for task in tasks:
        slots[task.service_id, task.job_iteration, task.slot].append(task)
    moves = []
    for new in sorted(placed, key=lambda task: (task.spec_version, task.service_name, task.slot)):
        old = _predecessor(new, slots[new.service_id, new.job_iteration, new.slot])
        if old is None or old.node_id == new.node_id:
            continue
        source = names.get(old.node_id, old.node_id[:8])
        target = names.get(new.node_id, new.node_id[:8])
        reason = _reason(old, new, nodes_by_id.get(old.node_id))
        moves.append(TaskMove(new.name, new.service_name, source, target, reason, new.status.timestamp, old.id, new.id))
    return moves


def _predecessor(new: Task, slot: Sequence[Task]) -> Task | None:
    """Return the task that `new` replaces. A task that still serves is preferred to a later attempt that has failed."""
    earlier = [task for task in slot if task.node_id and task.spec_version < new.spec_version]
    old = max(earlier, key=lambda task: (task.desired_state <= TaskState.RUNNING, task.spec_version), default=None)
    if old is None or old.desired_state is TaskState.REMOVE:  # the service was scaled down, and then up again
        return None
    return old


def _reason(old: Task, new: Task, source: Node | None) -> MoveReason:
    if source is not None and source.spec.availability is Availability.DRAIN:
        return MoveReason.DRAINED
    if source is None or source.status.state is NodeState.DOWN or was_lost_in_restart(old.status):
        return MoveReason.NODE_DOWN
    if old.status.ended_by_user:
        return MoveReason.KILLED
    if old.service_spec_version != new.service_spec_version and version_of(old.spec) != version_of(new.spec):
        return MoveReason.UPDATED
    if old.status.state in (TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED):
        return MoveReason.EXITED
    if new.node_hint == new.node_id:
        return MoveReason.REBALANCED
    return MoveReason.REPLACED
