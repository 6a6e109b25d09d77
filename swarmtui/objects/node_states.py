"""Says whether a node can keep its tasks. A node of None has been removed."""

from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability, NodeState


def is_down(node: Node | None) -> bool:
    """Whether the node is Down or removed, so that its processes are presumed dead."""
    return node is None or node.status.state is NodeState.DOWN


def is_drained(node: Node | None) -> bool:
    return node is not None and node.spec.availability is Availability.DRAIN


def is_down_or_drained(node: Node | None) -> bool:
    """Whether the node is removed, Down or drained, so that its tasks must move."""
    return is_down(node) or is_drained(node)


def takes_new_tasks(node: Node | None) -> bool:
    """Whether the node is active and not Down. One that is not Ready yet gets its global tasks, which then wait."""
    return node is not None and not is_down(node) and node.spec.availability is Availability.ACTIVE
