"""Finds the secrets, configs and networks that only a service's previous spec uses.

Docker refuses to remove what a current spec uses, but not what a previous one does. It still accepts the rollback to
that spec, stops the running tasks, and cannot start new ones. A spec refers to each object by its ID, so a new object
with the same name does not help.
"""

from msgspec import Struct

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.secret_references import KINDS

NETWORK = "network"


class RollbackNeed(Struct, frozen=True, order=True):
    """An object that a rollback needs. A spec has no name for a network, so its `name` is its ID."""

    kind: str
    name: str
    id: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def read_rollback_needs(service: JsonFields) -> list[RollbackNeed]:
    """Return what may have been removed. The service's JSON must still have the IDs of its networks."""
    return sorted(_read_needs(service["PreviousSpec"]) - _read_needs(service["Spec"]))


def _read_needs(spec: JsonFields) -> set[RollbackNeed]:
    template = spec["TaskTemplate"]
    needs = set()
    for kind in KINDS:
        title = kind.title()
        for reference in template["ContainerSpec"].object_list(f"{title}s"):
            needs.add(RollbackNeed(kind, reference.text(f"{title}Name"), reference.text(f"{title}ID")))
    for network in template.object_list("Networks"):
        needs.add(RollbackNeed(NETWORK, network.text("Target"), network.text("Target")))
    return {need for need in needs if need.id}
