"""Finds the nodes, services and tasks that a command's words mean. `client.targets` has the rules."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager

from swarmtui.client import targets
from swarmtui.client.errors import Refused
from swarmtui.client.targets import EVERY_KIND as EVERY_KIND
from swarmtui.client.targets import Kind as Kind
from swarmtui.client.targets import NodeTarget as NodeTarget
from swarmtui.client.targets import ServiceTarget as ServiceTarget
from swarmtui.client.targets import Target as Target
from swarmtui.client.targets import TaskTarget as TaskTarget
from swarmtui.client.targets import node_names as node_names
from swarmtui.commands.framework.effects import View
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.parsing.suggestions import LOOSELY_SIMILAR, did_you_mean


class UnknownTarget(CommandFailed):
    """No object has this name or id."""


class AmbiguousTarget(CommandFailed):
    """More than one object could be meant."""


@contextmanager
def as_command_errors() -> Iterator[None]:
    """Turns the refusals of `client.targets` into the errors that commands handle."""
    try:
        yield
    except targets.NoSuchTarget as error:
        raise UnknownTarget(str(error)) from None
    except targets.SeveralTargets as error:
        raise AmbiguousTarget(str(error)) from None
    except Refused as error:
        raise CommandFailed(str(error)) from None


def resolve(word: str, view: View, kinds: Collection[Kind] = EVERY_KIND) -> Target:
    """What `word` means among objects of these kinds. Raises UnknownTarget, AmbiguousTarget."""
    with as_command_errors():
        return targets.resolve(word, view, kinds)


def resolve_node(word: str, view: View) -> NodeTarget:
    target = resolve(word, view, (Kind.NODE,))
    if not isinstance(target, NodeTarget):
        raise UnknownTarget(f"no such node: {word}")
    return target


def find_service(word: str, services: Sequence[Service]) -> Service:
    """A service by name, id or the beginning of an id."""
    exact = [service for service in services if word in (service.name, service.id)]
    matches = exact or [service for service in services if word and service.id.startswith(word)]
    if not matches:
        raise UnknownTarget(
            f"no such service: {word or repr(word)}{_hint(word, [service.name for service in services])}"
        )
    if len(matches) > 1:
        raise AmbiguousTarget(f"service {word} is ambiguous ({len(matches)} matches found); use a longer ID prefix")
    return matches[0]


def find_node(word: str, nodes: Sequence[Node]) -> Node:
    """A node by id, name or the beginning of an id."""
    exact = [node for node in nodes if word in (node.id, node.name)]
    matches = exact or [node for node in nodes if word and node.id.startswith(word)]
    if not matches:
        raise UnknownTarget(f"no such node: {word or repr(word)}{_hint(word, [node.name for node in nodes])}")
    if len(matches) > 1:
        raise AmbiguousTarget(f"node {word} is ambiguous ({len(matches)} matches found); use a longer ID prefix")
    return matches[0]


def current_tasks(view: View, service: Service) -> list[Task]:
    """The tasks of a service that are to run now, in the order of their slots."""
    tasks = [
        task
        for task in view.tasks
        if task.service_id == service.id
        and task.desired_state <= TaskState.RUNNING
        and not task.status.state.is_terminal
    ]
    return sorted(tasks, key=lambda task: (task.slot, task.node_id, task.spec_version))


def tasks_of(view: View, target: Target) -> list[Task]:
    """All tasks of a service, a node or a slot, including those that have ended; or the one task that an id names."""
    if isinstance(target, ServiceTarget):
        return [task for task in view.tasks if task.service_id == target.id]
    if isinstance(target, NodeTarget):
        return [task for task in view.tasks if task.node_id == target.id]
    if not target.is_slot:
        return [target.task]
    return [task for task in view.tasks if task.service_id == target.task.service_id and task.name == target.task.name]


def has_process(task: Task) -> bool:
    """It runs, be it healthy yet or not."""
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING


def live_tasks(view: View, target: ServiceTarget | TaskTarget) -> list[Task]:
    """The target's tasks that have a process: first the current ones, then those that are still stopping."""
    down = down_nodes(view.nodes)
    live = [
        task
        for task in tasks_of(view, target)
        if has_process(task) and (task.desired_state <= TaskState.RUNNING or task.node_id not in down)
    ]
    return sorted(live, key=lambda task: (task.desired_state, task.slot, task.node_id, task.spec_version))


def live_task(view: View, target: TaskTarget) -> Task:
    """The task itself, unless it has no process while an earlier task of the slot that was named is still stopping."""
    return target.task if has_process(target.task) else next(iter(live_tasks(view, target)), target.task)


def _hint(word: str, names: Iterable[str]) -> str:
    known = sorted(set(names))
    close = did_you_mean(word, known, cutoff=LOOSELY_SIMILAR)
    if close:
        return f"; {close}"
    return f"; available: {', '.join(known[:8])}" if known and len(known) <= 8 else ""
