"""Computes the quorum from what the leader reports about each manager. Docker exposes no terms, votes or log."""

from __future__ import annotations

import attrs

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.membership import majority
from swarmtui.objects.records import Node

REACHABLE = "reachable"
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

    def find_manager(self, node_id: str) -> SwarmManager | None:
        return next((manager for manager in self.managers if manager.node_id == node_id), None)


def read_manager(node: Node, status: JsonFields) -> SwarmManager:
    reachability = status.text("Reachability") or UNKNOWN
    return SwarmManager(node.id, node.name, status.text("Addr"), reachability, status.get("Leader", False))
