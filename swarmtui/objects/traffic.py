"""Describes network faults as tasks experience them, and decides what happens to the traffic between two tasks. Pure.

A fault separates sides, and each side is a set of ends: nodes, services or slots. No end is a task ID, so a fault also
applies to the tasks that start later. Traffic within one side, or with a task that is on no side, is not affected.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable
from typing import Self

import attrs

from swarmtui.objects.records import Task

NODE_ROLES = ("leader", "follower", "worker")  # words that mean a node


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
    """All that a fault needs to know of a task: the names of its node, service and slot."""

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
        """The ends that name this task, the most specific first."""
        service = End(EndKind.SERVICE, self.service)
        return End(EndKind.SERVICE, self.service, self.slot), service, End(EndKind.NODE, self.node)


@attrs.frozen
class Delay:
    """The time that data takes in one direction: `delay_ms`, plus or minus up to `jitter_ms`."""

    delay_ms: float = 0.0
    jitter_ms: float = 0.0


@attrs.frozen
class TrafficRule:
    """One network fault. It cuts the traffic between its `sides`, or delays it if `delay` is set."""

    sides: tuple[tuple[End, ...], ...]
    delay: Delay | None = None
    one_way: bool = False  # from the first side to the second
    has_rest: bool = False  # the tasks that no end names are on the last side
    healed: tuple[End, ...] = ()  # their tasks are on no side

    @property
    def is_between_nodes(self) -> bool:
        return any(end.kind is EndKind.NODE for side in self.sides for end in side)

    def side_of(self, place: Place) -> int | None:
        """The index of the task's side. A slot that is named counts for more than its service."""
        for end in place.ends:
            if end in self.healed:
                return None
            for index, side in enumerate(self.sides):
                if end in side:
                    return index
        return len(self.sides) - 1 if self.has_rest else None

    def separates(self, one: Place, other: Place) -> bool:
        sides = self.side_of(one), self.side_of(other)
        return None not in sides and sides[0] != sides[1]


@attrs.frozen
class Conditions:
    """What all faults together do to a connection. `outbound` is the direction from the caller to the target."""

    is_cut: bool = False
    outbound: Delay = Delay()
    inbound: Delay = Delay()


def conditions_between(rules: Iterable[TrafficRule], caller: Place | None, target: Place) -> Conditions:
    """Sums up the rules, given oldest first. Any cut stops both directions, because TCP needs both; of several delays the
    latest counts. A caller of None could not be identified, and is taken to be on another side than the target."""
    found = Conditions()
    for rule in rules:
        side = rule.side_of(target)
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
