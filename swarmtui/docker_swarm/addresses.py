"""Explains a task that stays `New`.

Docker gives a task an address in each of its networks before it schedules the task. If that fails, it only writes to
the leader's log, and tries again once an address is free. So the cause cannot be proved, and no status word changes.
"""

from collections.abc import Iterable, Mapping, Sequence

import attrs
from msgspec import Struct

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.states import PublishMode, TaskState

NEW_TOO_LONG_S = 30.0


class SwarmNetwork(Struct, frozen=True):
    """A network whose addresses the managers give out."""

    id: str
    name: str
    subnets: Sequence[str]
    is_ingress: bool


def read_networks(listing: Iterable[Mapping[str, object]]) -> list[SwarmNetwork]:
    networks = []
    for fields in map(JsonFields, listing):
        subnets = [config.text("Subnet") for config in fields["IPAM"].object_list("Config")]
        if fields.text("Scope") == "swarm" and subnets:
            networks.append(SwarmNetwork(fields.text("Id"), fields.text("Name"), subnets, fields.get("Ingress", False)))
    return networks


def lacks_addresses(task: Task, now: float) -> bool:
    """Whether the task has been `New` for too long. `now` is by the manager's clock."""
    return task.status.state is TaskState.NEW and is_runnable(task) and now - task.created_at >= NEW_TOO_LONG_S


def with_address_advice(task: Task, networks: Iterable[SwarmNetwork]) -> Task:
    """Return a task that lacks its addresses, with the networks that may be full in its `advice`."""
    targets = {attachment.network.key for attachment in task.spec.container_spec.networks}  # IDs or names
    uses_ingress = any(port.publish_mode is PublishMode.INGRESS for port in task.ports)
    suspects = sorted(
        f"{network.name} ({', '.join(network.subnets)})"
        for network in networks
        if targets & {network.id, network.name} or (network.is_ingress and uses_ingress)
    )
    advice = "the log of Docker on the leader says why"
    if suspects:
        advice = (
            f"the usual cause is a full network: {' or '.join(suspects)}; run fewer tasks in it, or use a larger one"
        )
    return attrs.evolve(task, status=attrs.evolve(task.status, advice=advice))
