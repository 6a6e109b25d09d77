"""Measures the CPU and memory of the running tasks, as `stats` does. Each measurement reads all processes."""

from collections.abc import Mapping

import trio

from swarmtui.client.cluster import Cluster
from swarmtui.commands.verbs.stats import usage_of_tasks
from swarmtui.console.backend import Sink
from swarmtui.console.model.observations import TaskUsage, UsageSeen
from swarmtui.console.model.record_cache import RecordCache
from swarmtui.objects.records import Node, Task
from swarmtui.objects.states import TaskState
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.inspection.usage import Usage

FIRST_PAUSE_S = 0.5
PAUSE_S = 2.0
PAUSE_MAX_S = 15.0
PAUSE_FACTOR = 30  # sleep this many times the duration of a measurement, to limit the CPU load
IDLE_PAUSES = 2  # further pauses while no task uses the CPU and no record changes


async def report_usage(machine: Machine, cluster: Cluster, records: RecordCache, sink: Sink, is_admin: bool) -> None:
    """Report task usage until cancelled. Containers are measured only if `is_admin`."""
    previous: Mapping[str, Usage] = {}
    while True:
        began = trio.current_time()
        index = records.index
        started = (
            task for task in records.records_of(Task) if task.status.state in (TaskState.STARTING, TaskState.RUNNING)
        )
        tasks = [task for task in started if is_admin or not task.spec.is_container]
        current = await usage_of_tasks(
            machine, cluster, tasks, {node.id: node.name for node in records.records_of(Node)}
        )
        if current or previous:
            sink(_usage_seen(previous, current))
        busy_s = trio.current_time() - began
        pause_s = max(PAUSE_S if previous else FIRST_PAUSE_S, busy_s * PAUSE_FACTOR)
        await trio.sleep(min(PAUSE_MAX_S, pause_s))
        if current and _cpu_times(current) == _cpu_times(previous):
            for _ in range(IDLE_PAUSES):
                if records.index == index:
                    await trio.sleep(PAUSE_S)
        previous = current


def _cpu_times(usage: Mapping[str, Usage]) -> dict[str, float]:
    return {task_id: sample.cpu_s for task_id, sample in usage.items()}


def _usage_seen(previous: Mapping[str, Usage], current: Mapping[str, Usage]) -> UsageSeen:
    rows = []
    for task_id, sample in current.items():
        cpu_percent = sample.cpu_percent(previous.get(task_id, sample))
        rows.append(TaskUsage(task_id, cpu_percent, sample.memory_bytes))
    return UsageSeen(tuple(rows))
