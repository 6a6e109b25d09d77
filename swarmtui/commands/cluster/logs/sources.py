"""Resolves the arguments of `logs` to tasks and their line prefixes."""

from collections.abc import Collection, Iterable, Mapping, Sequence

import attrs

from swarmtui.commands.cluster.logs.latest import earlier_task_ids
from swarmtui.commands.cluster.query.listings import task_display_name
from swarmtui.commands.cluster.query.targets import (
    EVERY_KIND,
    TargetKind,
    TaskTarget,
    UnknownTarget,
    node_names,
    resolve,
    tasks_of,
)
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.effects import TargetView
from swarmtui.objects.faults.traffic import NODE_ROLES
from swarmtui.objects.records import Task
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState

STACK_PREFIX = "stack/"


@attrs.frozen
class LogSource:
    """A task whose output is requested, with its node and line prefix. Output before the time `since` is skipped."""

    task: Task
    name: str  # such as `web.2`
    node_name: str
    prefix: str  # such as `web.2@n3`; the options may add the task's ID, or replace the node's name
    since: float = 0.0


def resolve_sources(
    words: Sequence[str],
    view: TargetView,
    arguments: Arguments,
    kinds: Collection[TargetKind] = EVERY_KIND,
    since: float = 0.0,
) -> list[LogSource]:
    """Return the started tasks that these arguments select, or all of them without arguments, oldest first.

    `since` is the time at which the cluster last started. Earlier output is normally skipped, but not for a task or
    slot that the user has named.
    """
    names = {node.id: node.name for node in view.status.nodes}
    if not words:
        return sources_for_tasks(view.tasks, names, arguments, since)
    selected_tasks: list[Task] = []
    named_tasks: list[Task] = []
    for word in with_stacks_expanded(words, view, kinds):
        target = resolve(word, view, kinds)
        selected_tasks += tasks_of(view, target)
        if isinstance(target, TaskTarget):
            named_tasks.append(target.task)
    sources = {source.task.id: source for source in sources_for_tasks(selected_tasks, names, arguments, since)}
    sources |= {source.task.id: source for source in sources_for_tasks(named_tasks, names, arguments)}
    return sorted(sources.values(), key=_age_key)


def left_out_task_ids(words: Sequence[str], view: TargetView, arguments: Arguments) -> set[str]:
    """Return the tasks whose output is not shown because of `--latest`."""
    if not arguments.if_declared("latest"):
        return set()
    return earlier_task_ids(view, (resolve(word, view) for word in with_stacks_expanded(words, view)))


def with_stacks_expanded(
    words: Sequence[str], view: TargetView, kinds: Collection[TargetKind] = EVERY_KIND
) -> list[str]:
    """Replace each stack's name with the names of its services.

    If a node or service has the same name as a stack, the word means that node or service. `stack/NAME` always means
    the stack.
    """
    if TargetKind.NODE not in kinds:  # `service logs` takes one service or task, as in Docker
        return list(words)
    taken_names = {*NODE_ROLES, *node_names(view).values(), *(service.name for service in view.services)}
    expanded = []
    for word in words:
        stack = "" if word in taken_names else word.removeprefix(STACK_PREFIX)
        services = [service for service in view.services if stack and stack_of(service.spec.labels) == stack]
        if not services and word.startswith(STACK_PREFIX):
            raise UnknownTarget(f"no such stack: {stack}; see: swarmtui stack ls")
        expanded += [f"{TargetKind.SERVICE}/{service.name}" for service in services] or [word]
    return expanded


def _age_key(source: LogSource) -> tuple[int, str]:
    return source.task.spec_version, source.task.id


def sources_for_tasks(
    tasks: Iterable[Task], names: Mapping[str, str], arguments: Arguments, since: float = 0.0
) -> list[LogSource]:
    """Return the tasks that have run at any time after `since`, oldest first. `names` maps node IDs to names."""
    started = (task for task in tasks if task.node_id and task.status.state >= TaskState.STARTING)
    recent_tasks = {
        task.id: task for task in started if not (task.status.state.is_terminal and task.status.timestamp < since)
    }
    return sorted((make_source(task, names, arguments, since) for task in recent_tasks.values()), key=_age_key)


def make_source(task: Task, names: Mapping[str, str], arguments: Arguments, since: float = 0.0) -> LogSource:
    """Build a task's source, with the prefix that the options ask for. `names` maps node IDs to names."""
    shown_names = {} if arguments.get_flag("no_resolve") else names
    with_id = arguments.get_flag("no_trunc") and not arguments.get_flag("no_task_ids")
    name = task_display_name(task, shown_names)
    if with_id:
        name += f".{task.id}"
    prefix = f"{name}@{shown_names.get(task.node_id, task.node_id)}"
    return LogSource(task, task_display_name(task, names), names.get(task.node_id, task.node_id), prefix, since)
