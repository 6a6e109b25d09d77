"""Finds the tasks that something else than swarmtui has paused, with `docker pause` or SIGSTOP.

Their records still say that they run, so this asks the system and the container engine.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import aclosing, suppress
from pathlib import Path

import psutil
import trio

from swarmtui.objects.health import is_paused
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.platforms.psutil_errors import UNREADABLE

ENGINE_TIMEOUT_S = 3.0
THROTTLED_S = 0.5  # a CPU limit may stop a process too, but for less than this
SAMPLE_INTERVAL_S = 0.005


async def find_frozen_tasks(directory: Path, cluster_id: str, tasks: Iterable[Task]) -> list[Task]:
    """Return those of the tasks that should run and do not. `directory` is the cluster's `.swarmtui/`."""
    running = [one for one in tasks if TaskState.STARTING <= one.status.state <= TaskState.RUNNING]
    running = [one for one in running if not is_paused(one)]
    containers = [task for task in running if task.status.container_id]
    paused = await _paused_containers(directory, cluster_id) if containers else set()
    stopped = [task for task in running if task.status.pid and _is_stopped(task.status.pid)]
    with trio.move_on_after(THROTTLED_S):
        while stopped := [task for task in stopped if _is_stopped(task.status.pid)]:  # noqa: ASYNC110 (no event exists)
            await trio.sleep(SAMPLE_INTERVAL_S)
    return stopped + [task for task in containers if task.status.container_id in paused]


def _is_stopped(pid: int) -> bool:
    try:
        return bool(psutil.Process(pid).status() == psutil.STATUS_STOPPED)
    except UNREADABLE:
        return False


async def _paused_containers(directory: Path, cluster_id: str) -> set[str]:
    """An engine that does not answer is skipped, because the agents report that."""
    from swarmtui.engine.api import Engine, EngineAway, EngineRefused  # slow to import
    from swarmtui.engine.labels import CLUSTER
    from swarmtui.engine.leftovers import node_engines

    paused = set()
    for address in node_engines(directory):
        with trio.move_on_after(ENGINE_TIMEOUT_S), suppress(EngineAway, EngineRefused):
            async with aclosing(Engine(address)) as engine:
                listed = await engine.list_containers({CLUSTER: cluster_id})
                paused |= {one["Id"] for one in listed if one["State"] == "paused"}
    return paused
