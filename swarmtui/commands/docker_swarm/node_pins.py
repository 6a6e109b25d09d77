"""Keeps services with their data when a node is drained, activated, or given other labels or another role."""

from collections.abc import Collection, Mapping, Sequence

import attrs

from swarmtui.commands.docker_swarm.volumes.node_moves import judge_moves, predict_move
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, plan_pins
from swarmtui.commands.docker_swarm.volumes.survey import review_losses, survey_volumes
from swarmtui.commands.docker_swarm.volumes.writing import describe_pins, find_unpinnable, write_labels, write_pins
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.objects.records import Node, Service
from swarmtui.objects.volume_pins import with_constraints, with_pins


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
    pins, moves, hazards = judge_moves(moves, pins, snapshot.nodes)

    keys = {spec.name: missing for spec in specs if (missing := pins.missing_pins(spec))}
    unpinned = [await swarm.get(f"/services/{service.id}") for service in snapshot.services if service.name in keys]
    for name in sorted(await find_unpinnable(swarm, unpinned)):
        del keys[name]
        hazards.append(_unfinished_update_hazard(name))
    lines = [
        f"{describe_pins(name, keys[name])}, which overwrites the spec that a rollback returns to" for name in keys
    ]
    findings = Findings(hazards, [*pins.describe_labels(), *lines])
    return NodePins(findings + await review_losses(swarm, pins, moves), pins, keys)


def _unfinished_update_hazard(name: str) -> Hazard:
    return Hazard(
        f"{name} may start on a node without its data, and cannot get a constraint while its update is unfinished",
        f"let that finish, deploy a release that works, or roll back with: swarmtui service rollback {name}",
    )
