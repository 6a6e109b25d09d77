"""Finds the data that a renamed service would share with its old self, which is now an orphan or has been removed."""

import trio

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.resources.data_rules import shared_volumes_of
from swarmtui.commands.cluster.waiting.polling import POLL_S
from swarmtui.commands.cluster.waiting.stop_start import STOP_MARGIN_S, nodes_with_process
from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.apply.inputs import OldTask, OrphanData, SecondWriter
from swarmtui.commands.local.apply.possible_writers import may_write, old_tasks_to_check, orphans_to_check
from swarmtui.datadir.layout import Layout
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.records import Task
from swarmtui.objects.specs import TaskSpec
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.local.apply.common_data import find_common_data


async def find_orphan_writers(
    context: Context, file: ClusterFile, stack: str, tables: TableSnapshot
) -> tuple[list[OrphanData], list[OldTask]]:
    """Return the data that orphans share with the file's services, and the old tasks that may write to a database."""
    orphan_data = []
    for orphan in orphans_to_check(file, stack, tables):
        writers = await _find_second_writers(context, file, tables, orphan.spec.task_template)
        orphan_data += [OrphanData(orphan, may_write(orphan, tables), writer) for writer in writers]

    old_tasks = []
    for task in old_tasks_to_check(file, stack, tables):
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
    while node := (await nodes_with_process(context.cluster)).get(task.node_id):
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


async def _find_second_writers(
    context: Context, file: ClusterFile, tables: TableSnapshot, old: TaskSpec
) -> list[SecondWriter]:
    """Return one service for each volume or directory of `old` to which the file's services would begin to write."""
    running = {service.name: service.spec.task_template for service in tables.services if may_write(service, tables)}
    writers: dict[tuple[str, bool], SecondWriter] = {}
    for name, spec in file.services.items():
        for writer in await find_common_data(context, shared_volumes_of(file), old, spec, running.get(name)):
            writers.setdefault((writer.data, writer.is_database), writer)
    return list(writers.values())
