"""Describes injected network faults, and decides how they affect the traffic between two tasks. Does no I/O.

A fault separates *sides*, and each side is a set of *ends*: nodes, services or slots. Ends are never task IDs, so a
fault also applies to tasks that start later. Traffic within one side, or with a task on no side, is not affected.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable
from typing import Self

import attrs

from swarmtui.objects.records import Task

NODE_ROLES = ("leader", "follower", "worker")  # arguments that select a node by its role


class EndKind(enum.StrEnum):
    NODE = "node"
    SERVICE = "service"


@attrs.frozen
class End:
    """A node, a service, or one `slot` of a service, by name. A global service's slots are the names of its nodes."""

    kind: EndKind
    name: str
    slot: str = ""

    def __str__(self) -> str:
        return f"{self.name}.{self.slot}" if self.slot else self.name

    def includes(self, other: End) -> bool:
        return other == self or attrs.evolve(other, slot="") == self


@attrs.frozen
class Place:
    """The names of a task's node, service and slot, by which faults select it."""

    node: str
    service: str
    slot: str

    @classmethod
    def of(cls, task: Task, node_name: str) -> Self:
        return cls(node_name, task.service_name, str(task.slot or node_name))

    def __str__(self) -> str:
        return f"{self.service}.{self.slot}"

    @property
    def ends(self) -> tuple[End, End, End]:
        """The task's slot, service and node, as the `End`s that a fault can name."""
        service = End(EndKind.SERVICE, self.service)
        return End(EndKind.SERVICE, self.service, self.slot), service, End(EndKind.NODE, self.node)


@attrs.frozen
class Delay:
    """The time that data takes in one direction: `delay_ms`, plus or minus up to `jitter_ms`."""

    delay_ms: float = 0.0
    jitter_ms: float = 0.0


@attrs.frozen
class TrafficRule:
    """One network fault, which cuts the traffic between its `sides`, or delays it if `delay` is set."""

    sides: tuple[tuple[End, ...], ...]
    delay: Delay | None = None
    one_way: bool = False  # whether only traffic from the first side to the second is affected
    has_rest: bool = False  # whether the last side also includes every task that no side names
    healed: tuple[End, ...] = ()  # ends whose tasks are exempt from this fault

    @property
    def is_between_nodes(self) -> bool:
        return any(end.kind is EndKind.NODE for side in self.sides for end in side)

    def side_index(self, place: Place) -> int | None:
        """Return the index of the task's side, or None. A named slot takes precedence over its service."""
        for end in place.ends:
            if end in self.healed:
                return None
            for index, side in enumerate(self.sides):
                if end in side:
                    return index
        return len(self.sides) - 1 if self.has_rest else None

    def separates(self, one: Place, other: Place) -> bool:
        sides = self.side_index(one), self.side_index(other)
        return None not in sides and sides[0] != sides[1]


@attrs.frozen
class Conditions:
    """The combined effect of all faults on a connection. `outbound` is the direction from caller to target."""

    is_cut: bool = False
    outbound: Delay = Delay()
    inbound: Delay = Delay()


def conditions_between(rules: Iterable[TrafficRule], caller: Place | None, target: Place) -> Conditions:
    """Combine the rules, given oldest first. An unidentified `caller` (None) is assumed to be on another side.

    Any cut blocks both directions, because TCP needs both. Of several delays, the latest applies.
    """
    found = Conditions()
    for rule in rules:
        side = rule.side_index(target)
        if side is None or (caller is not None and not rule.separates(caller, target)):
            continue
        if rule.delay is None:
            found = attrs.evolve(found, is_cut=True)
            continue
        if not rule.one_way or side == 1:
            found = attrs.evolve(found, outbound=rule.delay)
        if not rule.one_way or side == 0:
            found = attrs.evolve(found, inbound=rule.delay)
    return found
