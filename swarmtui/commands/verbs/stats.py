"""`stats`: shows the resource usage and restart count of each running task."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import attrs
import trio

from swarmtui.commands.cluster.query.listing_options import NO_TRUNC
from swarmtui.commands.cluster.query.stats_rows import (
    COLUMNS,
    SAMPLE_INTERVAL_S,
    running_tasks,
    task_fields,
    usage_figures,
)
from swarmtui.commands.cluster.query.views import fetch, fetch_view, paused_nodes
from swarmtui.commands.framework.command import Arguments, Command, Completes, flag, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Listing, Row
from swarmtui.objects.records import Task
lazy from swarmtui.commands.docker_swarm import stats
lazy from swarmtui.commands.machine.container_commands import container_usage

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.commands.framework.machine_api import Machine
    from swarmtui.inspection.usage import Usage


async def run_stats(context: Context, arguments: Arguments) -> None:
    machine_bytes = context.machine.memory_bytes()
    once = arguments.get_flag("no_stream")
    previous_usage: Mapping[str, Usage] = {}
    view = await fetch_view(context, "node", "service", "task")
    while True:
        tasks = running_tasks(view, arguments.get_texts("targets"))
        names = {node.id: node.name for node in view.nodes}
        if not previous_usage:
            previous_usage = await usage_of_tasks(context.machine, context.cluster, tasks, names)
            await trio.sleep(SAMPLE_INTERVAL_S)
        usage = await usage_of_tasks(context.machine, context.cluster, tasks, names)
        rows = []
        for task in tasks:
            if task_usage := usage.get(task.id):
                cpu_percent = task_usage.cpu_percent(previous_usage.get(task.id, task_usage))
                figures = usage_figures(task, task_usage, cpu_percent, machine_bytes)
                fields = task_fields(task, names, figures, arguments.value(NO_TRUNC))
                rows.append(Row({**fields, "Restarts": task.restarts}))
        context.out.show(Listing(COLUMNS, rows, live=not once))
        if once:
            return
        previous_usage = usage
        await trio.sleep(SAMPLE_INTERVAL_S)
        tables = await fetch(context, "node", "service", "task")  # `fetch_view` would wait for unreachable nodes
        view = attrs.evolve(view, nodes=tables.nodes, services=tables.services, tasks=tables.tasks)


async def run_docker_stats(context: Context, arguments: Arguments) -> None:
    await stats.show(context, arguments)


async def usage_of_tasks(
    machine: Machine, cluster: Cluster, tasks: Sequence[Task], nodes: Mapping[str, str]
) -> dict[str, Usage]:
    """Measure the tasks' resource usage, and return it by task ID. `nodes` maps node IDs to names."""
    usage: dict[str, Usage] = {}
    if ids_by_pid := {task.status.pid: task.id for task in tasks if task.status.pid}:
        usage_by_pid = await machine.measure_usage(list(ids_by_pid))
        usage = {ids_by_pid[pid]: process_usage for pid, process_usage in usage_by_pid.items()}
    if containers := [task for task in tasks if task.spec.is_container]:
        paused = await paused_nodes(cluster)
        usage |= await container_usage(cluster, [task for task in containers if task.node_id not in paused], nodes)
    return usage


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("stats",),
        summary="Show the CPU, memory, disk usage and restarts of tasks",
        detail="100% is one CPU core. Memory shared by a task's processes is counted once. With --docker, a task is "
        "measured through its node's context, so name those too.",
        parameters=(
            flag("--no-stream", "Print once instead of every second"),
            NO_TRUNC,
            positional("targets", required=False, repeated=True, completes=Completes.TARGET, metavar="TARGET"),
        ),
        run=run_stats,
        on_docker=run_docker_stats,
        in_console=False,
        examples=("stats", "stats --no-stream web"),
    ),
)
