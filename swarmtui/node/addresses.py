"""The addresses that a node dials: the managers and, on the leader, nodes that have lost contact with them.

A node learns the managers' addresses from the host at startup, from the leader's assignments and, on a manager, from
the log. The log is authoritative, but the host's address is newer if a node moved while there was no leader. So the
host's address is used until the log's address for that node changes.

A worker that was cut off or paused while all managers were replaced knows only the former managers. If one of them
still runs, it redirects the worker. Otherwise the worker cannot find the leader, so the leader dials every node that is
marked down.
"""

from collections.abc import Callable, Mapping
from typing import Protocol

from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.dispatch import Assignment, SessionEnded
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeState
from swarmtui.store import Store


class MemberView(Protocol):
    """A manager's view of the Raft membership."""

    @property
    def includes_this_node(self) -> bool: ...
    def addresses(self) -> dict[str, str]: ...


class ManagerAddresses:
    """The managers' addresses, keyed by node ID. `from_host` are those that the host passed at startup."""

    def __init__(self, from_host: Mapping[str, str]) -> None:
        self._announced: dict[str, str] = dict(from_host)  # as last listed by a leader; at first, by the host
        self._announced_at = (0, 0)  # the term and index of that list
        self._from_host = dict(from_host)
        self._from_log: dict[str, str] = {}  # the log's addresses when they were last read, to notice a change

    def update(self, message: Assignment | SessionEnded) -> bool:
        """Adopt the managers listed in a message, unless a newer list is known. Return whether they changed."""
        position = (message.term, message.index)
        if not message.managers or position < self._announced_at:
            return False
        previous = self._announced
        self._announced = dict(message.managers)
        self._announced_at = position
        return previous != self._announced

    def redirect_message(self, session: str, reason: str) -> SessionEnded:
        """Return a message that redirects an agent to the current managers, because this node is not a manager."""
        term, index = self._announced_at
        return SessionEnded(session, reason, term=term, index=index, managers=self._announced)

    def addresses_to_dial(self, membership: MemberView | None) -> dict[str, str]:
        """Return addresses by node ID. A Raft member dials the other members; any other node, all known managers."""
        if membership is None:
            return dict(self._announced)
        logged = membership.addresses()
        for node_id, address in logged.items():
            has_changed_in_log = self._from_log.get(node_id, address) != address
            if has_changed_in_log:
                self._from_host.pop(node_id, None)
        self._from_log = logged
        host_addresses = {id: address for id, address in self._from_host.items() if id in logged}
        members = {**logged, **host_addresses}
        return members if membership.includes_this_node else {**self._announced, **members}


class LostNodes:
    """The `addresses` of the nodes that are marked down, keyed by node ID. Empty unless this node is the leader."""

    def __init__(self, store: Store, on_change: Callable[[], None]) -> None:
        self._store = store
        self._on_change = on_change
        self.addresses: dict[str, str] = {}

    async def watch(self) -> None:
        """Keep `addresses` up to date until cancelled. Runs only on the leader."""
        wakeup = Wakeup()
        watch = self._store.watch(tables=[Node.TABLE])
        watch.on_changes = wakeup.set
        try:
            while True:
                self._set_addresses({node.id: node.status.address for node in self._store.all(Node) if _is_down(node)})
                await wakeup.wait()
                watch.take()
        finally:
            watch.close()
            self._set_addresses({})

    def _set_addresses(self, addresses: dict[str, str]) -> None:
        if addresses != self.addresses:
            self.addresses = addresses
            self._on_change()


def _is_down(node: Node) -> bool:
    return node.status.state is NodeState.DOWN and bool(node.status.address)
