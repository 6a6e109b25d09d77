"""The addresses a node connects to: the managers and, on the leader, nodes that have lost contact with them.

Where the managers listen is told by the host at the start, by the leader's orders, and on a manager by the log. The log is
right in the long run; what the host handed over is newer where a node moved while there was no leader, and holds for a node
until the log has another address for it than when we started.

A worker that was cut off, or paused, while the managers were replaced knows the old ones alone. Where one of those still runs
it passes on who manages now; where none does, only the leader knows both sides. So it dials the nodes that it counts as down.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.dispatch import Assignment, SessionEnded
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeState
from swarmtui.store import Store


class Members(Protocol):
    """What a manager's side knows."""

    @property
    def is_member(self) -> bool: ...
    def addresses(self) -> dict[str, str]: ...


class ManagerAddresses:
    """Addresses of managers by node id."""

    def __init__(self, handed_over: Mapping[str, str]) -> None:
        self._told: dict[str, str] = dict(handed_over)
        self._told_at = (0, 0)
        self._handed = dict(handed_over)
        self._logged: dict[str, str] = {}

    def told(self, order: Assignment | SessionEnded) -> bool:
        """The leader names the managers, or who heard it later than we; True if they are others than before. An older
        leader's word counts no more."""
        at = (order.term, order.index)
        if not order.managers or at < self._told_at:
            return False
        before, self._told, self._told_at = self._told, dict(order.managers), at
        return before != self._told

    def directions(self, session: str, reason: str) -> SessionEnded:
        """For an agent that takes us for a manager."""
        term, index = self._told_at
        return SessionEnded(session, reason, term=term, index=index, managers=self._told)

    def to_dial(self, side: Members | None) -> dict[str, str]:
        """By node id. A member dials the members; anybody else every manager that it has heard of."""
        if side is None:
            return dict(self._told)
        logged = side.addresses()
        for node_id, address in logged.items():
            if self._logged.get(node_id, address) != address:
                self._handed.pop(node_id, None)
        self._logged = logged
        members = {**logged, **{id: address for id, address in self._handed.items() if id in logged}}
        return members if side.is_member else {**self._told, **members}


class LostNodes:
    """`addresses` by node id: none while this manager does not lead."""

    def __init__(self, store: Store, changed: Callable[[], None]) -> None:
        self._store = store
        self._changed = changed
        self.addresses: dict[str, str] = {}

    async def watch(self) -> None:
        """While this manager leads, until cancelled."""
        wakeup = Wakeup()
        watch = self._store.watch(tables=[Node.TABLE])
        watch.wake = wakeup.ring
        try:
            while True:
                self._set({node.id: node.status.address for node in self._store.all(Node) if _is_lost(node)})
                await wakeup.heard()
                watch.take()
        finally:
            watch.close()
            self._set({})

    def _set(self, addresses: dict[str, str]) -> None:
        if addresses != self.addresses:
            self.addresses = addresses
            self._changed()


def _is_lost(node: Node) -> bool:
    return node.status.state is NodeState.DOWN and bool(node.status.address)
