"""Tracks which tasks' output to follow as tasks start and exit."""

from collections.abc import Sequence

from swarmtui.console.backend import Backend
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.exit_marks import marks_of
from swarmtui.console.model.output_buffer import OutputBuffer
from swarmtui.console.model.services import TaskRow
from swarmtui.objects.states import TaskState

FOLLOWED_TASKS_MAX = 100  # tasks whose output is followed at once
SWARM_SERVICES_MAX = 4  # services followed at once; each needs its own connection to Docker
EVERYTHING = KeyTarget("all", "all services")


class OutputFollower:
    """Keeps the backend following the output of the target's current tasks."""

    def __init__(self, backend: Backend, output: OutputBuffer) -> None:
        self.target: KeyTarget | None = None
        self._more_targets: tuple[KeyTarget, ...] = ()
        self._backend = backend
        self._output = output
        self._sources: list[tuple[str, str]] = []  # (node name, task ID)
        self._tasks: Sequence[TaskRow] = ()

    @property
    def targets(self) -> tuple[KeyTarget, ...]:
        return () if self.target is None else (self.target, *self._more_targets)

    def follow(self, target: KeyTarget, snapshot: ClusterSnapshot, *more: KeyTarget) -> None:
        self.target = target
        self._more_targets = more
        self._output.reset(" ".join(followed.name for followed in (target, *more)))
        self._follow_tasks(snapshot, restart=True)

    def update(self, snapshot: ClusterSnapshot) -> None:
        """Update the followed tasks, because some may have been replaced."""
        if self.target is not None and snapshot.tasks is not self._tasks:
            self._follow_tasks(snapshot, restart=False)

    def _follow_tasks(self, snapshot: ClusterSnapshot, *, restart: bool) -> None:
        self._tasks = snapshot.tasks
        all_tasks = output_tasks(self.targets, snapshot)
        tasks = all_tasks
        if not snapshot.capabilities.is_local:
            services = list(dict.fromkeys(task.service for task in tasks))[:SWARM_SERVICES_MAX]
            tasks = [task for task in tasks if task.service in services]
        tasks = tasks[:FOLLOWED_TASKS_MAX]
        self._output.set_left_out(sum(not task.past for task in all_tasks) - sum(not task.past for task in tasks))
        sources = [(task.node, task.id) for task in tasks]
        is_changed = sources != self._sources or restart
        self._sources = sources
        if is_changed:
            for task in tasks:
                self._output.set_label(task.id, _label(task, snapshot), task.ink)
        for mark in marks_of(tasks):  # before any line of a new task can arrive
            self._output.add_mark(mark)
        if is_changed:
            self._backend.follow_output(sources, restart=restart)


def _label(task: TaskRow, snapshot: ClusterSnapshot) -> str:
    """Return the label for a task's output lines, omitting the slot or the node if there is only one."""
    if len(snapshot.nodes) > 1:
        return task.name if task.name.endswith(f".{task.node}") else f"{task.name}@{task.node}"
    slots = {sibling.name for sibling in snapshot.tasks_by_service[task.service]}
    return task.name if len(slots) > 1 else task.service


def output_tasks(targets: Sequence[KeyTarget], snapshot: ClusterSnapshot) -> list[TaskRow]:
    """Return the targets' started tasks, current ones first.

    Past attempts are included: a task can crash before it is seen running, and then its output matters most.
    """

    def matches(target: KeyTarget, task: TaskRow) -> bool:
        if target.kind == "task":
            return task.id == target.id if target.id else task.name == target.name
        if target.kind == "service":
            return target.name == task.service
        return target == EVERYTHING or target.name == task.node

    def has_started(task: TaskRow) -> bool:
        has_only_waited = task.state is TaskState.SHUTDOWN and not task.pid and task.exit_code is None
        return task.state >= TaskState.STARTING and not (has_only_waited and snapshot.capabilities.is_local)

    started = (task for task in snapshot.tasks if task.node and has_started(task))
    matching = (task for task in started if any(matches(target, task) for target in targets))
    return sorted(matching, key=lambda task: task.past)


def last_exited_task(target: KeyTarget, snapshot: ClusterSnapshot) -> TaskRow | None:
    """Return the last failed, or else last exited, task of a node, a service or a task's slot."""
    ended = [task for task in output_tasks([KeyTarget(target.kind, target.name)], snapshot) if task.state.is_terminal]
    return max(ended, key=lambda task: (task.state is TaskState.FAILED, task.since), default=None)
