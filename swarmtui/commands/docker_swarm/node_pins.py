"""Keeps services with their data when a node is drained, activated, or given other labels or another role."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import Home, allowed_nodes, is_in_service, join_nodes
from swarmtui.commands.docker_swarm.volumes.mounts import SHARED_LABEL, label_value_with, volumes_to_pin
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, TaskChange, plan_pins
from swarmtui.commands.docker_swarm.volumes.survey import review_losses, survey_volumes
from swarmtui.commands.docker_swarm.volumes.writing import describe_pins, find_unpinnable, write_labels, write_pins
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.options.risk import Hazard
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import Availability
from swarmtui.objects.volume_pins import MOVE_RUNBOOK, label_command, with_constraints, with_pins
from swarmtui.placement.filters import is_available


@attrs.frozen
class NodePins:
    """The labels and the pins that must be written before the nodes are changed. `keys` has the pins, by service."""

    findings: Findings = attrs.field(factory=Findings)
    pins: PinPlan = PinPlan()
    keys: Mapping[str, Sequence[str]] = attrs.field(factory=dict)

    def applied_to(self, view: TargetView) -> TargetView:
        services = tuple(map(self._with_pins, view.services))
        return attrs.evolve(view, nodes=tuple(self.pins.labelled(view.nodes)), services=services)

    async def write(self, context: Context) -> None:
        await write_labels(context, self.pins)
        for service in self.pins.survey.services:
            if keys := self.keys.get(service.name):
                await write_pins(context, service, keys, is_last_write=True)

    def _with_pins(self, service: Service) -> Service:
        constraints = with_pins(service.spec.task_template.placement.constraints, self.keys.get(service.name, ()))
        return attrs.evolve(service, spec=with_constraints(service.spec, constraints))


async def pin_before_node_change(swarm: DockerSwarm, changed: Collection[Node]) -> NodePins:
    """Plan the pins of the services that the change could move. The `changed` nodes are given as they will be."""
    snapshot = await swarm.snapshot()
    changed_by_id = {node.id: node for node in changed}
    after = [changed_by_id.get(node.id, node) for node in snapshot.nodes]
    predicted = (predict_move(service, snapshot.tasks, snapshot.nodes, after) for service in snapshot.services)
    moves = list(filter(None, predicted))
    if not moves:
        return NodePins()
    specs = [move.spec for move in moves]
    pins = plan_pins(specs, attrs.evolve(await survey_volumes(swarm, specs), nodes=after))
    hazards: list[Hazard] = []
    for move in moves:
        hazards += find_move_hazards(move, pins, snapshot.nodes)
    # A directory may be one that all nodes share. To pin it would stop a service that could have moved.
    undecided = {home.volume.key for move in moves if move.ended for home in _unlabelled_directories(move.spec, pins)}
    pins = pins.without(undecided)

    keys = {spec.name: missing for spec in specs if (missing := pins.missing_pins(spec))}
    unpinned = [service for service in snapshot.services if service.name in keys]
    for name in sorted(await find_unpinnable(swarm, [await swarm.get(f"/services/{item.id}") for item in unpinned])):
        del keys[name]
        hazards.append(_unfinished_update_hazard(name))
    lines = [
        f"{describe_pins(name, keys[name])}, which overwrites the spec that a rollback returns to" for name in keys
    ]
    findings = Findings(list(dict.fromkeys(hazards)), [*pins.describe_labels(), *lines])
    limited_moves = [_limit_to_room(move, pins) for move in moves]
    return NodePins(findings + await review_losses(swarm, pins, limited_moves), pins, keys)


def predict_move(
    service: Service, tasks: Sequence[Task], before: Sequence[Node], after: Sequence[Node]
) -> TaskChange | None:
    """Return the change if a task of the service loses its node, or a waiting one may get a node."""
    if service.is_job or is_one_off(service):  # Docker does not replace their tasks
        return None
    spec = service.spec
    wanted = [task for task in tasks if task.service_id == service.id and is_runnable(task)]
    vacated_ids = _keeping_ids(spec, before) - _keeping_ids(spec, after)
    if evicted := [task for task in wanted if task.node_id in vacated_ids]:
        return TaskChange(spec, starts_tasks=True, ended=list(filter(is_in_service, evicted)))
    is_waiting = any(not task.node_id for task in wanted)
    if is_waiting and volumes_to_pin(spec) and _open_ids(spec, after) - _open_ids(spec, before):
        return TaskChange(spec, starts_tasks=True)
    return None


def find_move_hazards(move: TaskChange, pins: PinPlan, before: Sequence[Node]) -> Iterator[Hazard]:
    """The survey of `pins` has the nodes as they will be."""
    spec = move.spec
    homes = pins.homes_of(spec)
    pinned = pins.pinned(spec)
    had_node = allowed_nodes(pinned, pins.labelled(before))
    if homes and had_node and not allowed_nodes(pinned, pins.labelled(pins.survey.nodes)):
        yield Hazard(
            f"no node could then run {spec.name}, which has {homes[0].volume.title} on {join_nodes(had_node)}",
            f"first stop it and move its data, as in {MOVE_RUNBOOK}",
        )
        return
    has_run = any(task.service_name == spec.name and task.status.container_id for task in pins.survey.tasks)
    yield from (home.doubt for home in homes if home.doubt and (has_run or home.nodes))
    for home in _unlabelled_directories(spec, pins) if move.ended else ():
        value = label_value_with(spec, SHARED_LABEL, [home.volume.target])
        yield Hazard(
            f"{spec.name} may start on another node, "
            f"without its data in {home.volume.title} on {join_nodes(home.nodes)}",
            f"to keep it there, use: {label_command(home.volume.key, home.nodes[0].name)}; "
            f"if all nodes share that directory, add {SHARED_LABEL} to its deploy.labels, "
            f"and until the next deploy use: swarmtui service update --label-add {SHARED_LABEL}={value} {spec.name}",
        )


def _unlabelled_directories(spec: ServiceSpec, pins: PinPlan) -> list[Home]:
    return [home for home in pins.homes_of(spec) if home.volume.is_directory and home.nodes and home.reason]


def _limit_to_room(move: TaskChange, pins: PinPlan) -> TaskChange:
    """Return the move without a start of tasks if no other node has room, so that its task waits for its own node."""
    spec = pins.pinned(move.spec)
    limit = spec.task_template.placement.max_replicas
    counts = Counter(task.node_id for task in pins.survey.running_tasks(spec.name))
    vacated_ids = {task.node_id for task in move.ended}
    other_ids = _keeping_ids(spec, pins.labelled(pins.survey.nodes)) - vacated_ids
    return attrs.evolve(move, starts_tasks=any(not limit or counts[id] < limit for id in other_ids))


def _unfinished_update_hazard(name: str) -> Hazard:
    return Hazard(
        f"{name} may start on a node without its data, and cannot get a constraint while its update is unfinished",
        f"let that finish, deploy a release that works, or roll back with: swarmtui service rollback {name}",
    )


def _keeping_ids(spec: ServiceSpec, nodes: Sequence[Node]) -> set[str]:
    """Return the nodes on which Docker leaves the service's tasks running."""
    return {node.id for node in allowed_nodes(spec, nodes) if node.spec.availability is not Availability.DRAIN}


def _open_ids(spec: ServiceSpec, nodes: Sequence[Node]) -> set[str]:
    return {node.id for node in allowed_nodes(spec, nodes) if is_available(node)}
