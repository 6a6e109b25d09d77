"""Asks docker for a deploy's specs, and makes the changes to the stack file that can be chosen only from those."""

from collections.abc import Sequence
from functools import partial

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import (
    Deployed,
    ServiceDiff,
    diff_service,
    read_deployed_stack,
)
from swarmtui.commands.docker_swarm.deploy.inputs import DeployInputs
from swarmtui.commands.docker_swarm.deploy.plan import (
    DeployPlan,
)
from swarmtui.commands.docker_swarm.deploy.ports import label_port_changes
from swarmtui.commands.docker_swarm.deploy.preview import Preview
from swarmtui.commands.docker_swarm.deploy.secrets import (
    ValueChanges,
)
from swarmtui.commands.docker_swarm.deploy.send import (
    preview_services,
)
from swarmtui.commands.docker_swarm.deploy.volumes import DeployPins, add_pins, only_adds_pins, plan_pin_writes
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan
from swarmtui.commands.framework.command import Arguments
from swarmtui.objects.credentials.finding import find_in_pairs


@attrs.frozen
class Comparison:
    """What docker would post for one version of the stack file, beside the deployed services."""

    preview: Preview
    deployed: Deployed
    diffs: Sequence[ServiceDiff]


async def settle_specs(
    inputs: DeployInputs, arguments: Arguments, plan: DeployPlan, values: ValueChanges
) -> tuple[Comparison, DeployPins]:
    """Return the final specs beside the swarm's, and how their pins are sent.

    A pin is a constraint that keeps a service on the node with its data.
    """
    swarm = inputs.context.swarm
    read_preview = partial(preview_services, inputs.context.swarm, arguments, plan, values, inputs.registries)

    # 1. The specs show which volumes need a pin. `add_pins` adds it to both the stack file and the preview.
    preview = await read_preview()
    pin_plan = await add_pins(swarm, plan, preview, inputs.namer)
    comparison = await _compare(inputs, plan, preview, pin_plan)

    # 2. The diffs show which tasks would keep their old ports. A label replaces those, and so changes the specs again.
    if to_replace := [diff.name for diff in comparison.diffs if diff.keeps_old_ports]:
        label_port_changes(plan, to_replace)
        comparison = await _compare(inputs, plan, await read_preview(), pin_plan)

    # 3. The final diffs show whether a pin goes with an update, is written by itself, or is postponed.
    pin_writes = await plan_pin_writes(swarm, plan, pin_plan, comparison.preview, comparison.diffs, comparison.deployed)
    return _without_postponed_pins(comparison, pin_writes), pin_writes


def _without_postponed_pins(comparison: Comparison, pin_writes: DeployPins) -> Comparison:
    """A postponed pin was its service's only change, so that service now counts as unchanged."""
    diffs = [
        attrs.evolve(diff, fields=(), uncertain_task_ids=frozenset()) if diff.name in pin_writes.postponed else diff
        for diff in comparison.diffs
    ]
    return attrs.evolve(comparison, diffs=diffs)


async def _compare(inputs: DeployInputs, plan: DeployPlan, preview: Preview, pin_plan: PinPlan) -> Comparison:
    specs = [preview.specs[name] for name in sorted(preview.specs)]
    networks = {network["Target"] for spec in specs for network in spec["TaskTemplate"].get("Networks", ())}
    updated = {name: service for name, service in inputs.services.items() if name in preview.specs}
    deployed = await read_deployed_stack(inputs.context.swarm, updated, networks, pin_plan)
    known_credentials = set(find_in_pairs(inputs.project.variables))  # hidden even within a command line
    diffs = []
    for spec in specs:
        diff = diff_service(spec, deployed, known_credentials)
        if plan.sends_logins and diff.fields and not only_adds_pins(diff):  # other services do not get the login
            diff = diff_service(spec, deployed, known_credentials, sends_login=True)
        diffs.append(diff)
    return Comparison(preview, deployed, diffs)
