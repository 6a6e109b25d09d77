"""Finds the services that a change of nodes could move, and the hazards of that for their data. No I/O."""

from collections import Counter
from collections.abc import Iterator, Sequence

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import allowed_nodes, join_nodes
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan, TaskChange
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.objects.local_volumes import is_in_service, volumes_to_pin
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import Availability
from swarmtui.objects.volume_pins import MOVE_RUNBOOK, has_volume
from swarmtui.placement.filters import is_available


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
    if is_waiting and volumes_to_pin(spec, before) and _open_ids(spec, after) - _open_ids(spec, before):
        return TaskChange(spec, starts_tasks=True)
    return None


def find_move_hazards(moves: Sequence[TaskChange], pins: PinPlan, before: Sequence[Node]) -> list[Hazard]:
    """Judge the moves that remain with the pins. The survey of `pins` has the nodes as they will be."""
    hazards = []
    for move in moves:
        if stranding := _find_stranding(move.spec, pins, before):
            hazards.append(stranding)
        elif move.starts_tasks or pins.missing_pins(move.spec):
            hazards += _find_doubts(move.spec, pins, before)
    return list(dict.fromkeys(hazards))


def limit_to_room(move: TaskChange, pins: PinPlan) -> TaskChange:
    """Return the move without a start of tasks if no other node has room, so that its task waits for its own node."""
    spec = pins.pinned(move.spec)
    limit = spec.task_template.placement.max_replicas
    counts = Counter(task.node_id for task in pins.survey.running_tasks(spec.name))
    vacated_ids = {task.node_id for task in move.ended}
    other_ids = _keeping_ids(spec, pins.labelled(pins.survey.nodes)) - vacated_ids
    return attrs.evolve(move, starts_tasks=any(not limit or counts[id] < limit for id in other_ids))


def _find_stranding(spec: ServiceSpec, pins: PinPlan, before: Sequence[Node]) -> Hazard | None:
    homes = pins.homes_of(spec)
    pinned = pins.pinned(spec)
    earlier_nodes = allowed_nodes(pinned, pins.labelled(before))
    if not homes or not earlier_nodes or allowed_nodes(pinned, pins.labelled(pins.survey.nodes)):
        return None
    return Hazard(
        f"no node could then run {spec.name}, which has {homes[0].volume.title} on {join_nodes(earlier_nodes)}",
        f"first stop it and move its data, as in {MOVE_RUNBOOK}",
    )


def _find_doubts(spec: ServiceSpec, pins: PinPlan, before: Sequence[Node]) -> Iterator[Hazard]:
    survey = pins.survey
    has_run = any(task.service_name == spec.name and task.status.container_id for task in survey.tasks)
    for home in pins.homes_of(spec):
        volume = home.volume
        labelled_ids = {node.id for node in before if has_volume(node, volume.key)}
        answered = (node for node in home.nodes if node.id in survey.copies and node.id not in labelled_ids)
        lacking = [node for node in answered if volume.is_listed and volume.source not in survey.copies[node.id]]
        if home.doubt and (has_run or home.nodes):
            yield home.doubt
        elif lacking and has_run and not home.reason and not survey.running_tasks(spec.name):
            problem = f"{spec.name} would start on {join_nodes(lacking)}, which does not have {volume.title}"
            yield Hazard(problem, f"first copy it there, as in {MOVE_RUNBOOK}")


def _keeping_ids(spec: ServiceSpec, nodes: Sequence[Node]) -> set[str]:
    """Return the nodes on which Docker leaves the service's tasks running."""
    return {node.id for node in allowed_nodes(spec, nodes) if node.spec.availability is not Availability.DRAIN}


def _open_ids(spec: ServiceSpec, nodes: Sequence[Node]) -> set[str]:
    return {node.id for node in allowed_nodes(spec, nodes) if is_available(node)}
