"""`stats`: shows the resource usage and restart count of each running task."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import attrs
import trio

from swarmtui.commands.framework.command import Arguments, Command, Completes, Context, flag, positional
from swarmtui.commands.framework.docker_text import human_bytes, short_id
from swarmtui.commands.framework.output import Column, Listing, Row
from swarmtui.commands.query.listing_options import NO_TRUNC
from swarmtui.commands.query.listings import task_display_name
from swarmtui.commands.query.targets import NodeTarget, ServiceTarget, resolve
from swarmtui.commands.query.views import fetch, fetch_view, paused_nodes
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.util.natural_order import natural_sort_key

if TYPE_CHECKING:
    from swarmtui.agent.processes.usage import Usage
    from swarmtui.client.cluster import Cluster
    from swarmtui.commands.framework.effects import TargetView
    from swarmtui.commands.framework.machine_api import Machine

SAMPLE_INTERVAL_S = 1.0  # between the two samples from which CPU usage is computed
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


async def run_stats(context: Context, arguments: Arguments) -> None:
    machine_bytes = context.machine.memory_bytes()
    once = arguments.get_flag("no_stream")
    previous_usage: Mapping[str, Usage] = {}
    view = await fetch_view(context, "node", "service", "task")
    while True:
        tasks = _running_tasks(view, arguments.get_texts("targets"))
        names = {node.id: node.name for node in view.nodes}
        if not previous_usage:
            previous_usage = await usage_of_tasks(context.machine, context.cluster, tasks, names)
            await trio.sleep(SAMPLE_INTERVAL_S)
        usage = await usage_of_tasks(context.machine, context.cluster, tasks, names)
        rows = []
        for task in tasks:
            if task_usage := usage.get(task.id):
                samples = _Samples(task_usage, previous_usage.get(task.id, task_usage), machine_bytes)
                rows.append(_task_row(task, names, samples, arguments.value(NO_TRUNC)))
        context.out.show(Listing(COLUMNS, rows, live=not once))
        if once:
            return
        previous_usage = usage
        await trio.sleep(SAMPLE_INTERVAL_S)
        tables = await fetch(context, "node", "service", "task")  # `fetch_view` would wait for unreachable nodes
        view = attrs.evolve(view, nodes=tables.nodes, services=tables.services, tasks=tables.tasks)


async def usage_of_tasks(
    machine: Machine, cluster: Cluster, tasks: Sequence[Task], nodes: Mapping[str, str]
) -> dict[str, Usage]:
    """Measure the tasks' resource usage, and return it by task ID. `nodes` maps node IDs to names."""
    usage: dict[str, Usage] = {}
    if ids_by_pid := {task.status.pid: task.id for task in tasks if task.status.pid}:
        usage_by_pid = await machine.measure_usage(list(ids_by_pid))
        usage = {ids_by_pid[pid]: process_usage for pid, process_usage in usage_by_pid.items()}
    if containers := [task for task in tasks if task.spec.is_container]:
        from swarmtui.commands.machine.container_commands import container_usage

        paused = await paused_nodes(cluster)
        usage |= await container_usage(cluster, [task for task in containers if task.node_id not in paused], nodes)
    return usage


def _running_tasks(view: TargetView, words: Sequence[str]) -> list[Task]:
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


@attrs.frozen
class _Samples:
    current: Usage
    previous: Usage
    machine_bytes: int


def _task_row(task: Task, node_names: Mapping[str, str], samples: _Samples, no_trunc: bool) -> Row:
    usage = samples.current
    limit = task.spec.resources.limits.memory_bytes or samples.machine_bytes
    return Row(
        {
            "BlockIO": f"{human_bytes(usage.read_bytes, 1000)} / {human_bytes(usage.written_bytes, 1000)}",
            "CPUPerc": f"{usage.cpu_percent(samples.previous):.2f}%",
            "Container": short_id(task.id, no_trunc),
            "ID": short_id(task.id, no_trunc),
            "MemPerc": f"{100 * usage.memory_bytes / limit:.2f}%",
            "MemUsage": f"{human_bytes(usage.memory_bytes)} / {human_bytes(limit)}",
            "Name": task_display_name(task, node_names),
            "NetIO": " / ".join(human_bytes(count, 1000) for count in usage.network_bytes or ()) or "-- / --",
            "PIDs": str(usage.processes),
            "Node": node_names.get(task.node_id, task.node_id),
            "Restarts": task.restarts,
        }
    )


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("stats",),
        summary="Show the CPU, memory, disk usage and restarts of tasks",
        detail="100% is one CPU core. Memory shared by a task's processes is counted once.",
        parameters=(
            flag("--no-stream", "Print once instead of every second"),
            NO_TRUNC,
            positional("targets", required=False, repeated=True, completes=Completes.TARGET, metavar="TARGET"),
        ),
        run=run_stats,
        in_console=False,
        examples=("stats", "stats --no-stream web"),
    ),
)
