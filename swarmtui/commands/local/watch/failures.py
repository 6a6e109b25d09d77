"""Tells the user of `watch` when the code that it has restarted fails."""

from collections.abc import Collection
from contextlib import suppress

import trio

from swarmtui.client.health import last_output
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Failure, Note
from swarmtui.objects.causes import why_unhealthy
from swarmtui.objects.health import is_unhealthy
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.exits import unrequested_exit
from swarmtui.util.errors import ExpectedError

POLL_INTERVAL_S = 0.5


class FailureReports:
    """Follows each restarted service until one of its new tasks fails, or until it is restarted again.

    It has no time limit, because a program may load its code for long before it fails.
    """

    def __init__(self, context: Context, nursery: trio.Nursery) -> None:
        self._context = context
        self._nursery = nursery
        self._scopes: dict[str, trio.CancelScope] = {}  # by the service's name

    async def before_restart(self, name: str) -> frozenset[str]:
        """Stop following the service, and return the IDs of the tasks that have run its old code."""
        if scope := self._scopes.pop(name, None):
            scope.cancel()
        tasks = (await fetch(self._context, "task")).tasks
        return frozenset(task.id for task in tasks if task.service_name == name)

    def follow(self, service: Service, old_ids: Collection[str]) -> None:
        self._scopes[service.name] = trio.CancelScope()
        self._nursery.start_soon(self._report_first_failure, service, old_ids, self._scopes[service.name])

    async def _report_first_failure(self, service: Service, old_ids: Collection[str], scope: trio.CancelScope) -> None:
        with scope:
            task = await self._wait_for_failure(service, old_ids)
            lines = await last_output(
                self._context.cluster.tasks, [service.name], where=lambda other: other.id == task.id
            )
            self._context.out.show(Failure(f"{task.name} has failed: {why_failed(task)}; still watching"))
            for line in lines:
                self._context.out.show(Note(line, is_task_output=True))

    async def _wait_for_failure(self, service: Service, old_ids: Collection[str]) -> Task:
        while True:
            await trio.sleep(POLL_INTERVAL_S)
            with suppress(ExpectedError):  # the cluster may be without a leader for a while
                for task in (await fetch(self._context, "task", service_id=service.id)).tasks:
                    if task.id not in old_ids and why_failed(task):
                        return task


def why_failed(task: Task) -> str:
    """Return why the task's program has failed, or "" if it has not, or if the user has ended it."""
    if is_unhealthy(task):
        return why_unhealthy(task.status)
    task_exit = unrequested_exit(task)
    return task_exit.why if task_exit is not None and task_exit.failed and not task_exit.by_user else ""
