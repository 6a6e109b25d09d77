"""Decides which clients keep a connection when the limit is reached.

Nodes and the host always have theirs: there are few, and the cluster lives by them. All others share a number of slots.
When none is free, whichever certificate holds the most gives one up: its connection that has been idle for longest, whose
owner dials again if it has anything to say. So a program that forgets to close its connections, a task even, loses its
own, and everybody else comes in.

If all of those are at work, one that came late goes, so that who has been here for long may stay: for an admin always, since
`status`, `heal` and `down` must get through whatever else an admin runs; for anybody else unless it would be its own.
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

PLACES_MAX = 2048  # of a node; a connection costs some 50 kB
PLACES_OF_HOST_MAX = 256  # it takes orders, and needs its descriptors for published ports
IDLE_S = 1.0  # unheard and with nothing under way for so long
LATE_COMERS = 32  # of one certificate, among whom slots change when all of them are at work


def slots_for(role: PeerRole) -> int:
    """How many a listener of this role has, by what the process may have open."""
    most = PLACES_OF_HOST_MAX if role is PeerRole.HOST else PLACES_MAX
    return min(most, descriptors.for_connections() // (3 if role is PeerRole.HOST else 1))


class NoSlot(Exception):
    """Too many connections; the text says how many, and whose."""


@attrs.frozen(eq=False)
class ConnectionSlot:
    """One connection's, from its admission to its end. `scope` is cancelled to end it."""

    connection: Connection
    scope: trio.CancelScope

    @property
    def owner(self) -> Identity:
        return self.connection.identity


class ConnectionSlots:
    """Those of one listener, in order of arrival. `dismissed` is told of each connection that had to go, and why."""

    def __init__(self, most: int, dismissed: Callable[[Connection, str], None]) -> None:
        self._most = most
        self._dismissed = dismissed
        self._taken: dict[ConnectionSlot, None] = {}
        self._held: Counter[Identity] = Counter()

    def take(self, connection: Connection) -> ConnectionSlot:
        """One for this connection, from somebody else if need be. Raises NoSlot."""
        place = ConnectionSlot(connection, trio.CancelScope())
        if _has_always(place.owner):
            return place
        if len(self._taken) >= self._most:
            self._make_room(place.owner)
        self._taken[place] = None
        self._held[place.owner] += 1
        return place

    def give_back(self, place: ConnectionSlot) -> None:
        """Its connection has ended, or is about to."""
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
