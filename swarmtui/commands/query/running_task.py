"""Finds the running task that `exec` or `attach` targets."""

from __future__ import annotations

from collections.abc import Sequence

from swarmtui.commands.framework.command import (
    Arguments,
    Completes,
    Context,
    positional,
)
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.query.targets import Kind, NodeTarget, ServiceTarget, current_tasks, node_names, resolve
from swarmtui.commands.query.views import fetch_view
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.wire.task_calls import EnterTask, TaskSurroundings

TARGET = positional("target", "A task, or a service to use its first running task", completes=Completes.TASK)


def replica_name(word: str, arguments: Arguments) -> str:
    """`web.2` for `--index 2 web`."""
    return word if arguments.get("index") is None else f"{word}.{arguments.get('index')}"


async def running_tasks(context: Context, words: Sequence[str]) -> list[Task]:
    """The running tasks that these services or tasks name; without words, all of them."""
    view = await fetch_view(context, "node", "service", "task")
    tasks = [] if words else [task for service in view.services for task in current_tasks(view, service)]
    for word in words:
        target = resolve(word, view, (Kind.TASK, Kind.SERVICE))
        assert not isinstance(target, NodeTarget)
        tasks += current_tasks(view, target.service) if isinstance(target, ServiceTarget) else [target.task]
    return sorted(filter(_runs, tasks), key=lambda task: (task.service_name, task.slot))


async def enter_task(context: Context, word: str, attach: bool) -> tuple[Task, str, TaskSurroundings]:
    """Returns the running task that `word` names, its node, and its environment."""
    view = await fetch_view(context, "node", "service", "task")
    target = resolve(word, view, (Kind.TASK, Kind.SERVICE))
    assert not isinstance(target, NodeTarget)
    if isinstance(target, ServiceTarget):
        running = [task for task in current_tasks(view, target.service) if _runs(task)]
        if not running:
            raise CommandFailed(
                f"{word} has no running task; run a command in its environment with: swarmtui run {word}"
            )
        task = running[0]
    else:
        task = target.task
    node = node_names(view).get(task.node_id, "")
    if not _runs(task):
        raise CommandFailed(f"{task.name_on(node)} is not running")
    found: TaskSurroundings = await context.cluster.ask(node, EnterTask(task.id, attach))
    if found.refused:
        raise CommandFailed(found.refused)
    return task, node, found


def _runs(task: Task) -> bool:
    return task.status.state in (TaskState.STARTING, TaskState.RUNNING)
