"""Finds the tasks that another program has paused, for the host's report. It polls only when a report is asked for."""

import math
from collections.abc import Callable
from functools import partial
from pathlib import Path

import trio

from swarmtui.host.feed import ManagerView
from swarmtui.host.poller import Poller
from swarmtui.inspection.frozen_tasks import find_frozen_tasks, is_stopped
from swarmtui.objects.health import is_paused
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running

POLL_GAP_S = 0.1  # a waiting command asks for reports more often than this


class FrozenWatch:
    """`directory` is the cluster's. `view` returns the known tasks, and `is_node_running` takes a node's ID."""

    def __init__(
        self, directory: Path, cluster_id: str, view: Callable[[], ManagerView], is_node_running: Callable[[str], bool]
    ) -> None:
        self._find_frozen = partial(find_frozen_tasks, directory, cluster_id, strict=False)
        self._view = view
        self._is_node_running = is_node_running
        self._poller = Poller()
        self._frozen_ids: set[str] = set()
        self.undecided_services: set[str] = set()  # those about which the current poll may have news

    async def run(self) -> None:
        await self._poller.run(self._poll)

    async def refresh(self) -> None:
        if self._frozen_ids or trio.current_time() >= self._poller.ended_at + POLL_GAP_S:
            await self._poller.request().wait()

    def frozen_task_ids(self) -> tuple[str, ...]:
        tasks = self._view().tasks
        return tuple(id for id in sorted(self._frozen_ids) if id in tasks and self._should_run(tasks[id]))

    def _should_run(self, task: Task) -> bool:
        return is_running(task) and not is_paused(task) and self._is_node_running(task.node_id)

    async def _poll(self, is_requested: bool) -> float:
        tasks = list(filter(self._should_run, self._view().tasks.values()))
        containers = [task for task in tasks if task.spec.is_container]
        # Without a cgroup, a low CPU limit stops its process for seconds, which cannot be told from a pause.
        processes = [task for task in tasks if not task.spec.is_container and not task.spec.resources.limits.nano_cpus]
        stopped = [task for task in processes if is_stopped(task.status.pid)]
        # A profiler stops a process briefly, so it takes some time to confirm a new stop.
        newly_stopped = [task for task in stopped if task.id not in self._frozen_ids]
        still_stopped = [task for task in stopped if task.id in self._frozen_ids]
        undecided = newly_stopped if self._poller.is_recent else newly_stopped + containers
        self.undecided_services = {task.service_name for task in undecided}
        try:
            frozen = await self._find_frozen(containers + newly_stopped)
        finally:
            self.undecided_services = set()
        self._frozen_ids = {task.id for task in frozen + still_stopped}
        return math.inf
