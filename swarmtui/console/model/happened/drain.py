"""Summarises a drain for the banner: which tasks were replaced, where and how quickly."""

from collections.abc import Sequence

import attrs

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.task_places import describe_moves, nodes_of_moves
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.task_moves import TaskMove
from swarmtui.explain.explanation import join_names
from swarmtui.util.durations import format_duration


@attrs.define
class Drain:
    """A drain's progress. The fields mean the same as those of `Incident`."""

    began: float
    nodes: tuple[str, ...]
    slots: dict[str, str]
    global_tasks: tuple[str, ...]
    replaced_after_s: dict[str, float] = attrs.field(factory=dict)
    moves: tuple[TaskMove, ...] = ()
    closed: bool = False

    def record_tasks(self, tasks: Sequence[TaskRow], dead_nodes: frozenset[str]) -> None:
        """Record the slots whose task has left the drained nodes and now runs elsewhere."""
        staying = {task.name for task in tasks if task.node in self.nodes and not task.past}
        for task in tasks:
            has_left = task.name in self.slots and task.name not in staying
            if has_left and task.is_running and task.node not in self.nodes:
                self.replaced_after_s.setdefault(task.name, task.since - self.began)

    def record_moves(self, moves: Sequence[TaskMove]) -> None:
        """Keep the moves of the tasks in `slots`."""
        task_ids = set(self.slots.values())
        self.moves = tuple(move for move in moves if move.old_id in task_ids)

    def close(self) -> None:
        self.closed = True

    def banner(self, assessment: ClusterAssessment) -> Banner:
        parts = [f"{' '.join(self.nodes)} drained → {self._tasks_text()}"]
        moves = [move for move in self.moves if move.name in self.replaced_after_s]
        parts += describe_moves(moves)
        if len(self.global_tasks) == 1:
            parts.append("1 global task stops")
        elif self.global_tasks:
            parts.append(f"{len(self.global_tasks)} global tasks stop")
        if voters := [name for name in self.nodes if name in assessment.reachable_voters]:
            verb = "votes" if len(voters) == 1 else "vote"
            parts.append(f"{join_names(voters)} still {verb}")
        is_settled = len(self.replaced_after_s) == len(self.slots)
        nodes = (*self.nodes, *nodes_of_moves(moves))
        return Banner(
            tuple(parts), settled=is_settled, ink="good" if is_settled else "warn", since=self.began, nodes=nodes
        )

    def _tasks_text(self) -> str:
        total = len(self.slots)
        moved = len(self.replaced_after_s)
        if not total:
            return "no tasks to replace"
        noun = "task" if total == 1 else "tasks"
        text = f"{total} {noun} replaced" if moved == total else f"{moved} of {total} {noun} replaced"
        if not moved:
            return text
        return f"{text} in {format_duration(max(self.replaced_after_s.values()))}"
