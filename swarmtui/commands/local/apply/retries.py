"""Finds the running tasks that `up` tries again, because their reloader cannot see every repair.

A reloader outlives its crashed server, and does not notice a package that has been installed since. Such a task looks
like one that is still starting. So it is restarted only if all of this holds:

- It has not come up: it has never passed its health check, or its port is closed.
- That was so already when a verdict failed on it.
- The time that the project states for its start is over.
- It has no sign of a database, whose first start may be slow, and must not be interrupted.
"""

from collections.abc import Collection, Sequence
from contextlib import suppress

from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.framework.context import Context
from swarmtui.datadir.markers.failed_tasks import read_failed_tasks, write_failed_tasks
from swarmtui.health.ports.closed import closed_port_trouble
from swarmtui.health.time_limits import stated_time_s
from swarmtui.objects.health import is_paused, is_running_but_not_healthy, seconds_in_state
from swarmtui.objects.records import Service, Task
from swarmtui.objects.servers import is_server
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport
lazy from swarmtui.commands.local.apply.database_tasks import may_be_database


async def remember_verdict(context: Context, judged_names: Collection[str], failed_names: Collection[str]) -> None:
    """Record the tasks of the failed services that have not come up, and forget those of the other judged ones."""
    directory = context.cluster.directory
    earlier = read_failed_tasks(directory)
    failed = {task_id: name for task_id, name in earlier.items() if name not in judged_names}
    if failed_names:
        with suppress(ExpectedError):
            tables = await fetch(context, "service", "task")
            host = await context.cluster.host.report()
            tasks = (task for task in tables.tasks if task.service_name in failed_names)
            failed |= {task.id: task.service_name for task in tasks if is_down(task, tables.services, host)}
    if failed != earlier:
        write_failed_tasks(directory, failed)


async def find_retries(context: Context, names: Collection[str], tables: TableSnapshot) -> set[str]:
    """Return those of the named services that are to be tried again."""
    failed_ids = read_failed_tasks(context.cluster.directory)
    tasks = [task for task in tables.tasks if task.id in failed_ids and task.service_name in names]
    if not tasks:
        return set()
    host = await context.cluster.host.report()
    retried = set()
    for task in tasks:
        has_time = seconds_in_state(task, context.wall()) < stated_time_s(task)
        if is_down(task, tables.services, host) and not has_time and not await may_be_database(context.place, task):
            retried.add(task.service_name)
    return retried


def is_down(task: Task, services: Sequence[Service], host: HostReport) -> bool:
    """Whether the task's program runs, but has never passed its check or does not listen, and is not paused."""
    if task.job_iteration or is_paused(task) or task.id in host.frozen_task_ids:
        return False
    if task.status.state is TaskState.STARTING:
        return bool(task.status.health) and is_running_but_not_healthy(task)
    if not is_server(task):  # a Procfile's line may have closed the port that it once opened
        reports = (ports for ports in host.task_ports or () if ports.task_id == task.id)
        return any(ports.is_failing and not ports.listeners and not ports.taken for ports in reports)
    return closed_port_trouble(task, services, host) is not None
