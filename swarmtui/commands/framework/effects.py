"""Predicts how a command affects the quorum, and which services would lose their last running task. Does no I/O.

The shell and the console share these predictions, and prompt the user only if `PredictedEffect.needs_confirmation`. An
example of `PredictedEffect.text`: `n1 is the leader; reachable voters 3 of 5 -> 2 of 5; 3 needed: writes stop until a
node comes back`.
"""

from collections.abc import Collection, Iterable, Sequence
from itertools import chain
from typing import TYPE_CHECKING

import attrs
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.client.targets import Names
from swarmtui.health.managers.connectivity import Connectivity, WriteAvailability
from swarmtui.health.managers.partitions import complete_sides, cuts_between
from swarmtui.health.managers.quorum import QuorumHealth, QuorumState
from swarmtui.health.obstacles import find_obstacle
from swarmtui.health.status import connectivity_from_status, quorum_from_status
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.dependencies import starting_order
from swarmtui.objects.membership import majority
from swarmtui.objects.records import Node, Service, Task, TaskStatus
from swarmtui.objects.slots.restart_rule import has_used_restart_attempts
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import NodeRole, RestartCondition, TaskState
from swarmtui.placement.filters import is_available
from swarmtui.wire.host_calls import PowerAction
lazy from swarmtui.agent.task.volumes import uses_volumes

if TYPE_CHECKING:
    from swarmtui.client.status import ClusterStatus

# The reasons why a service's lost tasks would not be replaced (`ServiceOutage.why`).
NO_NODE = "no other node satisfies the placement constraints"
NO_RESTART = "it is set not to restart"
VOLUME_IN_USE = "the paused task may keep its volumes"


@attrs.frozen
class TargetView(Names):
    """A snapshot of the cluster that suffices to resolve a command's targets and predict its effect."""

    status: ClusterStatus
    nodes: tuple[Node, ...] = ()
    services: tuple[Service, ...] = ()
    tasks: tuple[Task, ...] = ()
    stale: bool = False  # whether the records may be out of date
    now: float = 0.0  # in seconds since the epoch


class Voters(Struct, frozen=True):
    """Manager counts: reachable `before` and `after` a command, in total (`voters`), and `needed` for a write."""

    before: int
    after: int
    voters: int
    needed: int


@attrs.frozen
class ServiceOutage:
    """A service that would lose all its running tasks. `comes_back` is true if the managers would replace them."""

    service: str
    running: int  # its number of running tasks before the command
    wanted: int  # its number of replicas; in the other modes, the same as `running`
    comes_back: bool = True
    why: str = attrs.field(default="", eq=False)  # why the managers would not replace them


@attrs.frozen
class PredictedEffect:
    """The predicted effect of a command. `text` is empty if it is harmless; `voters` is None if no voter is lost."""

    text: str = ""
    loses_quorum: bool = False
    outages: tuple[ServiceOutage, ...] = ()
    voters: Voters | None = None
    may_stop_writes: bool = False  # a majority is left, but cut links may keep it from electing a leader

    @property
    def last_replicas(self) -> tuple[str, ...]:
        """The names of the services that would lose their last running task."""
        return tuple(outage.service for outage in self.outages)

    @property
    def needs_confirmation(self) -> bool:
        return self.loses_quorum or self.may_stop_writes or bool(self.last_replicas)


def predict_node_loss(
    view: TargetView, names: Collection[str], task_ids: Collection[str] = (), action: PowerAction = "kill"
) -> PredictedEffect:
    """Predict the effect of applying `action` to the nodes with these names, and to the tasks with these IDs."""
    current_links = connectivity_from_status(view.status)
    lost = [name for name in names if name in current_links.live]
    outages = _predict_outages(view, names, task_ids, action, nodes_return=action == "restart")
    return _build_effect(view, current_links, current_links.without(lost), lost, "a node comes back", outages)


def _predict_outages(
    view: TargetView,
    names: Collection[str],
    task_ids: Collection[str] = (),
    action: PowerAction = "kill",
    *,
    nodes_return: bool = False,
) -> tuple[ServiceOutage, ...]:
    """Return the services that lose all running tasks if these nodes are lost and `action` is applied to these tasks.

    Every prediction of whether a service comes back is made here. Services are examined in starting order, because a
    dependency that stays down may keep its dependents down.

    With `nodes_return`, the lost nodes still count as places for the replacements, as they do after a restart.
    """
    node_ids = {node.id for node in view.status.nodes if node.name in names}
    nodes_left = _available_nodes(view, without=() if nodes_return else names)
    running: dict[str, list[Task]] = {}
    for task in filter(_is_running, view.tasks):
        running.setdefault(task.service_id, []).append(task)
    outages = []
    for service in chain.from_iterable(starting_order(view.services)):
        running_tasks = running.get(service.id, [])
        lost_tasks = [task for task in running_tasks if task.node_id in node_ids or task.id in task_ids]
        if not lost_tasks:
            continue
        is_replaced = any(
            _is_ever_restarted(task) if task.node_id in node_ids else _is_replaced_after(action, task)
            for task in lost_tasks
        )
        if not any(meets_placement(node, service.spec.task_template.placement) for node in nodes_left):
            why = NO_NODE
        elif action == "pause" and any(task.node_id in node_ids and _may_have_volumes(task) for task in lost_tasks):
            why = VOLUME_IN_USE
        elif is_replaced:
            why = str(find_obstacle(service, view, view.now) or "")
        else:
            why = NO_RESTART
        if why:  # the services that depend on this one must see that it stays down
            view = _with_tasks_ended(view, {task.id for task in lost_tasks})
        if len(lost_tasks) == len(running_tasks):
            wanted_count = service.mode.replicas if isinstance(service.mode, ReplicatedMode) else len(running_tasks)
            outages.append(ServiceOutage(service.name, len(running_tasks), wanted_count, comes_back=not why, why=why))
    return tuple(sorted(outages, key=lambda outage: outage.service))


def _available_nodes(view: TargetView, without: Collection[str]) -> list[Node]:
    gone_names = {*without, *(node.name for node in view.status.nodes if node.state in ("down", "stopped"))}
    return [node for node in view.nodes if node.name not in gone_names and is_available(node)]


def _with_tasks_ended(view: TargetView, task_ids: Collection[str]) -> TargetView:
    def end(task: Task) -> Task:
        return attrs.evolve(task, status=TaskStatus(TaskState.SHUTDOWN, view.now), desired_state=TaskState.SHUTDOWN)

    return attrs.evolve(view, tasks=tuple(end(task) if task.id in task_ids else task for task in view.tasks))


def _may_have_volumes(task: Task) -> bool:
    """Whether a replacement may have to wait for the task's volumes. A container can get some from its image."""
    return task.spec.is_container or uses_volumes(task.spec.container_spec)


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


def predict_service_stop(
    view: TargetView, services: Collection[Service], duration_text: str = "permanently"
) -> PredictedEffect:
    """Predict the effect of ending all tasks of these services. `duration_text` tells the user for how long."""
    ids = {service.id for service in services}
    task_ids = {task.id for task in view.tasks if task.service_id in ids}
    outages = tuple(attrs.evolve(outage, comes_back=False) for outage in _predict_outages(view, (), task_ids, "stop"))
    text = "; ".join(f"{outage.service}: {_describe_ended_tasks(outage.running)} {duration_text}" for outage in outages)
    return PredictedEffect(text, outages=outages)


def _describe_ended_tasks(count: int) -> str:
    return "its only running task ends" if count == 1 else f"all {count} running tasks end"


def predict_demotion(view: TargetView, names: Collection[str]) -> PredictedEffect:
    return _with_outages(_predict_fewer_managers(view, names), _role_outages(view, names, NodeRole.WORKER))


def predict_promotion(view: TargetView, names: Collection[str]) -> PredictedEffect:
    return _with_outages(_predict_more_managers(view, names), _role_outages(view, names, NodeRole.MANAGER))


def _role_outages(view: TargetView, names: Collection[str], role: NodeRole) -> tuple[ServiceOutage, ...]:
    """Return the services whose constraints exclude the nodes of all their tasks, once these nodes have this role."""
    nodes = {node.id: node for node in view.nodes}
    for node in view.nodes:
        if node.name in names:
            nodes[node.id] = attrs.evolve(node, role=role, spec=attrs.evolve(node.spec, role=role))
    placements = {service.id: service.spec.task_template.placement for service in view.services}
    staying = {
        task.service_name
        for task in filter(_is_running, view.tasks)
        if task.node_id in nodes
        and meets_placement(nodes[task.node_id], placements.get(task.service_id, task.spec.placement))
    }
    outages = _predict_outages(attrs.evolve(view, nodes=tuple(nodes.values())), names, nodes_return=True)
    return tuple(outage for outage in outages if outage.service not in staying)


def _with_outages(effect: PredictedEffect, outages: tuple[ServiceOutage, ...]) -> PredictedEffect:
    text = "; ".join(filter(None, [effect.text, _describe_last_task_losses(outages)]))
    return attrs.evolve(effect, text=text, outages=outages)


def _predict_fewer_managers(view: TargetView, names: Collection[str]) -> PredictedEffect:
    voters = {node.name for node in view.status.nodes if node.role == "manager"}
    lost = sorted(voters & set(names))
    if not lost:
        return PredictedEffect()
    voters_after = len(voters) - len(lost)
    needed = majority(voters_after)
    new_links = replace(connectivity_from_status(view.status).without(lost), needed=needed)
    if new_links.writes is WriteAvailability.STOP:
        text = f"{voters_after} managers would be left, {needed} needed, {new_links.reach} reachable: no quorum"
        return PredictedEffect(text, loses_quorum=True)
    outlook = _describe_outlook(voters_after, new_links.reach, new_links)
    leader_text = f"{view.status.leader} is the leader and transfers leadership; " if view.status.leader in lost else ""
    text = f"{leader_text}managers {len(voters)} -> {voters_after}; {needed} needed: {outlook}"
    return PredictedEffect(text, may_stop_writes=new_links.writes is WriteAvailability.MAY_STOP)


def _predict_more_managers(view: TargetView, names: Collection[str]) -> PredictedEffect:
    voters = {node.name for node in view.status.nodes if node.role == "manager"}
    new_voters = set(names) - voters
    if not new_voters:
        return PredictedEffect()
    voters_after = len(voters | new_voters)
    current_links = connectivity_from_status(view.status)
    new_links = replace(current_links, live=current_links.live | new_voters, needed=majority(voters_after))
    outlook = _describe_outlook(voters_after, new_links.reach, new_links)
    return PredictedEffect(f"managers {len(voters)} -> {voters_after}; {majority(voters_after)} needed: {outlook}")


def predict_node_removal(view: TargetView, names: Collection[str]) -> PredictedEffect:
    """Predict the effect of removing these nodes from the swarm: managers are demoted, and all their tasks end."""
    return _with_outages(_predict_fewer_managers(view, names), _predict_outages(view, names))


def predict_partition(view: TargetView, groups: Sequence[Collection[str]]) -> PredictedEffect:
    """Predict the effect of a partition between these groups of nodes.

    Unlisted nodes join the last group or, if there is only one group, form a second one.
    """
    current_links = connectivity_from_status(view.status)
    sides = complete_sides(groups, [node.name for node in view.status.nodes])
    largest = max(sides, key=lambda side: current_links.within(side).reach)
    new_links = current_links.with_cuts(cuts_between(sides))
    lost = sorted(current_links.live.difference(largest))
    return _build_effect(view, current_links, new_links, lost, "it is healed", _outages_after_cuts(view, new_links))


def predict_link_cut(view: TargetView, pairs: Iterable[tuple[str, str]]) -> PredictedEffect:
    """Predict the effect of cutting these links. A one-way cut counts as two-way, because calls need both ways."""
    current_links = connectivity_from_status(view.status)
    cut = frozenset(map(frozenset, pairs))
    touched_names = sorted(name for pair in cut for name in pair if name in current_links.live)
    new_links = current_links.with_cuts(cut)
    return _build_effect(
        view, current_links, new_links, touched_names, "it is healed", _outages_after_cuts(view, new_links)
    )


def _outages_after_cuts(view: TargetView, new_links: Connectivity) -> tuple[ServiceOutage, ...]:
    """Return the services that stay down because the leader gives up the nodes that it can no longer hear from.

    The other services lose nothing: a task on such a node keeps running, and gets a replacement.
    """
    already_cut_off = _cut_off_nodes(view, connectivity_from_status(view.status))
    outages = _predict_outages(view, _cut_off_nodes(view, new_links) - already_cut_off, nodes_return=True)
    return tuple(outage for outage in outages if not outage.comes_back)


def _cut_off_nodes(view: TargetView, links: Connectivity) -> set[str]:
    """Return the nodes that reach no manager of a majority. Without a majority, no node is marked down."""
    well_connected = [name for name in links.live if len(links.reached_by(name)) >= links.needed]
    if not well_connected:
        return set()
    names = (node.name for node in view.status.nodes)
    return {name for name in names if all(frozenset((name, manager)) in links.cuts for manager in well_connected)}


def predict_drain(view: TargetView, names: Collection[str], *, stops_first: bool = True) -> PredictedEffect:
    """Predict which services would stay down if these nodes are drained.

    `stops_first` is false for `--order start-first`, where a task runs until it has a replacement. Only the services
    that no other node can run are then reported.
    """
    all_outages = _predict_outages(view, names)
    outages = tuple(
        outage for outage in all_outages if outage.why == NO_NODE or (stops_first and not outage.comes_back)
    )
    stranded = [outage.service for outage in outages if outage.why == NO_NODE]
    down = f"{', '.join(stranded)} will stay down" if stranded else ""
    if view.nodes and not _available_nodes(view, without=names):
        sentences = ["no other node is active and ready: its tasks cannot be replaced", down]
    else:
        sentences = [f"{down}: {NO_NODE}" if down else ""]
    sentences += [
        f"{outage.service} will stay down: {outage.why}" for outage in outages if outage.service not in stranded
    ]
    return PredictedEffect("; ".join(filter(None, sentences)), outages=outages)


def describe_quorum(view: TargetView) -> str:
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
    view: TargetView,
    current_links: Connectivity,
    new_links: Connectivity,
    lost: Sequence[str],
    recovery: str,
    outages: tuple[ServiceOutage, ...],
) -> PredictedEffect:
    """Describe the change from `current_links` to `new_links`, together with the services' outages.

    `lost` names the managers that the command takes down or whose links it cuts. `recovery` completes the sentence
    "writes stop until …".
    """
    quorum = view.status.quorum
    # The status may not show a recent cut yet, so with cuts in place, use the lower of the two counts.
    up_before = min(quorum.reachable, current_links.reach) if current_links.cuts else quorum.reachable
    up_after = max(0, up_before - max(0, current_links.reach - new_links.reach))
    sentences = []
    leader = view.status.leader
    loses_leader = leader is not None and leader in lost
    if loses_leader:
        sentences.append(f"{leader} is the leader")
    loses_quorum = up_after < quorum.needed
    may_stop = bool(lost) and not loses_quorum and new_links.writes is WriteAvailability.MAY_STOP
    if up_before != up_after or loses_leader or may_stop:
        sentences.append(f"reachable voters {up_before} of {quorum.voters} -> {up_after} of {quorum.voters}")
        outcome = (
            f"writes stop until {recovery}" if loses_quorum else _describe_outlook(quorum.voters, up_after, new_links)
        )
        sentences.append(f"{quorum.needed} needed: {outcome}")
    elif loses_quorum and lost:
        sentences.append(f"quorum is already lost, and this also affects {', '.join(lost)}")
    text = "; ".join(filter(None, [*sentences, _describe_last_task_losses(outages)]))
    change = Voters(up_before, up_after, quorum.voters, quorum.needed) if up_before != up_after else None
    # The quorum may be lost already. A command that touches no manager is then not to blame.
    causes_quorum_loss = loses_quorum and (up_before != up_after or bool(lost))
    return PredictedEffect(text, causes_quorum_loss, outages, change, may_stop)


def _describe_last_task_losses(outages: Sequence[ServiceOutage]) -> str:
    if not outages:
        return ""
    names = ", ".join(outage.service for outage in outages)
    until = " until it is replaced" if all(outage.comes_back for outage in outages) else ""
    if len(outages) == 1:
        return f"{names} loses its last running task{until}"
    return f"{names} lose their last running task{until}"


def _describe_outlook(voters: int, up: int, connectivity: Connectivity) -> str:
    """Describe how many more managers may fail when `up` of the `voters` are reachable."""
    if connectivity.writes is WriteAvailability.MAY_STOP:
        return "writes may stop, because the cut links can prevent an election"
    quorum = QuorumState(voters, up, held=True, connectivity=connectivity)
    return quorum.risk or f"{quorum.may_fail} more may fail"


def _is_running(task: Task) -> bool:
    return task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING
