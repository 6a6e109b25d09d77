"""Computes the quorum from what the leader reports about each manager. Docker exposes no terms, votes or log."""

from collections.abc import Sequence

import attrs

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.membership import majority
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeState

REACHABLE = "reachable"
UNREACHABLE = "unreachable"
UNKNOWN = "unknown"


@attrs.frozen
class SwarmManager:
    """A manager as the leader sees it. `reachability` is `reachable`, `unreachable` or `unknown`."""

    node_id: str
    name: str
    address: str = ""
    reachability: str = REACHABLE
    is_leader: bool = False


@attrs.frozen
class SwarmQuorum:
    managers: tuple[SwarmManager, ...] = ()

    @property
    def total(self) -> int:
        return len(self.managers)

    @property
    def majority(self) -> int:
        return majority(self.total)

    @property
    def reachable(self) -> int:
        return sum(manager.reachability == REACHABLE for manager in self.managers)

    @property
    def is_held(self) -> bool:
        """Whether a majority of the managers is reachable."""
        return self.reachable >= self.majority

    @property
    def leader(self) -> SwarmManager | None:
        return next((manager for manager in self.managers if manager.is_leader), None)

    @property
    def addresses(self) -> dict[str, str]:
        """The managers' addresses, by node ID."""
        return {manager.node_id: manager.address for manager in self.managers}

    def find_manager(self, node_id: str) -> SwarmManager | None:
        return next((manager for manager in self.managers if manager.node_id == node_id), None)


def read_quorum(entries: Sequence[tuple[Node, JsonFields]]) -> SwarmQuorum:
    """Convert the managers' nodes, each with its `ManagerStatus`. Only one entry of an address stays reachable.

    A manager that has left and joined again at its old address is listed twice. Docker calls both entries reachable,
    because the address answers. Both count towards the quorum's size, but the machine has one vote.
    """
    nodes = {node.id: node for node, _ in entries}
    managers = {node.id: _read_manager(node, status) for node, status in entries}

    def signs_of_life(manager: SwarmManager) -> tuple[bool, bool, float]:
        node = nodes[manager.node_id]
        return manager.is_leader, node.status.state is not NodeState.DOWN, node.created_at

    reachable = [manager for manager in managers.values() if manager.reachability == REACHABLE and manager.address]
    counted_addresses = set()
    for manager in sorted(reachable, key=signs_of_life, reverse=True):
        if manager.address in counted_addresses:
            managers[manager.node_id] = attrs.evolve(manager, reachability=UNREACHABLE)
        counted_addresses.add(manager.address)
    return SwarmQuorum(tuple(managers.values()))


def _read_manager(node: Node, status: JsonFields) -> SwarmManager:
    reachability = status.text("Reachability") or UNKNOWN
    return SwarmManager(node.id, node.name, status.text("Addr"), reachability, status.get("Leader", False))
