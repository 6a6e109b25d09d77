"""Finds the task that a process belongs to, using a snapshot of the tasks. Safe to use from any thread.

A process is matched by its session, its SWARMTUI_TASK variable (its "mark"), or its label, a number that encodes the
same IDs (see `platforms.task_labels`). A process with none of these belongs to the same task as its parent.
"""

import enum
from collections.abc import Collection

from swarmtui.agent.task.sweep import mark_for
from swarmtui.host.feed import ManagerView
from swarmtui.objects.faults.traffic import TaskPlace
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.platforms.processes import ANCESTORS_MAX, read_process
from swarmtui.platforms.task_labels import label_belongs_to, label_for, read_label, read_mark


class NoTask(enum.Enum):
    """The reason why no task was found for a connection's caller."""

    OUTSIDER = enum.auto()  # the caller is not one of the cluster's tasks
    UNKNOWN = enum.auto()  # the caller has exited, or its task is not known yet


def get_place(task: Task, view: ManagerView) -> TaskPlace:
    node = view.nodes.get(task.node_id)
    return TaskPlace.of(task, node.name if node else task.node_id)


class TaskIndex:
    """Finds the task of a process. `live` holds the tasks that may be running, `places` each task's node and slot."""

    def __init__(self, view: ManagerView, cluster_id: str, node_pids: Collection[int]) -> None:
        self._cluster_id = cluster_id
        self.node_pids = node_pids
        self.services = {service.name: service for service in view.services.values()}
        self.places = {id: get_place(task, view) for id, task in view.tasks.items()}
        assigned = {id: task for id, task in view.tasks.items() if task.status.state >= TaskState.ASSIGNED}
        self.live = {id: task for id, task in assigned.items() if not task.status.state.is_terminal}
        self._by_session = {
            task.status.pid: task for task in self.live.values() if task.status.pid and not task.spec.is_container
        }
        self._by_mark = {mark_for(cluster_id, task.node_id, id): task for id, task in view.tasks.items()}
        self._by_label = {label_for(mark): task for mark, task in self._by_mark.items()}

    def find_task(self, pid: int) -> Task | NoTask:
        """Find the task that a process or one of its ancestors belongs to. Blocks."""
        for generation in range(ANCESTORS_MAX):
            if pid in self.node_pids:  # a node's child is the launcher, whose descendants are tasks
                return NoTask.UNKNOWN if generation > 1 else NoTask.OUTSIDER
            task = self._task_of_process(pid)
            process = read_process(pid)  # after the lookup above, which is unreliable if the process has exited
            if process is not None and process.session in self._by_session:
                return self._by_session[process.session]
            if task is not None:
                return task
            if process is None or process.zombie:
                # If the caller itself has exited, its task is unknown. If only an ancestor has, the search just ends.
                return NoTask.OUTSIDER if generation else NoTask.UNKNOWN
            pid = process.parent
            if pid <= 1:
                break
        return NoTask.OUTSIDER

    def find_labelled(self, label: int, container_id: str) -> Task | None:
        """Find a task by its label, or if that is 0, by the container that it is running."""
        if label:
            return self._by_label.get(label)
        containers = (task for task in self.live.values() if task.spec.is_container)
        return next((task for task in containers if container_id and task.status.container_id == container_id), None)

    def _task_of_process(self, pid: int) -> Task | NoTask | None:
        """Find a process's task by its SWARMTUI_TASK variable or label. Return None if neither names this cluster."""
        mark = read_mark(pid)
        if mark.startswith(f"{self._cluster_id}/"):
            return self._by_mark.get(mark.removesuffix(".health"), NoTask.UNKNOWN)
        label = read_label(pid)
        return self._by_label.get(label, NoTask.UNKNOWN) if label_belongs_to(label, self._cluster_id) else None
