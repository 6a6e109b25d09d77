"""Decides which clients keep a connection when the limit is reached.

Nodes and the host are always admitted: they are few, and the cluster depends on them. All other peers share a fixed
number of slots. When none is free, the identity with the most connections loses the one that has been idle longest. So
a program that leaks connections loses only its own, and reconnects when it needs to.

If none of that identity's connections is idle, one of its newest is closed, so that long-lived ones survive. If the
newcomer has that same identity, it is refused instead. The admin is never refused, because `status`, `heal` and `down`
must always work.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

import attrs
import trio

from swarmtui.util import descriptors
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import Identity
from swarmtui.wire.connection import Connection
from swarmtui.wire.rules import TOO_MANY

PLACES_MAX = 2048  # on a node; a connection takes about 50 kB
PLACES_OF_HOST_MAX = 256  # the host needs its descriptors for published ports
IDLE_S = 1.0  # a connection is idle after this long without input, if it has no call in progress
LATE_COMERS = 32  # if none is idle, the oldest of an identity's newest so many connections is closed


def slots_for(role: PeerRole) -> int:
    """Return the number of slots for a listener of this role, within the process's descriptor limit."""
    most = PLACES_OF_HOST_MAX if role is PeerRole.HOST else PLACES_MAX
    return min(most, descriptors.for_connections() // (3 if role is PeerRole.HOST else 1))


class NoSlot(Exception):
    """No slot is free. The message gives the number of connections and who holds the most."""


@attrs.frozen(eq=False)
class ConnectionSlot:
    """The slot of one admitted connection. Cancelling `scope` closes the connection."""

    connection: Connection
    scope: trio.CancelScope

    @property
    def owner(self) -> Identity:
        return self.connection.identity


class ConnectionSlots:
    """The slots of one listener, in order of arrival. `dismissed` is called with each evicted connection and why."""

    def __init__(self, most: int, dismissed: Callable[[Connection, str], None]) -> None:
        self._most = most
        self._dismissed = dismissed
        self._taken: dict[ConnectionSlot, None] = {}
        self._held: Counter[Identity] = Counter()

    def take(self, connection: Connection) -> ConnectionSlot:
        """Allocate a slot for the connection, evicting another connection if necessary. Raises NoSlot."""
        place = ConnectionSlot(connection, trio.CancelScope())
        if _has_always(place.owner):
            return place
        if len(self._taken) >= self._most:
            self._make_room(place.owner)
        self._taken[place] = None
        self._held[place.owner] += 1
        return place

    def give_back(self, place: ConnectionSlot) -> None:
        """Free the slot of a connection that is closed or closing."""
        if place in self._taken:
            del self._taken[place]
            self._held[place.owner] -= 1
            if not self._held[place.owner]:
                del self._held[place.owner]

    def _make_room(self, newcomer: Identity) -> None:
        most = max(self._held, key=lambda owner: (self._held[owner], owner == newcomer))
        whose = f"tasks on {most.name or most.node_id}" if most.role is PeerRole.TASK else str(most)
        text = f"too many connections: {len(self._taken)} open, {self._held[most]} of them from {whose}"
        leaving = self._who_leaves(most, newcomer)
        if leaving is None:
            raise NoSlot(text)
        self.give_back(leaving)
        leaving.connection.dismiss(text, TOO_MANY)
        leaving.scope.cancel()
        self._dismissed(leaving.connection, text)

    def _who_leaves(self, most: Identity, newcomer: Identity) -> ConnectionSlot | None:
        slots = [place for place in self._taken if place.owner == most]
        since = trio.current_time() - IDLE_S
        idle = [place for place in slots if not place.connection.answering and place.connection.heard_at < since]
        if idle:
            return min(idle, key=lambda place: place.connection.heard_at)
        if most == newcomer and newcomer.role is not PeerRole.ADMIN:
            return None
        return slots[-LATE_COMERS:][0]


def _has_always(owner: Identity) -> bool:
    return owner.is_node or owner.role is PeerRole.HOST
