"""Finds the hazards of a change for the data in local volumes. A service without such a volume costs no request."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from swarmtui.commands.docker_swarm.volumes.advice import (
    hazard_of_automatic_rollback,
    hazard_of_change,
    hazard_of_deploy,
    hazard_of_rollback,
)
from swarmtui.commands.docker_swarm.volumes.options import find_doubtful_volumes, ignored_option_hazards, wanted_volumes
from swarmtui.commands.docker_swarm.volumes.rules import (
    Move,
    find_move_by_nodes,
    find_move_from_owners,
    find_move_of_new_tasks,
    guarded_volumes,
    has_known_home,
    with_node_volumes,
)
from swarmtui.commands.options.risk import Hazard
from swarmtui.docker_swarm.changes import SwarmChange
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.specs import read_service_spec
from swarmtui.docker_swarm.volumes import read_node_volumes
from swarmtui.objects.records import Node, Task
from swarmtui.objects.specs import ServiceSpec

Json = Mapping[str, Any]


async def find_deploy_hazards(
    swarm: DockerSwarm, specs: Iterable[ServiceSpec], service_ids: Mapping[str, str]
) -> dict[str, Hazard]:
    """Return the hazard of each service if it gets new tasks, by name. `service_ids` has those that exist, by name."""
    moves, nodes = await _find_moves(swarm, specs, service_ids)
    return {move.spec.name: hazard_of_deploy(move, nodes) for move in moves}


async def find_automatic_rollback_hazards(swarm: DockerSwarm, services: Collection[Json]) -> list[Hazard]:
    """Return the hazards if Docker, after a failed update, returns to the specs that these services have now."""
    specs = (read_service_spec(service["Spec"]) for service in services)
    moves, nodes = await _find_moves(swarm, specs, {service["Spec"]["Name"]: service["ID"] for service in services})
    return [hazard_of_automatic_rollback(move, nodes, swarm.context) for move in moves]


async def find_option_hazards(
    swarm: DockerSwarm, specs: Iterable[Json], deployed: Iterable[Json], nodes: Collection[Node]
) -> list[Hazard]:
    """Return a hazard for each volume of the unredacted `specs` whose driver or options Docker would ignore.

    `deployed` are the services that the stack has now.
    """
    wanted = wanted_volumes(specs)
    earlier = wanted_volumes(service["Spec"] for service in deployed)
    found = await read_node_volumes(swarm, find_doubtful_volumes(wanted, earlier))
    return list(ignored_option_hazards(wanted, earlier, found, nodes))


async def find_change_hazards(swarm: DockerSwarm, changes: Sequence[SwarmChange]) -> list[Hazard]:
    """Return the hazards of these changes to services, each of which starts tasks."""
    specs = (read_service_spec(change.new_spec) for change in changes)
    moves, nodes = await _find_moves(swarm, specs, {change.name: change.seen["ID"] for change in changes})
    if any(change.is_rollback for change in changes):
        return [hazard_of_rollback(move, nodes) for move in moves]
    return [hazard_of_change(move, nodes, swarm.context) for move in moves]


async def find_node_hazards(swarm: DockerSwarm, changed: Iterable[Node]) -> list[Hazard]:
    """Return the hazards of a change to nodes. The `changed` ones are given as they will be afterwards."""
    service_ids = {service.id for service in await swarm.services() if guarded_volumes(service.spec)}
    if not service_ids:
        return []
    snapshot = await swarm.snapshot(tasks=service_ids)
    changed_by_id = {node.id: node for node in changed}
    after = [changed_by_id.get(node.id, node) for node in snapshot.nodes]
    tasks = _by_service_name(snapshot.tasks)
    moves = (find_move_by_nodes(service, tasks[service.name], snapshot.nodes, after) for service in snapshot.services)
    return [hazard_of_change(move, after, swarm.context) for move in await _ask_nodes(swarm, moves, after)]


async def _find_moves(
    swarm: DockerSwarm, specs: Iterable[ServiceSpec], service_ids: Mapping[str, str]
) -> tuple[list[Move], Sequence[Node]]:
    """Return the moves that new tasks with these specs may make, and the swarm's nodes."""
    guarded = [spec for spec in specs if guarded_volumes(spec)]
    if not guarded:
        return [], ()
    snapshot = await swarm.snapshot(tasks={service_ids[spec.name] for spec in guarded if spec.name in service_ids})
    tasks = _by_service_name(snapshot.tasks)
    nodes = snapshot.nodes
    moves = []
    homeless = []
    for spec in guarded:
        if move := find_move_of_new_tasks(spec, tasks[spec.name], nodes):
            moves.append(move)
        elif len(nodes) > 1 and not has_known_home(spec, tasks[spec.name], nodes):
            homeless.append(spec)
    moves = await _ask_nodes(swarm, moves, nodes)
    found = await read_node_volumes(swarm, {name for spec in homeless for name in guarded_volumes(spec)})
    moves += filter(None, (find_move_from_owners(spec, found, nodes) for spec in homeless))
    return moves, nodes


async def _ask_nodes(swarm: DockerSwarm, moves: Iterable[Move | None], nodes: Sequence[Node]) -> list[Move]:
    """Return the moves that remain once the contexts have said which volumes their nodes have."""
    suspected = sorted(filter(None, moves), key=lambda move: move.spec.name)
    found = await read_node_volumes(swarm, {name for move in suspected for name in move.volumes})
    return list(filter(None, (with_node_volumes(move, found, nodes) for move in suspected)))


def _by_service_name(tasks: Iterable[Task]) -> defaultdict[str, list[Task]]:
    grouped = defaultdict(list)
    for task in tasks:
        grouped[task.service_name].append(task)
    return grouped
