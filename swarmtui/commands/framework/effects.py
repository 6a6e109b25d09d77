"""Predicts how a command affects the quorum, and which services would lose their last running task. Does no I/O.

The shell and the console share these predictions, and prompt the user only if `Effect.needs_confirmation`. An example
of `Effect.text`: `n1 is the leader; reachable voters 3 of 5 -> 2 of 5; 3 needed: writes stop until a node comes back`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import TYPE_CHECKING

import attrs
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.client.targets import Names
from swarmtui.health.connectivity import Connectivity, Writes
from swarmtui.health.partitions import complete_sides, cuts_between
from swarmtui.health.quorum import Quorum, QuorumHealth
from swarmtui.health.status import connectivity_from_status, quorum_from_status
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.counting import has_used_restart_attempts
from swarmtui.objects.membership import majority
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import RestartCondition, TaskState
from swarmtui.placement.filters import is_available
from swarmtui.wire.host_calls import PowerAction

if TYPE_CHECKING:
    from swarmtui.client.status import ClusterStatus


@attrs.frozen
class View(Names):
    """A snapshot of the cluster that suffices to resolve a command's targets and predict its effect."""

    status: ClusterStatus
    nodes: tuple[Node, ...] = ()
    services: tuple[Service, ...] = ()
    tasks: tuple[Task, ...] = ()
    stale: bool = False


class Voters(Struct, frozen=True):
    """Manager counts: reachable `before` and `after` a command, in total (`voters`), and `needed` for a write."""

    before: int
    after: int
    voters: int
    needed: int


@attrs.frozen
class Ending:
    """A service that would lose all its running tasks. `comes_back` is true if the managers would replace them."""

    service: str
    running: int
    wanted: int
    comes_back: bool = True


@attrs.frozen
class Effect:
    """The predicted effect of a command. `text` is empty if it is harmless; `voters` is None if no voter is lost."""

    text: str = ""
    loses_quorum: bool = False
    endings: tuple[Ending, ...] = ()
    voters: Voters | None = None
    may_stop_writes: bool = False  # a majority is left, but cut links may keep it from electing a leader

    @property
    def last_replicas(self) -> tuple[str, ...]:
        """The names of the services that would lose their last running task."""
        return tuple(ending.service for ending in self.endings)

    @property
    def needs_confirmation(self) -> bool:
        return self.loses_quorum or self.may_stop_writes or bool(self.last_replicas)


def predict_node_loss(
    view: View, names: Collection[str], task_ids: Collection[str] = (), action: PowerAction = "kill"
) -> Effect:
    """Predict the effect of applying `action` to these nodes and tasks."""
    now = connectivity_from_status(view.status)
    lost = [name for name in names if name in now.live]
    on_nodes = _tasks_on_nodes(view, names)
    endings = _services_losing_all_tasks(view, on_nodes | set(task_ids))
    replaced = {
        task.service_name
        for task in filter(_is_running, view.tasks)
        if (_is_ever_restarted(task) if task.id in on_nodes else _is_replaced_after(action, task))
    }
    endings = tuple(attrs.evolve(ending, comes_back=ending.service in replaced) for ending in endings)
    return _build_effect(view, now, now.without(lost), lost, "a node comes back", endings)


def _is_ever_restarted(task: Task) -> bool:
    """Whether the task is replaced if it loses its node, which does not count as a restart attempt."""
    return task.spec.restart_policy.condition is not RestartCondition.NONE


def _is_replaced_after(action: PowerAction, task: Task) -> bool:
    """Whether the task is sure to be replaced after this action on the task itself."""
    condition = task.spec.restart_policy.condition
    match action:
        case "restart":
            return True
        case "kill":
            return _is_ever_restarted(task) and not has_used_restart_attempts(task)
        case "stop":  # the program may exit with 0
            return condition is RestartCondition.ANY and not has_used_restart_attempts(task)
    return False


def predict_service_stop(view: View, services: Collection[Service], duration_text: str = "permanently") -> Effect:
    ids = {service.id for service in services}
    ended = {task.id for task in view.tasks if task.service_id in ids}
    endings = tuple(
        attrs.evolve(ending, comes_back=False) for ending in _services_losing_all_tasks(view, ended, of_any_mode=True)
    )
    text = "; ".join(f"{ending.service}: {_describe_ended_tasks(ending.running)} {duration_text}" for ending in endings)
    return Effect(text, endings=endings)


def _describe_ended_tasks(count: int) -> str:
    return "its only running task ends" if count == 1 else f"all {count} running tasks end"


def predict_demotion(view: View, names: Collection[str]) -> Effect:
    voters = {node.name for node in view.status.nodes if node.role == "manager"}
    lost = sorted(voters & set(names))
    if not lost:
        return Effect()
    after, needed = len(voters) - len(lost), majority(len(voters) - len(lost))
    left = replace(connectivity_from_status(view.status).without(lost), needed=needed)
    if left.writes is Writes.STOP:
        text = f"{after} managers would be left, {needed} needed, {left.reach} reachable: no quorum"
        return Effect(text, loses_quorum=True)
    spare = _describe_outlook(after, left.reach, left)
    leads = f"{view.status.leader} is the leader and transfers leadership; " if view.status.leader in lost else ""
    text = f"{leads}managers {len(voters)} -> {after}; {needed} needed: {spare}"
    return Effect(text, may_stop_writes=left.writes is Writes.MAY_STOP)


def predict_promotion(view: View, names: Collection[str]) -> Effect:
    voters = {node.name for node in view.status.nodes if node.role == "manager"}
    new = set(names) - voters
    if not new:
        return Effect()
    after = len(voters | new)
    now = connectivity_from_status(view.status)
    then = replace(now, live=now.live | new, needed=majority(after))
    spare = _describe_outlook(after, then.reach, then)
    return Effect(f"managers {len(voters)} -> {after}; {majority(after)} needed: {spare}")


def predict_node_removal(view: View, names: Collection[str]) -> Effect:
    """Predict the effect of removing these nodes from the swarm: managers are demoted, and all their tasks end."""
    effect = predict_demotion(view, names)
    endings = _services_losing_all_tasks(view, _tasks_on_nodes(view, names))
    joined = "; ".join(filter(None, [effect.text, _describe_last_task_losses(endings)]))
    return attrs.evolve(effect, text=joined, endings=endings)


def predict_partition(view: View, groups: Sequence[Collection[str]]) -> Effect:
    """Predict the effect of a partition between these groups of nodes.

    Unlisted nodes join the last group or, if there is only one group, form a second one.
    """
    now = connectivity_from_status(view.status)
    sides = complete_sides(groups, [node.name for node in view.status.nodes])
    largest = max(sides, key=lambda side: now.within(side).reach)
    then = now.with_cuts(cuts_between(sides))
    return _build_effect(view, now, then, sorted(now.live.difference(largest)), "it is healed", ())


def predict_link_cut(view: View, pairs: Iterable[tuple[str, str]]) -> Effect:
    """Predict the effect of cutting these links. A one-way cut counts as two-way, because calls need both ways."""
    now = connectivity_from_status(view.status)
    cut = frozenset(map(frozenset, pairs))
    touched = sorted(name for pair in cut for name in pair if name in now.live)
    return _build_effect(view, now, now.with_cuts(cut), touched, "it is healed", ())


def predict_drain(view: View, names: Collection[str], *, stops_first: bool = True) -> Effect:
    """Predict the effect of draining these nodes on the services that no other node can run or that never restart."""
    gone = {*names, *(node.name for node in view.status.nodes if node.state in ("down", "stopped"))}
    others = [node for node in view.nodes if node.name not in gone and is_available(node)]
    placements = {service.name: service.spec.task_template.placement for service in view.services}
    losing = _services_losing_all_tasks(view, _tasks_on_nodes(view, names), of_any_mode=True)
    stranded = [
        one.service for one in losing if not any(meets_placement(node, placements[one.service]) for node in others)
    ]
    final = [one.service for one in losing if stops_first and not one.comes_back and one.service not in stranded]
    down = f"{', '.join(stranded)} will stay down" if stranded else ""
    if view.nodes and not others:
        sentences = ["no other node is active and ready: its tasks cannot be replaced", down]
    else:
        sentences = [f"{down}: no other node satisfies the placement constraints" if down else ""]
    sentences += [f"{name} will stay down: it is set not to restart" for name in final]
    endings = tuple(attrs.evolve(one, comes_back=False) for one in losing if one.service in (*stranded, *final))
    return Effect("; ".join(filter(None, sentences)), endings=endings)


def describe_quorum(view: View) -> str:
    """Describe the quorum, as in `5 of 5 managers reachable, 3 needed: 2 may fail`."""
    quorum = view.status.quorum
    tolerance = describe_tolerance(view.status)
    return f"{quorum.reachable} of {quorum.voters} managers reachable, {quorum.needed} needed: {tolerance}"


def describe_tolerance(status: ClusterStatus) -> str:
    """Describe how many more managers may fail: `2 may fail`, `at risk`, `no quorum`, `no leader` or `electing`.

    Return `unknown` if the managers that did not respond could have a leader among them.
    """
    quorum = quorum_from_status(status)
    if quorum.health is QuorumHealth.UNKNOWN:
        return "unknown"
    if quorum.health.stops_writes:
        return quorum.health_label.lower()
    return f"{quorum.may_fail} may fail" if quorum.may_fail else "at risk"


def _build_effect(
    view: View, now: Connectivity, then: Connectivity, lost: Sequence[str], recovery: str, endings: tuple[Ending, ...]
) -> Effect:
    quorum = view.status.quorum
    up_before = min(quorum.reachable, now.reach) if now.cuts else quorum.reachable  # a new cut may be unnoticed
    up_after = max(0, up_before - max(0, now.reach - then.reach))
    sentences = []
    leader = view.status.leader
    if leader is not None and leader in lost:
        sentences.append(f"{leader} is the leader")
    loses = up_after < quorum.needed
    may_stop = bool(lost) and not loses and then.writes is Writes.MAY_STOP
    if up_before != up_after or sentences or may_stop:
        sentences.append(f"reachable voters {up_before} of {quorum.voters} -> {up_after} of {quorum.voters}")
        outcome = f"writes stop until {recovery}" if loses else _describe_outlook(quorum.voters, up_after, then)
        sentences.append(f"{quorum.needed} needed: {outcome}")
    text = "; ".join(filter(None, [*sentences, _describe_last_task_losses(endings)]))
    change = Voters(up_before, up_after, quorum.voters, quorum.needed) if up_before != up_after else None
    return Effect(text, loses and (up_before != up_after or bool(lost)), endings, change, may_stop)


def _describe_last_task_losses(endings: Sequence[Ending]) -> str:
    if not endings:
        return ""
    names = ", ".join(ending.service for ending in endings)
    until = " until it is replaced" if all(ending.comes_back for ending in endings) else ""
    return f"{names} {'loses its' if len(endings) == 1 else 'lose their'} last running task{until}"


def _describe_outlook(voters: int, up: int, connectivity: Connectivity) -> str:
    if connectivity.writes is Writes.MAY_STOP:
        return "writes may stop, because the cut links can prevent an election"
    quorum = Quorum(voters, up, held=True, connectivity=connectivity)
    return quorum.risk or f"{quorum.may_fail} more may fail"


def _tasks_on_nodes(view: View, names: Collection[str]) -> set[str]:
    ids = {node.id for node in view.status.nodes if node.name in names}
    return {task.id for task in view.tasks if task.node_id in ids}


def _services_losing_all_tasks(view: View, task_ids: set[str], *, of_any_mode: bool = False) -> tuple[Ending, ...]:
    """Return the services whose running tasks are all in `task_ids`.

    Global services are skipped unless `of_any_mode`, because they need no task on a node that is gone.
    """
    running: dict[str, list[str]] = {}
    for task in view.tasks:
        if _is_running(task):
            running.setdefault(task.service_id, []).append(task.id)
    endings = []
    for service in sorted(view.services, key=lambda service: service.name):
        tasks = running.get(service.id, [])
        if tasks and task_ids.issuperset(tasks):
            mode = service.mode
            if isinstance(mode, ReplicatedMode) or of_any_mode:
                wanted = mode.replicas if isinstance(mode, ReplicatedMode) else len(tasks)
                restarts = service.spec.task_template.restart_policy.condition is not RestartCondition.NONE
                endings.append(Ending(service.name, len(tasks), wanted, comes_back=restarts))
    return tuple(endings)


def _is_running(task: Task) -> bool:
    return task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING
