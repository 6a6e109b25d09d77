"""The progress of `down`: one line for each running service, and one for the cluster.

The managers stop along with the tasks, so they are queried only once. After that, each task's status file is polled.
"""

from pathlib import Path
from typing import TYPE_CHECKING

import trio

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.commands.framework.output import Output, ProgressLine, ProjectProgress
from swarmtui.datadir.layout import Layout
from swarmtui.health.slot_progress import SlotMark
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError

if TYPE_CHECKING:
    from swarmtui.agent.task.directory import TaskDirectory
    from swarmtui.client.cluster import Cluster

REFRESH_S = 0.1


class DownProgress:
    """Shows which services are still stopping."""

    def __init__(self, out: Output, directory: Path, cluster_name: str) -> None:
        self._out = out
        self._layout = Layout(directory)
        self._name = f"cluster {cluster_name}"
        self._running: dict[str, list[TaskDirectory]] = {}  # keyed by service name

    async def find_services(self, cluster: Cluster) -> None:
        """Record the running tasks of each service, or nothing if no manager responds."""
        try:
            records = (await cluster.records("task")).records
        except ExpectedError:
            return
        nodes = {node.id: self._layout.node(node.name) for node in cluster.manifest.nodes}
        for task in records:
            if (
                isinstance(task, Task)
                and task.node_id in nodes
                and TaskState.STARTING <= task.status.state <= TaskState.RUNNING
            ):
                self._running.setdefault(task.service_name, []).append(
                    TaskDirectory(nodes[task.node_id].tasks, task.id)
                )

    async def refresh_loop(self) -> None:
        while True:
            await trio.sleep(REFRESH_S)
            self._running = {name: list(filter(_is_running, tasks)) for name, tasks in self._running.items()}
            self._show(is_down=False)

    def running_services(self) -> list[str]:
        return sorted(name for name, tasks in self._running.items() if any(map(_is_running, tasks)))

    def finish(self) -> None:
        self._running = {name: [] for name in self._running}
        self._show(is_down=True)

    def _show(self, is_down: bool) -> None:
        lines = [_progress_line(name, is_stopped=not tasks) for name, tasks in sorted(self._running.items())]
        self._out.show(ProjectProgress("down", (*lines, _progress_line(self._name, is_down)), done=is_down))


def _is_running(task: TaskDirectory) -> bool:
    status = task.load_status()
    return status is not None and not status.state.is_terminal


def _progress_line(name: str, is_stopped: bool) -> ProgressLine:
    if is_stopped:
        return ProgressLine(name, SlotMark.RUNNING, "stopped")  # this is the mark of success, whatever the command
    return ProgressLine(name, SlotMark.MOVING, "stopping")
