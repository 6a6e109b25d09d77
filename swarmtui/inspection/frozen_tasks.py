"""Finds the tasks that another program has paused, with `docker pause` or SIGSTOP, or just killed.

Their records still say that they run, so this asks the system and the container engine.
"""

from collections.abc import Iterable, Sequence
from contextlib import aclosing, suppress
from pathlib import Path

import psutil
import trio

from swarmtui.objects.health import is_paused
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.platforms.processes import read_process
from swarmtui.platforms.psutil_errors import UNREADABLE
lazy from swarmtui.engine.api import Engine, EngineAway, EngineRefused
lazy from swarmtui.engine.labels import CLUSTER
lazy from swarmtui.engine.leftovers import node_engines

ENGINE_TIMEOUT_S = 3.0
THROTTLED_S = 0.5  # a CPU limit may stop a process too, but usually for less than this
SAMPLE_INTERVAL_S = 0.005


async def find_frozen_tasks(directory: Path, cluster_id: str, tasks: Iterable[Task], *, strict: bool) -> list[Task]:
    """Return those of the tasks whose process or container another program has paused.

    `directory` is the cluster's `.swarmtui/`. `strict` adds the tasks with a stopped child process, and those that have
    ended although their record says that they run. Processes are looked up by PID, so the caller must run on the same
    machine as the tasks and be able to see them.
    """
    running = [task for task in tasks if TaskState.STARTING <= task.status.state <= TaskState.RUNNING]
    running = [task for task in running if not is_paused(task)]
    container_tasks = [task for task in running if task.status.container_id]
    process_tasks = [task for task in running if task.status.pid and not task.status.container_id]
    states = None
    if container_tasks:
        states = await _container_states(directory, cluster_id, ("running", "paused") if strict else ("paused",))
    stopped = await _tasks_that_stay_stopped(process_tasks, with_children=strict)
    paused = [task for task in container_tasks if states and states.get(task.status.container_id) == "paused"]
    ended = [task for task in process_tasks if _has_ended(task.status.pid)]
    if states is not None:
        ended += [task for task in container_tasks if task.status.container_id not in states]
    if not strict:
        return stopped + paused
    return stopped + paused + [task for task in ended if task.status.state is TaskState.RUNNING]


async def _tasks_that_stay_stopped(tasks: list[Task], *, with_children: bool) -> list[Task]:
    """Return the tasks whose process is stopped in every sample taken during THROTTLED_S."""
    with trio.move_on_after(THROTTLED_S):
        while True:  # there is no event to wait for, so poll
            tasks = [task for task in tasks if is_stopped(task.status.pid, with_children=with_children)]
            if not tasks:
                break
            await trio.sleep(SAMPLE_INTERVAL_S)
    return tasks


def is_stopped(pid: int, *, with_children: bool = False) -> bool:
    """Whether a signal has stopped the process, or `with_children` any of its descendants."""
    with suppress(*UNREADABLE):
        process = psutil.Process(pid)
        children = process.children(recursive=True) if with_children else []
        for member in (process, *children):
            with suppress(*UNREADABLE):
                if member.status() == psutil.STATUS_STOPPED:
                    return True
    return False


def _has_ended(pid: int) -> bool:
    process = read_process(pid)
    return process is None or process.zombie


async def _container_states(directory: Path, cluster_id: str, wanted: Sequence[str]) -> dict[str, str] | None:
    """Return the state of each container in one of the `wanted` states by ID, or None if an engine does not answer.

    An unreachable engine is no error here, because the agents report it in their tasks' statuses.
    """
    states: dict[str, str] = {}
    with trio.move_on_after(ENGINE_TIMEOUT_S), suppress(EngineAway, EngineRefused):
        for address in node_engines(directory):
            async with aclosing(Engine(address)) as engine:
                containers = await engine.list_containers({CLUSTER: cluster_id}, status=wanted)
                states |= {container["Id"]: container["State"] for container in containers}
        return states
    return None
