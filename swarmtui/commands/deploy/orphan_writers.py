"""Keeps a renamed service from starting on a database that its old self, now an orphan or removed, writes to."""

from __future__ import annotations

from typing import TYPE_CHECKING

import trio

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.data_rules import shared_volumes_of
from swarmtui.commands.deploy.service_changes import find_orphans
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.commands.waiting.polling import Poller
from swarmtui.commands.waiting.stop_start import STOP_MARGIN_S, nodes_with_process, stops_in_time
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.left_out import mark_left_out
from swarmtui.engine.one_writer import how_to_allow
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState
from swarmtui.project.cluster_file import ClusterFile

if TYPE_CHECKING:
    from swarmtui.commands.deploy.common_data import CommonData


async def prevent_second_writers(context: Context, file: ClusterFile, stack: str = "") -> None:
    """Raise CommandFailed if a service would start on a database that an orphan or a removed service's task writes to.

    An orphan that does not run is left out instead, so that a later `start` of all services does not bring it back.
    Other shared data gets a warning.
    """
    tables = await fetch(context, "service", "task", "node", consistent=True)
    own = find_orphans(tables.services, file.services, file.others, stack)
    # A file outside the project cannot remove the project's services, but shares their volumes.
    of_project = find_orphans(tables.services, {}, (*file.services, *file.others), stack)
    orphans = {one.id: one for one in (*own, *of_project)}
    running = {one.name: one for one in tables.services if _may_write(one, tables)}
    idle = {}
    for orphan in (one for one in orphans.values() if one.run_state is not RunState.LEFT_OUT):
        for data, name in (await _find_second_writers(context, file, running, orphan.spec.task_template)).items():
            if orphan.name not in running:
                if data.is_database:
                    idle[orphan.name] = orphan
            elif data.is_database:
                raise CommandFailed(_refusal_text(orphan.name, name, data))
            else:
                context.out.show(Note(f"{name} and {orphan.name} both write to {data}"))
    staying = {one.id for one in tables.services} - set(orphans)
    for task in tables.tasks:
        is_old = task.service_id not in staying and task.service_name not in file.services
        if is_old and _may_run(task) and stack_of(task.spec.container_spec.labels) == stack:
            await _wait_for_old_task(context, file, running, task)
    for orphan in idle.values():
        await change_service(context.cluster, orphan, mark_left_out)


async def _wait_for_old_task(context: Context, file: ClusterFile, running: dict[str, Service], task: Task) -> None:
    """If a service needs the task's data, wait until it has ended. Raises CommandFailed if its node does not end it."""
    writers = await _find_second_writers(context, file, running, task.spec)
    data = next((data for data in writers if data.is_database), None)
    if data is None:
        return
    await stops_in_time(context, task.service_id, task.spec)
    if not (node := await _node_that_may_run(context, task)):
        return
    with trio.move_on_after(STOP_MARGIN_S):  # `up` may have just started the node, which then ends its old tasks
        async for _ in Poller():
            if not await _node_that_may_run(context, task):
                return
    raise CommandFailed(
        f"the old {task.name_on(node)} on {node} may still write to {data}, on which {writers[data]} would start; "
        f"end that node with all its tasks, and then repeat this command: swarmtui kill {node}"
    )


async def _node_that_may_run(context: Context, task: Task) -> str:
    """Return the name of the task's node, or "" if the task has ended, which a node that is cut off cannot report."""
    from swarmtui.agent.task.directory import TaskDirectory

    tasks = (await fetch(context, "task", service_id=task.service_id)).tasks
    is_left = any(one.id == task.id and _may_run(one) for one in tasks)
    if not is_left or not (node := (await nodes_with_process(context)).get(task.node_id)):
        return ""
    saved = TaskDirectory(Layout(context.cluster.directory).node(node).tasks, task.id).load_status()
    return "" if saved is not None and saved.state.is_terminal else node


def _may_run(task: Task) -> bool:
    return bool(task.node_id) and not task.status.state.is_terminal


def _may_write(service: Service, tables: Tables) -> bool:
    """Whether the service has a task, or will get one without a command."""
    down = down_nodes(tables.nodes)
    live = (task for task in tables.tasks if task.service_id == service.id and not task.status.state.is_terminal)
    has_task = any(task.desired_state <= TaskState.RUNNING or task.node_id not in down for task in live)
    return has_task or (bool(service.schedule) and not service.stopped)


async def _find_second_writers(
    context: Context, file: ClusterFile, running: dict[str, Service], first: TaskSpec
) -> dict[CommonData, str]:
    """Return the data of `first` to which a service of the file would begin to write, with that service's name."""
    from swarmtui.commands.deploy.common_data import find_common_data  # only a cluster with orphans needs it

    writers: dict[CommonData, str] = {}
    for name, spec in file.services.items():
        present = running[name].spec.task_template if name in running else None
        for data in await find_common_data(context, shared_volumes_of(file), first, spec.task_template, present):
            writers.setdefault(data, name)
    return writers


def _refusal_text(orphan: str, new: str, data: CommonData) -> str:
    return (
        f"{orphan} is not in the file, but still writes to {data}, on which {new} would start; that may be a "
        f"database, so first stop {orphan} with: swarmtui stop {orphan}; {how_to_allow(data.source)}"
    )
