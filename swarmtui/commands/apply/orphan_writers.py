"""Finds the data that a renamed service would share with its old self, which is now an orphan or has been removed."""

import trio

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.commands.apply.file_specs import find_orphans
from swarmtui.commands.apply.inputs import OldTask, OrphanData, SecondWriter
from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.views import TableSnapshot, fetch
from swarmtui.commands.resources.data_rules import shared_volumes_of
from swarmtui.commands.waiting.polling import POLL_S
from swarmtui.commands.waiting.stop_start import STOP_MARGIN_S, nodes_with_process
from swarmtui.datadir.layout import Layout
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.file_labels import is_from
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.apply.common_data import find_common_data


async def find_orphan_writers(
    context: Context, file: ClusterFile, stack: str, tables: TableSnapshot
) -> tuple[list[OrphanData], list[OldTask]]:
    """Return the data that orphans share with the file's services, and the old tasks that may write to a database."""
    # To a file outside the project, the project's services are not orphans, since it cannot remove them. But they use
    # the same volumes, so they are checked too.
    project_orphans = [
        service
        for service in tables.services
        if is_from(service, stack, "") and service.name not in (*file.services, *file.inactive_services)
    ]
    orphans = {service.id: service for service in (*find_orphans(tables.services, file, stack), *project_orphans)}
    orphan_data = []
    for orphan in orphans.values():
        if not orphan.left_out:
            writers = await _find_second_writers(context, file, tables, orphan.spec.task_template)
            orphan_data += [OrphanData(orphan, _may_write(orphan, tables), writer) for writer in writers]

    staying_ids = {service.id for service in tables.services} - set(orphans)
    old_tasks = []
    for task in tables.tasks:
        is_old = task.service_id not in staying_ids and task.service_name not in file.services
        may_run = bool(task.node_id) and not task.status.state.is_terminal
        if is_old and may_run and stack_of(task.spec.container_spec.labels) == stack:
            writers = await _find_second_writers(context, file, tables, task.spec)
            database_writers = [writer for writer in writers if writer.is_database]
            if not database_writers:
                continue
            is_down = task.node_id in down_nodes(tables.nodes)
            wait_s = STOP_MARGIN_S if is_down else 0
            if node := await _node_that_runs(context, task, wait_s):
                old_tasks.append(OldTask(task, node, is_down, database_writers[0]))
    return orphan_data, old_tasks


async def _node_that_runs(context: Context, task: Task, wait_s: float) -> str:
    """Return the name of the task's node, or "" if the task has ended or ends within `wait_s`.

    A node that is cut off cannot report that a task has ended, so the task's status file is read too.
    `up` may have just started a node that was down, which needs a moment to end its old tasks.
    """
    deadline = trio.current_time() + wait_s
    while node := (await nodes_with_process(context)).get(task.node_id):
        saved = TaskDirectory(Layout(context.cluster.directory).node(node).tasks, task.id).load_status()
        if saved is not None and saved.state.is_terminal:
            break
        if trio.current_time() >= deadline:
            return node
        await trio.sleep(POLL_S)
        stored = (await fetch(context, "task", service_id=task.service_id)).tasks
        if all(other.id != task.id or other.status.state.is_terminal for other in stored):
            break
    return ""


def _may_write(service: Service, tables: TableSnapshot) -> bool:
    """Whether the service has a task, or will get one without a command."""
    down_node_ids = down_nodes(tables.nodes)
    live_tasks = (task for task in tables.tasks if task.service_id == service.id and not task.status.state.is_terminal)
    has_task = any(task.desired_state <= TaskState.RUNNING or task.node_id not in down_node_ids for task in live_tasks)
    return has_task or (bool(service.schedule) and not service.stopped)


async def _find_second_writers(
    context: Context, file: ClusterFile, tables: TableSnapshot, old: TaskSpec
) -> list[SecondWriter]:
    """Return one service for each volume or directory of `old` to which the file's services would begin to write."""
    running = {service.name: service.spec.task_template for service in tables.services if _may_write(service, tables)}
    writers: dict[tuple[str, bool], SecondWriter] = {}
    for name, spec in file.services.items():
        for writer in await find_common_data(context, shared_volumes_of(file), old, spec, running.get(name)):
            writers.setdefault((writer.data, writer.is_database), writer)
    return list(writers.values())
