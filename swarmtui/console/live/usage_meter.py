"""Measures the CPU and memory of running tasks, as `swarmtui stats` does."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

import trio

from swarmtui.commands.verbs.stats import usage_of_tasks
from swarmtui.console.backend import Sink
from swarmtui.console.model.observations import TaskUsage, UsageSeen
from swarmtui.console.model.record_book import RecordBook
from swarmtui.objects.records import Node, Task
from swarmtui.objects.states import TaskState

if TYPE_CHECKING:
    from swarmtui.agent.processes.usage import Usage
    from swarmtui.client.cluster import Cluster
    from swarmtui.commands.framework.machine_api import Machine

FIRST_PAUSE_S, PAUSE_S, PAUSE_MAX_S = 0.5, 2.0, 15.0
PAUSE_FACTOR = 30  # sleep this many times the duration of a measurement, to limit the CPU load


async def measure_usage(machine: Machine, cluster: Cluster, records: RecordBook, sink: Sink, may_enter: bool) -> None:
    """Report the usage of the running tasks until cancelled. Containers are measured only with `may_enter` (admin)."""
    before: Mapping[str, Usage] = {}
    while True:
        began = trio.current_time()
        started = (
            task for task in records.stored(Task) if task.status.state in (TaskState.STARTING, TaskState.RUNNING)
        )
        tasks = [task for task in started if may_enter or not task.spec.is_container]
        now = await usage_of_tasks(machine, cluster, tasks, {node.id: node.name for node in records.stored(Node)})
        if now or before:
            used = (TaskUsage(id, one.cpu_percent(before.get(id, one)), one.memory_bytes) for id, one in now.items())
            sink(UsageSeen(tuple(used)))
        pause_s = max(PAUSE_S if before else FIRST_PAUSE_S, (trio.current_time() - began) * PAUSE_FACTOR)
        before = now
        await trio.sleep(min(PAUSE_MAX_S, pause_s))
