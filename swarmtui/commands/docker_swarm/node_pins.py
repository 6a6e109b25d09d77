"""Keeps services with their data when a node is drained, activated, or given other labels or another role.

The model
---------

A change of nodes writes to no service, but Docker may answer it by starting a task on another node, where the task
gets an empty volume. There are two such *moves*:

    the change                                  what Docker does            example
    ------------------------------------------  --------------------------  ----------------------------------
    a node can no longer keep a running task    replaces the task           `drain`; removing a node's label
    a node becomes open to a waiting task       gives the task that node    `activate`; adding a node's label

A service that has its pins can move only to a node with its data, and otherwise waits. So every service that could
move gets its pins first, and the writes come in this order:

    1. the labels of the nodes that have the data
    2. the pins, which ask for those labels
    3. the change of nodes, which the caller writes

Any other order would move a task: a pin without its label fits no node, and a change before the pin is unprotected.
If the command ends between two writes, the swarm only has labels and pins that are true.

Why it is this way
------------------

Only the services that could move are pinned, because a pin overwrites the spec that a rollback returns to.

The nodes are judged as they will be, but the tasks as they are. The tasks show where the data is, and the changed
nodes show where the service could go.

A service in an unfinished update cannot be pinned, because any write would resume that update. The change is then
refused. It is also refused for what a pin cannot protect (`volumes.losses`), and if the pins would leave a service no
node at all (`volumes.node_moves`).

`plan_node_pins` only reads. The caller shows its findings, asks for confirmation, and then calls `NodePins.write`.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

import attrs

from swarmtui.commands.docker_swarm.volumes.consequences import describe_consequences
from swarmtui.commands.docker_swarm.volumes.images import review_losses
from swarmtui.commands.docker_swarm.volumes.node_moves import find_move_hazards, limit_to_room, predict_move
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, TaskChange, plan_pins
from swarmtui.commands.docker_swarm.volumes.survey import survey_volumes
from swarmtui.commands.docker_swarm.volumes.writing import describe_pins, find_unpinnable, write_labels, write_pins
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.objects.records import Node, Service
from swarmtui.objects.specs import ServiceSpec


@attrs.frozen
class NodePins:
    """What must be written before the nodes are changed: the labels of the `plan`, and the pins of the `services`."""

    plan: PinPlan = PinPlan()
    services: Sequence[Service] = ()
    findings: Findings = attrs.field(factory=Findings)

    async def write(self, context: Context) -> None:
        await write_labels(context, self.plan)
        for service in self.services:
            await write_pins(context, service, self.plan.missing_pins(service.spec), is_last_write=True)

    def applied_to(self, view: TargetView) -> TargetView:
        """Return the swarm as it will be after `write`, so that the prompt can say which services will wait."""
        pinned_ids = {service.id for service in self.services}
        services = []
        for service in view.services:
            if service.id in pinned_ids:
                services.append(attrs.evolve(service, spec=self.plan.pinned(service.spec)))
            else:
                services.append(service)
        nodes = self.plan.labelled(view.nodes)
        return attrs.evolve(view, nodes=tuple(nodes), services=tuple(services))


async def plan_node_pins(swarm: DockerSwarm, changed_nodes: Collection[Node]) -> NodePins:
    """Plan the pins of the services that the change could move. The `changed_nodes` are given as they will be."""
    before = await swarm.snapshot()
    changed_by_id = {node.id: node for node in changed_nodes}
    nodes_after = [changed_by_id.get(node.id, node) for node in before.nodes]

    moves = _predict_moves(before, nodes_after)
    if not moves:
        return NodePins()
    plan = await _find_data(swarm, [move.spec for move in moves.values()], nodes_after)

    moving = [service for service in before.services if service.id in moves]
    unpinned = [service for service in moving if plan.missing_pins(service.spec)]
    updating_names = await _find_updating(swarm, unpinned)
    to_pin = [service for service in unpinned if service.name not in updating_names]

    remaining_moves = [limit_to_room(move, plan) for move in moves.values()]
    hazards = find_move_hazards(remaining_moves, plan, before.nodes)
    hazards += map(_unfinished_update_hazard, sorted(updating_names))
    findings = Findings(hazards, warnings=list(_describe_writes(plan, to_pin)))
    findings += await review_losses(swarm, plan, remaining_moves)
    return NodePins(plan, to_pin, findings)


def _predict_moves(before: Snapshot, nodes_after: Sequence[Node]) -> Mapping[str, TaskChange]:
    """Return the move of each service that has one, by the service's ID."""
    moves = {}
    for service in before.services:
        if move := predict_move(service, before.tasks, before.nodes, nodes_after):
            moves[service.id] = move
    return moves


async def _find_data(swarm: DockerSwarm, specs: Sequence[ServiceSpec], nodes_after: Sequence[Node]) -> PinPlan:
    survey = await survey_volumes(swarm, specs)
    return plan_pins(specs, attrs.evolve(survey, nodes=nodes_after))


async def _find_updating(swarm: DockerSwarm, services: Sequence[Service]) -> set[str]:
    """Return the names of the services whose update is running, or paused after a failure."""
    stored = [await swarm.get(f"/services/{service.id}") for service in services]
    return await find_unpinnable(swarm, stored)


def _describe_writes(plan: PinPlan, services: Sequence[Service]) -> Iterator[str]:
    yield from plan.describe_labels()
    for service in services:
        pins = describe_pins(service.name, plan.missing_pins(service.spec))
        yield f"{pins}, which overwrites the spec that a rollback returns to"
        yield from describe_consequences(service.spec, plan.homes_of(service.spec), plan.survey, starts_tasks=False)


def _unfinished_update_hazard(name: str) -> Hazard:
    return Hazard(
        f"{name} may start on a node without its data, and cannot get a constraint while its update is unfinished",
        f"let that finish, deploy a release that works, or roll back with: swarmtui service rollback {name}",
    )
