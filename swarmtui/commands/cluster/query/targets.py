"""Resolves a command's arguments to nodes, services and tasks. `client.targets` has the rules."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager

from swarmtui.client import targets
from swarmtui.client.errors import Refused
from swarmtui.client.targets import EVERY_KIND as EVERY_KIND
from swarmtui.client.targets import NodeTarget as NodeTarget
from swarmtui.client.targets import ServiceTarget as ServiceTarget
from swarmtui.client.targets import Target as Target
from swarmtui.client.targets import TargetKind as TargetKind
from swarmtui.client.targets import TaskTarget as TaskTarget
from swarmtui.client.targets import current_tasks as current_tasks
from swarmtui.client.targets import has_process as has_process
from swarmtui.client.targets import live_task as live_task
from swarmtui.client.targets import live_tasks as live_tasks
from swarmtui.client.targets import node_names as node_names
from swarmtui.client.targets import tasks_of as tasks_of
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.records import Node, Service
from swarmtui.parsing.suggestions import LOOSELY_SIMILAR, did_you_mean

NAMES_LISTED_MAX = 8


class UnknownTarget(CommandFailed):
    """No object has this name or ID. `service_name` is the argument, if a service of that name would have fitted."""

    def __init__(self, problem: str, service_name: str = "") -> None:
        super().__init__(problem)
        self.service_name = service_name


class AmbiguousTarget(CommandFailed):
    """The argument matches more than one object."""


@contextmanager
def as_command_errors(service_name: str = "") -> Iterator[None]:
    """Convert the client's errors about targets into the errors of commands. `service_name` is for UnknownTarget."""
    try:
        yield
    except targets.NoSuchTarget as error:
        raise UnknownTarget(str(error), service_name) from None
    except targets.SeveralTargets as error:
        raise AmbiguousTarget(str(error)) from None
    except Refused as error:
        raise CommandFailed(str(error)) from None


def resolve(word: str, view: TargetView, kinds: Collection[TargetKind] = EVERY_KIND) -> Target:
    """Resolve an argument to an object of one of these kinds. Raises UnknownTarget or AmbiguousTarget."""
    with as_command_errors(word if TargetKind.SERVICE in kinds else ""):
        return targets.resolve(word, view, kinds)


def resolve_node(word: str, view: TargetView) -> NodeTarget:
    target = resolve(word, view, (TargetKind.NODE,))
    if not isinstance(target, NodeTarget):
        raise UnknownTarget(f"no such node: {word}")
    return target


def find_service(word: str, services: Sequence[Service]) -> Service:
    """Find a service by name, ID or ID prefix. Raises UnknownTarget or AmbiguousTarget."""
    exact = [service for service in services if word in (service.name, service.id)]
    matches = exact or [service for service in services if targets.is_id_prefix(word, service.id)]
    if not matches:
        hint = _suggest_names(word, [service.name for service in services])
        raise UnknownTarget(f"no such service: {word or repr(word)}{hint}", service_name=word)
    if len(matches) > 1:
        raise AmbiguousTarget(f"service {word} is ambiguous ({len(matches)} matches found); use a longer ID prefix")
    return matches[0]


def find_node(word: str, nodes: Sequence[Node]) -> Node:
    """Find a node by name, ID, host name or ID prefix. Raises UnknownTarget or AmbiguousTarget."""
    exact = [node for node in nodes if word in (node.id, node.name)]
    if not exact:
        with as_command_errors():
            exact = targets.nodes_with_host_name(word, nodes)
    matches = exact or [node for node in nodes if targets.is_id_prefix(word, node.id)]
    if not matches:
        raise UnknownTarget(f"no such node: {word or repr(word)}{_suggest_names(word, [node.name for node in nodes])}")
    if len(matches) > 1:
        raise AmbiguousTarget(f"node {word} is ambiguous ({len(matches)} matches found); use a longer ID prefix")
    return matches[0]


def _suggest_names(word: str, names: Iterable[str]) -> str:
    """Return a hint to append to an error: a similar name, or the available names if they are few, or ""."""
    unique_names = sorted(set(names))
    suggestion = did_you_mean(word, unique_names, cutoff=LOOSELY_SIMILAR)
    if suggestion:
        return f"; {suggestion}"
    return f"; available: {', '.join(unique_names)}" if 0 < len(unique_names) <= NAMES_LISTED_MAX else ""
