"""Decides which clients keep a connection when the limit is reached.

Nodes and the host are always admitted: they are few, and the cluster depends on them. All other peers share a fixed
number of slots. When none is free, the identity with the most connections loses the one that has been idle longest. So
a program that leaks connections loses only its own, and reconnects when it needs to.

If none of that identity's connections is idle, one of its newest is closed, so that long-lived ones survive. But if the
new connection also has that identity, the new one is refused. The admin is never refused, because `status`, `heal` and
`down` must always work.
"""

from collections import Counter
from collections.abc import Callable

import trio
from msgspec import Struct

from swarmtui.util import descriptors
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import Identity
from swarmtui.wire.connection import Connection
from swarmtui.wire.rules import TOO_MANY

SLOTS_MAX = 2048  # on a node; a connection takes about 50 kB
HOST_SLOTS_MAX = 256  # the host needs its descriptors for published ports
IDLE_S = 1.0  # a connection is idle after this long without input, if it has no call in progress
EVICTABLE_NEWEST_MAX = 32  # only this many of an identity's newest connections may be evicted while busy


def slot_limit_for(role: PeerRole) -> int:
    """Return the number of slots for a listener of this role, within the process's descriptor limit."""
    if role is PeerRole.HOST:
        return min(HOST_SLOTS_MAX, descriptors.connection_budget() // 3)
    return min(SLOTS_MAX, descriptors.connection_budget())


class NoSlot(Exception):
    """No slot is free. The message gives the number of connections and who holds the most."""


class ConnectionSlot(Struct, frozen=True, eq=False):
    """The slot of one admitted connection. Cancelling `scope` closes the connection."""

    connection: Connection
    scope: trio.CancelScope

    @property
    def owner(self) -> Identity:
        return self.connection.identity


class ConnectionSlots:
    """The slots of one listener, in order of arrival. `on_evicted` is called with each evicted connection and why."""

    def __init__(self, limit: int, on_evicted: Callable[[Connection, str], None]) -> None:
        self._limit = limit
        self._on_evicted = on_evicted
        self._taken_slots: dict[ConnectionSlot, None] = {}  # used as an ordered set
        self._counts_by_owner: Counter[Identity] = Counter()

    def allocate(self, connection: Connection) -> ConnectionSlot:
        """Allocate a slot for the connection, evicting another connection if necessary. Raises NoSlot."""
        slot = ConnectionSlot(connection, trio.CancelScope())
        if _is_always_admitted(slot.owner):
            return slot
        if len(self._taken_slots) >= self._limit:
            self._make_room(slot.owner)
        self._taken_slots[slot] = None
        self._counts_by_owner[slot.owner] += 1
        return slot

    def release(self, slot: ConnectionSlot) -> None:
        """Free the slot of a connection that is closed or closing."""
        if slot in self._taken_slots:
            del self._taken_slots[slot]
            self._counts_by_owner[slot.owner] -= 1
            if not self._counts_by_owner[slot.owner]:
                del self._counts_by_owner[slot.owner]

    def _make_room(self, newcomer: Identity) -> None:
        """Evict a connection of the identity that has the most, which on a tie is `newcomer`. Raises NoSlot."""
        top_holder = max(self._counts_by_owner, key=lambda owner: (self._counts_by_owner[owner], owner == newcomer))
        holder_name = (
            f"tasks on {top_holder.name or top_holder.node_id}" if top_holder.role is PeerRole.TASK else str(top_holder)
        )
        holder_count = self._counts_by_owner[top_holder]
        text = f"too many connections: {len(self._taken_slots)} open, {holder_count} of them from {holder_name}"
        victim = self._choose_slot_to_evict(top_holder, newcomer)
        if victim is None:
            raise NoSlot(text)
        self.release(victim)
        victim.connection.close_nowait(text, TOO_MANY)
        victim.scope.cancel()
        self._on_evicted(victim.connection, text)

    def _choose_slot_to_evict(self, top_holder: Identity, newcomer: Identity) -> ConnectionSlot | None:
        """Return the slot that `top_holder` loses, or None if the new connection is to be refused instead."""
        slots = [slot for slot in self._taken_slots if slot.owner == top_holder]
        idle_before = trio.current_time() - IDLE_S
        idle = [
            slot for slot in slots if not slot.connection.calls_in_progress and slot.connection.heard_at < idle_before
        ]
        if idle:
            return min(idle, key=lambda slot: slot.connection.heard_at)
        if top_holder == newcomer and newcomer.role is not PeerRole.ADMIN:
            return None
        return slots[-EVICTABLE_NEWEST_MAX:][0]  # the oldest of the newest connections


def _is_always_admitted(owner: Identity) -> bool:
    return owner.is_node or owner.role is PeerRole.HOST
