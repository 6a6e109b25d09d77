"""The table of `stats`: its columns, its tasks and their rows, for a local cluster and for a Docker swarm."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from swarmtui.commands.cluster.query.listings import task_display_name
from swarmtui.commands.cluster.query.targets import NodeTarget, ServiceTarget, resolve
from swarmtui.commands.framework.docker_text import human_bytes, short_id
from swarmtui.commands.framework.output import Column
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.util.natural_order import natural_sort_key

if TYPE_CHECKING:
    from swarmtui.commands.framework.effects import TargetView
    from swarmtui.inspection.usage import Usage

SAMPLE_INTERVAL_S = 1.0  # between the two samples from which CPU usage is computed
NO_FIGURE = "–"
COLUMNS = (
    Column("TASK ID", "ID"),
    Column("NAME", "Name"),
    Column("NODE", "Node"),
    Column("CPU %", "CPUPerc"),
    Column("MEM USAGE / LIMIT", "MemUsage"),
    Column("MEM %", "MemPerc"),
    Column("BLOCK I/O", "BlockIO"),
    Column("PIDS", "PIDs"),
    Column("RESTARTS", "Restarts"),
)


def running_tasks(view: TargetView, words: Sequence[str]) -> list[Task]:
    """Return the started tasks of the targets, or all if there is no target, sorted by name."""
    target_task_ids: set[str] = set()
    for word in words:
        target = resolve(word, view)
        if isinstance(target, (ServiceTarget, NodeTarget)):
            target_task_ids |= {task.id for task in view.tasks if target.id in (task.service_id, task.node_id)}
        else:
            target_task_ids.add(target.id)
    names = {node.id: node.name for node in view.nodes}
    started = (task for task in view.tasks if task.status.state in (TaskState.STARTING, TaskState.RUNNING))
    measurable = (task for task in started if task.status.pid or task.spec.is_container)
    running = [task for task in measurable if task.id in target_task_ids or not words]
    return sorted(running, key=lambda task: (natural_sort_key(task_display_name(task, names)), task.id))


def usage_figures(task: Task, usage: Usage, cpu_percent: float, node_bytes: int) -> dict[str, str]:
    """Format a task's usage. `node_bytes` is its node's memory, which is the limit of a task that has no other."""
    limit = task.spec.resources.limits.memory_bytes or node_bytes
    return {
        "BlockIO": f"{human_bytes(usage.read_bytes, 1000)} / {human_bytes(usage.written_bytes, 1000)}",
        "CPUPerc": f"{cpu_percent:.2f}%",
        "MemPerc": f"{100 * usage.memory_bytes / limit:.2f}%" if limit else NO_FIGURE,
        "MemUsage": f"{human_bytes(usage.memory_bytes)} / {human_bytes(limit)}",
        "NetIO": " / ".join(human_bytes(count, 1000) for count in usage.network_bytes or ()) or "-- / --",
        "PIDs": str(usage.processes),
    }


def task_fields(
    task: Task, node_names: Mapping[str, str], figures: Mapping[str, str], no_trunc: bool
) -> dict[str, str]:
    """Return a row's fields in Docker's order, except for the restarts. `figures` is {} for an unmeasured task."""
    return {
        "BlockIO": figures.get("BlockIO", NO_FIGURE),
        "CPUPerc": figures.get("CPUPerc", NO_FIGURE),
        "Container": short_id(task.id, no_trunc),
        "ID": short_id(task.id, no_trunc),
        "MemPerc": figures.get("MemPerc", NO_FIGURE),
        "MemUsage": figures.get("MemUsage", NO_FIGURE),
        "Name": task_display_name(task, node_names),
        "NetIO": figures.get("NetIO", NO_FIGURE),
        "PIDs": figures.get("PIDs", NO_FIGURE),
        "Node": node_names.get(task.node_id, task.node_id),
    }
