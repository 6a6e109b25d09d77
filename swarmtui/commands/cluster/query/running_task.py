"""Finds the running task that `exec` or `attach` targets."""

from collections.abc import Sequence

from swarmtui.commands.cluster.query.targets import (
    NodeTarget,
    ServiceTarget,
    TargetKind,
    TaskTarget,
    has_process,
    live_task,
    live_tasks,
    node_names,
    resolve,
)
from swarmtui.commands.cluster.query.views import fetch_view
from swarmtui.commands.framework.command import Arguments, Completes, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.compose import REPLICA
from swarmtui.health.status import LIVE_MANAGER_STATES
from swarmtui.objects.causes import is_held_by_steps
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.wire.task_calls import EnterTask, TaskSurroundings

TARGET = positional("target", "A task, or a service to use its first running task", completes=Completes.TASK)
_RESPONDING = (*LIVE_MANAGER_STATES, "learner", "worker")  # the states of a node that answers requests


def replica_name(word: str, arguments: Arguments) -> str:
    """Apply --index to a service name: `--index 2 web` becomes `web.2`."""
    index = arguments.get(REPLICA)
    return word if index is None else f"{word}.{index}"


async def running_tasks(context: Context, words: Sequence[str]) -> list[Task]:
    """Return the running tasks of these services or slots, or all running tasks if there are no arguments."""
    view = await fetch_view(context, "node", "service", "task")
    tasks: list[Task] = []
    if not words:
        for service in view.services:
            tasks += enterable_tasks(view, ServiceTarget(service))
    for word in words:
        target = resolve(word, view, (TargetKind.TASK, TargetKind.SERVICE))
        assert not isinstance(target, NodeTarget)
        tasks += enterable_tasks(view, target)
    running = (task for task in tasks if has_process(task) and not is_held_by_steps(task.status))
    return sorted(running, key=lambda task: (task.service_name, task.slot))


def enterable_tasks(view: TargetView, target: ServiceTarget | TaskTarget) -> list[Task]:
    """Return the target's live tasks. Stopping tasks are included only if there are no others."""
    if isinstance(target, TaskTarget):
        return [live_task(view, target)]
    live = live_tasks(view, target)
    return [task for task in live if task.desired_state <= TaskState.RUNNING] or live


async def locate_task(context: Context, word: str, attach: bool) -> tuple[Task, str, TaskSurroundings]:
    """Return the running task that `word` names, its node's name, and its environment.

    With `attach`, the node also provides a socket for the task's input and output.
    """
    view = await fetch_view(context, "node", "service", "task")
    target = resolve(word, view, (TargetKind.TASK, TargetKind.SERVICE))
    assert not isinstance(target, NodeTarget)
    # Without a quorum, the store still has the tasks of a dead node as running. So prefer a task whose node responds.
    responding = {node.id for node in view.status.nodes if node.state in _RESPONDING}
    tasks = enterable_tasks(view, target)
    task = min(tasks, key=lambda task: (task.node_id not in responding, is_held_by_steps(task.status)), default=None)
    if task is None:
        raise CommandFailed(f"{word} has no running task; run a command in its environment with: swarmtui run {word}")
    node = node_names(view).get(task.node_id, "")
    if not has_process(task):
        raise CommandFailed(f"{task.name_on(node)} is not running")
    if is_held_by_steps(task.status):
        raise CommandFailed(f"{task.name_on(node)} has not started yet: it {task.status.message}")
    surroundings: TaskSurroundings = await context.cluster.ask(node, EnterTask(task.id, attach))
    if surroundings.refused:
        raise CommandFailed(surroundings.refused)
    return task, node, surroundings
