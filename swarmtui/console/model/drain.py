"""Summarises a drain for the banner: which tasks were replaced, where and how quickly."""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.console.model.picture import Banner
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.situation import Situation
from swarmtui.explain.explanation import join_names
from swarmtui.util.durations import format_duration

TARGETS_NAMED = 4


@attrs.define
class Drain:
    """A drain's progress. `moved` maps a slot to its new node and the seconds taken. See also `Incident`."""

    began: float
    nodes: tuple[str, ...]
    slots: dict[str, str]
    bound: tuple[str, ...]
    moved: dict[str, tuple[str, float]] = attrs.field(factory=dict)
    closed: bool = False

    def record_tasks(self, tasks: Sequence[TaskRow], dead: frozenset[str]) -> None:
        """Record the slots whose task has left the drained nodes and now runs elsewhere."""
        staying = {task.name for task in tasks if task.node in self.nodes and not task.past}
        for task in tasks:
            if task.name in self.slots and task.name not in staying and task.is_running and task.node not in self.nodes:
                self.moved.setdefault(task.name, (task.node, task.since - self.began))

    def banner(self, situation: Situation) -> Banner:
        parts = [f"{' '.join(self.nodes)} drained → {self._tasks_text()}"]
        if self.bound:
            parts.append(f"{len(self.bound)} global {'task stops' if len(self.bound) == 1 else 'tasks stop'}")
        if voters := [name for name in self.nodes if name in situation.reachable_voters]:
            parts.append(f"{join_names(voters)} still {'votes' if len(voters) == 1 else 'vote'}")
        settled = len(self.moved) == len(self.slots)
        return Banner(tuple(parts), settled=settled, ink="good" if settled else "warn", since=self.began)

    def _tasks_text(self) -> str:
        total, moved = len(self.slots), len(self.moved)
        if not total:
            return "no tasks to replace"
        count = f"{'' if moved == total else f'{moved} of '}{total} {'task' if total == 1 else 'tasks'} replaced"
        if not moved:
            return count
        targets = {node for node, _ in self.moved.values()}
        where = join_names(targets) if len(targets) <= TARGETS_NAMED else f"{len(targets)} nodes"
        return f"{count} on {where} in {format_duration(max(after_s for _, after_s in self.moved.values()))}"
