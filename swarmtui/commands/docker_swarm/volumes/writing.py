"""Writes the labels of nodes and the pins of services, before the change that needs them.

Docker's rollback returns to the previous spec, so that must have the pin too. A pin is therefore written alone, and the
change follows it. That is not possible for a job, which any write runs again, nor during an update, which any write
resumes. There the pin goes with the change.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from swarmtui.commands.docker_swarm.patching import write_change
from swarmtui.commands.docker_swarm.paused_updates import find_failed_updates
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.changes import begin_change
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.spec_fields import Field
from swarmtui.objects.records import Node, Service
from swarmtui.objects.states import UpdateState
from swarmtui.objects.volume_pins import LABEL_VALUE, label_of, pin_of, with_pins
from swarmtui.util.prose import join_names

CONSTRAINTS = ("TaskTemplate", "Placement", "Constraints")


async def find_unpinnable(swarm: DockerSwarm, services: Sequence[Mapping[str, Any]]) -> set[str]:
    """Return the names of the services, given as Docker's JSON, whose pin cannot be written alone."""
    names = set(await find_failed_updates(swarm, services))
    for service in services:
        state = JsonFields(service)["UpdateStatus"].text("State")
        is_job = any(mode.endswith("Job") for mode in service["Spec"]["Mode"])
        if is_job or state in (UpdateState.UPDATING, UpdateState.ROLLBACK_STARTED):
            names.add(service["Spec"]["Name"])
    return names


def describe_pins(name: str, keys: Iterable[str]) -> str:
    return f"keep {name} with its data by the constraint {join_names(map(pin_of, sorted(keys)))}"


def unpinned_rollback_hazard(name: str) -> Hazard:
    return Hazard(
        f"if this update fails, Docker returns to a spec that does not keep {name} with its data",
        f"first let its present update finish, or undo that with: swarmtui service rollback {name}",
    )


async def write_labels(context: Context, pins: PinPlan) -> None:
    for node in pins.survey.nodes:
        values: dict[Field, str | None] = {}
        for key, nodes in pins.survey.disproved.items():
            if node.id in {other.id for other in nodes}:
                values["Labels", label_of(key)] = None
        for key in pins.new_labels.get(node.id, ()):
            values["Labels", label_of(key)] = LABEL_VALUE
        if values:
            change = await begin_change(context.swarm, Node.TABLE, node.id, node.name)
            await write_change(context, change.with_values(values))


async def write_pins(context: Context, service: Service, keys: Sequence[str], *, is_last_write: bool = False) -> None:
    """Add the pins that the service lacks. If no change follows, a second write gives them to the previous spec."""
    change = await begin_change(context.swarm, Service.TABLE, service.id, service.name)
    change = change.with_values({CONSTRAINTS: with_pins(change.old_value(CONSTRAINTS) or [], keys)})
    if not change.is_needed:
        return
    await write_change(context, change)
    if is_last_write:
        await write_change(context, await begin_change(context.swarm, Service.TABLE, service.id, service.name))
