"""Resolves targets such as `n1`, `leader`, `web`, `web.2` or an ID prefix to nodes, services and tasks.

The first of these that matches wins: an exact name or ID; the role `leader`, `follower` or `worker`; a unique ID
prefix. So `worker` means a service of that name if there is one. A name that a node and a service share is refused as
ambiguous. A prefix selects the kind: `node/n1`, `service/n1`, or `node/worker` for the role.
"""

import enum
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Protocol

import attrs
from msgspec import Struct

from swarmtui.client.errors import Refused
from swarmtui.health.status import LIVE_MANAGER_STATES
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.faults.traffic import NODE_ROLES, OUTSIDE, OUTSIDE_END, End, EndKind, TaskPlace, TrafficRule
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.parsing.suggestions import LOOSELY_SIMILAR, did_you_mean

DISTINCT_PREFIX_MIN = 4  # shortest ID prefix that selects an object; `db` could match an ID by chance
KIND_SEPARATOR = "/"  # cannot occur in a name


class TargetKind(enum.StrEnum):
    NODE = "node"
    TASK = "task"
    SERVICE = "service"


class NodeTarget(Struct, frozen=True):
    id: str
    name: str
    kind = TargetKind.NODE


@attrs.frozen
class TaskTarget:
    task: Task
    node_name: str  # "" while the task is unassigned
    is_slot: bool = attrs.field(default=False, eq=False)  # named as `web.2` rather than by ID
    kind = TargetKind.TASK

    @property
    def id(self) -> str:
        return self.task.id

    @property
    def name(self) -> str:
        return self.task.name_on(self.node_name)


class ServiceTarget(Struct, frozen=True):
    service: Service
    kind = TargetKind.SERVICE

    @property
    def id(self) -> str:
        return self.service.id

    @property
    def name(self) -> str:
        return self.service.name


Target = NodeTarget | TaskTarget | ServiceTarget
EVERY_KIND: tuple[TargetKind, ...] = tuple(TargetKind)
LISTED_NAMES_MAX = 20  # the most names that an error message lists


class NoSuchTarget(Refused):
    """No node, service or task has this name."""

    def __init__(self, reason: str) -> None:
        super().__init__("no-such-target", reason)


class SeveralTargets(Refused):
    """More than one node, service or task has this name or ID prefix."""

    def __init__(self, reason: str) -> None:
        super().__init__("ambiguous-target", reason)


class _NodeStatus(Protocol):
    @property
    def id(self) -> str: ...
    @property
    def name(self) -> str: ...
    @property
    def role(self) -> str: ...
    @property
    def state(self) -> str: ...


class _Status(Protocol):
    """The part of `ClusterStatus` that holds the roles. Importing that class here would be circular."""

    @property
    def nodes(self) -> Sequence[_NodeStatus]: ...
    @property
    def leader(self) -> str | None: ...


@attrs.frozen
class Names:
    """The objects that a target can refer to."""

    status: _Status
    nodes: tuple[Node, ...] = ()
    services: tuple[Service, ...] = ()
    tasks: tuple[Task, ...] = ()


def node_names(view: Names) -> dict[str, str]:
    """Return the name of each node by its ID."""
    names = {node.id: node.name for node in view.nodes}
    return names | {node.id: node.name for node in view.status.nodes}


def resolve(argument: str, view: Names, kinds: Collection[TargetKind] = EVERY_KIND) -> Target:
    """Return the object of these kinds that `argument` refers to. Raises NoSuchTarget, SeveralTargets."""
    kind, slash, name = argument.partition(KIND_SEPARATOR)
    if slash and kind in kinds:
        return resolve(name, view, (TargetKind(kind),))
    candidates = [target for target in _all_targets(view) if target.kind in kinds]
    matches = _keep_current_task([target for target in candidates if argument in (target.name, target.id)])
    if not matches and argument in NODE_ROLES and TargetKind.NODE in kinds:
        if (role := _node_with_role(argument, view)) is None:
            raise NoSuchTarget(_no_such_role_message(argument, view))
        return role
    if not matches and TargetKind.NODE in kinds:
        matches = [NodeTarget(node.id, node.name) for node in nodes_with_host_name(argument, view.nodes)]
    if not matches:
        matches = [target for target in candidates if is_id_prefix(argument, target.id)]
    if not matches:
        raise NoSuchTarget(_no_such_target_message(argument, candidates, kinds))
    if len(matches) > 1:
        listed = ", ".join(f"{target.kind} {target.name} ({target.id[:12]})" for target in matches[:4])
        if len({target.kind for target in matches}) == len(matches):  # the kind tells them apart
            remedy = " or ".join(f"{target.kind}{KIND_SEPARATOR}{target.name}" for target in matches)
        else:
            remedy = "a longer ID prefix"
        raise SeveralTargets(f"{argument} is ambiguous ({len(matches)} matches found): {listed}; use {remedy}")
    (target,) = matches
    return attrs.evolve(target, is_slot=argument == target.name) if isinstance(target, TaskTarget) else target


def is_id_prefix(argument: str, id: str) -> bool:
    return len(argument) >= DISTINCT_PREFIX_MIN and id.startswith(argument)


def nodes_with_host_name(argument: str, nodes: Sequence[Node]) -> list[Node]:
    """Return the node with this host name, if any.

    Raises SeveralTargets if several have it, as happens when a machine rejoins a Docker swarm.
    """
    matches = [node for node in nodes if argument and node.description.hostname == argument]
    if len(matches) > 1:
        names = " or ".join(sorted(f"{node.name} ({node.status.state})" for node in matches))
        raise SeveralTargets(f"{argument} is ambiguous: {len(matches)} nodes have this host name; use {names}")
    return matches


def resolve_end(argument: str, view: Names) -> End:
    """Resolve one end of a network fault (`objects.faults.traffic`).

    If the argument could mean both a node and a service, `resolve` would refuse it as ambiguous. Here the node wins, so
    that faults written for nodes keep their meaning.
    """
    if argument == OUTSIDE:
        return OUTSIDE_END
    if f"@{argument}" == OUTSIDE and all(target.name != argument for target in _all_targets(view)):
        raise NoSuchTarget(f"no such service: {argument}; write {OUTSIDE} for the callers outside the cluster")
    if refers_to_node(argument, view):
        return End(EndKind.NODE, resolve(argument, view, (TargetKind.NODE,)).name)
    match target := resolve(argument, view):
        case NodeTarget():
            return End(EndKind.NODE, target.name)
        case ServiceTarget():
            return End(EndKind.SERVICE, target.name)
        case TaskTarget(task):
            return End(EndKind.SERVICE, task.service_name, TaskPlace.of(task, target.node_name).slot)


def ends_by_argument(rules: Iterable[TrafficRule | None]) -> dict[str, End]:
    """Return the services and slots that these faults name, keyed by each way of writing them."""
    sides = [*rule.sides for rule in rules if rule]
    ends = [end for side in sides for end in side if end.kind is EndKind.SERVICE]
    ends += [End(EndKind.SERVICE, end.name) for end in ends]
    return {argument: end for end in ends for argument in (str(end), argument_for(end))}


def resolve_heal_target(argument: str, view: Names, faulty_ends: Mapping[str, End]) -> End:
    """Resolve an argument of `heal`.

    `faulty_ends` are the services and slots that the current faults name (`ends_by_argument`). They are not looked up
    in `view`, so a fault can be healed even if its service is not among the records.
    """
    if argument in faulty_ends and not refers_to_node(argument, view):
        return faulty_ends[argument]
    return resolve_end(argument, view)


def refers_to_node(argument: str, view: Names) -> bool:
    """Whether this argument of a network fault refers to a node, even if a service has the same name."""
    nodes = node_names(view)
    if argument in (*NODE_ROLES, *nodes.values()) or argument.startswith(f"{TargetKind.NODE}{KIND_SEPARATOR}"):
        return True
    return any(is_id_prefix(argument, id) for id in nodes)


def resolve_sides(sides: Sequence[Sequence[str]], view: Names) -> tuple[tuple[End, ...], ...]:
    """Resolve the sides of a fault. Raises NoSuchTarget, SeveralTargets, or Refused if they mix nodes and services."""
    ends = {argument: resolve_end(argument, view) for side in sides for argument in side}
    nodes = [argument for argument, end in ends.items() if end.kind is EndKind.NODE]
    if nodes and OUTSIDE in ends:
        raise Refused("mixed-targets", f"{nodes[0]} means a node; name the services or tasks that {OUTSIDE} calls")
    if nodes and len(nodes) < len(ends):
        services = {service.name for service in view.services}
        argument = next((argument for argument in nodes if argument in services), nodes[0])
        message = f"{argument} means a node, and one fault names either nodes, or services and tasks"
        if argument in services:
            message += f"; write {TargetKind.SERVICE}{KIND_SEPARATOR}{argument} for the service"
        raise Refused("mixed-targets", message)
    return tuple(tuple(ends[argument] for argument in side) for side in sides)


def describe_shadowed_services(arguments: Iterable[str], view: Names) -> tuple[str, ...]:
    """Return a warning for each argument of a fault that means a node although a service has that name."""
    services = {service.name for service in view.services}
    shadowed = (argument for argument in arguments if argument in services and refers_to_node(argument, view))
    return tuple(f"{name} means a node; write service/{name} for the service, or node/{name}" for name in shadowed)


def argument_for(end: End) -> str:
    """Return an argument that `resolve_end` resolves unambiguously to this end."""
    if end.kind is EndKind.NODE or end == OUTSIDE_END:
        return end.name
    kind = TargetKind.TASK if end.slot else TargetKind.SERVICE
    return f"{kind}{KIND_SEPARATOR}{end}"


def current_tasks(view: Names, service: Service) -> list[Task]:
    """Return the tasks of a service that should be running, sorted by slot."""
    service_tasks = (task for task in view.tasks if task.service_id == service.id)
    tasks = [
        task for task in service_tasks if task.desired_state <= TaskState.RUNNING and not task.status.state.is_terminal
    ]
    return sorted(tasks, key=lambda task: (task.slot, task.node_id, task.spec_version))


def tasks_of(view: Names, target: Target) -> list[Task]:
    """Return all tasks of a service, node or slot, including past ones, or the single task that an ID names."""
    if isinstance(target, ServiceTarget):
        return [task for task in view.tasks if task.service_id == target.id]
    if isinstance(target, NodeTarget):
        return [task for task in view.tasks if task.node_id == target.id]
    if not target.is_slot:
        return [target.task]
    return [task for task in view.tasks if task.service_id == target.task.service_id and task.name == target.task.name]


def has_process(task: Task) -> bool:
    """Whether the task's process is running, healthy or not."""
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING


def live_tasks(view: Names, target: ServiceTarget | TaskTarget) -> list[Task]:
    """Return the target's tasks that have a process: first the current ones, then those that are still stopping."""
    down = down_nodes(view.nodes)
    started = filter(has_process, tasks_of(view, target))
    # A task that should stop and whose node is down is presumed dead, although its record still says that it runs.
    live = [task for task in started if task.desired_state <= TaskState.RUNNING or task.node_id not in down]
    return sorted(live, key=lambda task: (task.desired_state, task.slot, task.node_id, task.spec_version))


def live_task(view: Names, target: TaskTarget) -> Task:
    """Return the target's task. If it has no process, return an earlier task of its slot that is still stopping."""
    if has_process(target.task):
        return target.task
    return next(iter(live_tasks(view, target)), target.task)


def _all_targets(view: Names) -> list[Target]:
    names = node_names(view)
    return [
        *(NodeTarget(id, name) for id, name in names.items()),
        *(ServiceTarget(service) for service in view.services),
        *(TaskTarget(task, names.get(task.node_id, "")) for task in view.tasks),
    ]


def _keep_current_task(targets: Sequence[Target]) -> list[Target]:
    """Reduce the matching tasks to one: the slot's live task, or else its newest."""
    tasks = [target for target in targets if isinstance(target, TaskTarget)]
    others: list[Target] = [target for target in targets if not isinstance(target, TaskTarget)]
    if tasks:
        others.append(
            max(tasks, key=lambda target: (not target.task.status.state.is_terminal, target.task.spec_version))
        )
    return others


def _node_with_role(argument: str, view: Names) -> NodeTarget | None:
    """Return the leader, the first follower or the first running worker, as `argument` selects."""
    for node in view.status.nodes:
        leads = node.name == view.status.leader
        follows = node.role == "manager" and node.state in LIVE_MANAGER_STATES and not leads
        works = node.role == "worker" and node.state == "worker"
        if {"leader": leads, "follower": follows, "worker": works}[argument]:
            return NodeTarget(node.id, node.name)
    return None


def _no_such_role_message(argument: str, view: Names) -> str:
    if argument == "leader":
        return "there is no leader; specify a node, or try again after the election"
    if any(service.name == argument for service in view.services):
        return f"no {argument} is running; specify a node, or service/{argument} for the service"
    return f"no {argument} is running; specify a node"


def _no_such_target_message(argument: str, candidates: Sequence[Target], kinds: Collection[TargetKind]) -> str:
    *first_kinds, last_kind = [kind for kind in TargetKind if kind in kinds]
    kind_list = f"{', '.join(first_kinds)} or {last_kind}" if first_kinds else last_kind
    message = f"no such {kind_list}: {argument or repr(argument)}"
    names = [target.name for target in candidates]
    if TargetKind.NODE in kinds:
        names += NODE_ROLES
    if suggestion := did_you_mean(argument, names, cutoff=LOOSELY_SIMILAR):
        return f"{message}; {suggestion}"
    available = sorted({target.name for target in candidates if target.kind is not TargetKind.TASK})
    if not available:
        return message
    ellipsis = " …" if len(available) > LISTED_NAMES_MAX else ""
    return f"{message}; available: {', '.join(available[:LISTED_NAMES_MAX])}{ellipsis}"
