"""Describes injected network faults, and decides how they affect the traffic between two tasks. Does no I/O.

A fault separates *sides*, and each side is a set of *ends*: nodes, services or slots. Ends are never task IDs, so a
fault also applies to tasks that start later. Traffic within one side, or with a task on no side, is not affected.
The callers outside the cluster count as a service named OUTSIDE, which is on a side only if the fault names it.
"""

import enum
from collections.abc import Collection, Iterable
from typing import Self

import attrs
from msgspec import Struct

from swarmtui.objects.records import Task

NODE_ROLES = ("leader", "follower", "worker")  # arguments that select a node by its role
OUTSIDE = "@outside"  # no node or service can have this name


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
        """Whether `other` is this end, or a slot of this service."""
        return other == self or attrs.evolve(other, slot="") == self


class TaskPlace(Struct, frozen=True):
    """The names of a task's node, service and slot, by which faults select it."""

    node: str
    service: str
    slot: str

    @classmethod
    def of(cls, task: Task, node_name: str) -> Self:
        return cls(node_name, task.service_name, str(task.slot or node_name))

    def __str__(self) -> str:
        return str(self.ends[0])

    @property
    def ends(self) -> tuple[End, End, End]:
        """The task's slot, service and node, as the `End`s that a fault can name."""
        service = End(EndKind.SERVICE, self.service)
        return End(EndKind.SERVICE, self.service, self.slot), service, End(EndKind.NODE, self.node)


OUTSIDE_END = End(EndKind.SERVICE, OUTSIDE)
OUTSIDE_PLACE = TaskPlace("", OUTSIDE, "")


@attrs.frozen
class Delay:
    """The time that data takes in one direction: `delay_ms`, plus or minus up to `jitter_ms`."""

    delay_ms: float = 0.0
    jitter_ms: float = 0.0


@attrs.frozen
class TrafficRule:
    """One network fault, which delays, resets or refuses the connections between its `sides`, or else cuts them."""

    sides: tuple[tuple[End, ...], ...]
    delay: Delay | None = None
    one_way: bool = False  # whether only traffic from the first side to the second is affected
    has_rest: bool = False  # whether the last side also includes every task that no side names
    healed: tuple[End, ...] = ()  # ends whose tasks are exempt from this fault
    resets: bool = False  # whether the connections that are open when the fault begins are reset
    refuses: bool = False  # whether new connections fail

    @property
    def is_cut(self) -> bool:
        return self.delay is None and not (self.resets or self.refuses)

    @property
    def has_delay(self) -> bool:
        """Whether it delays tasks. A link between nodes may only have loss."""
        return self.delay not in (None, Delay())

    @property
    def is_momentary(self) -> bool:
        """Whether the fault has no effect once it has begun."""
        return self.resets and self.delay is None and not self.refuses

    @property
    def names_outside(self) -> bool:
        return any(OUTSIDE_END in side for side in self.sides)

    @property
    def is_between_nodes(self) -> bool:
        return any(end.kind is EndKind.NODE for side in self.sides for end in side)

    def side_index(self, place: TaskPlace) -> int | None:
        """Return the index of the task's side, or None. A named slot takes precedence over its service."""
        for end in place.ends:
            if end in self.healed:
                return None
            for index, side in enumerate(self.sides):
                if end in side:
                    return index
        if self.has_rest and place != OUTSIDE_PLACE:
            return len(self.sides) - 1
        return None

    def separates(self, first: TaskPlace, second: TaskPlace) -> bool:
        sides = self.side_index(first), self.side_index(second)
        return None not in sides and sides[0] != sides[1]

    def applies_to(self, caller: TaskPlace | None, target: TaskPlace) -> bool:
        """Whether the rule separates the two. An unidentified `caller` (None) is assumed to be on another side."""
        if caller is None:
            return self.side_index(target) is not None
        return self.separates(caller, target)

    def may_separate(self, services: Collection[str], target: TaskPlace) -> bool:
        """Whether the rule separates `target` from a task of these services, in any slot and on any node."""
        if self.is_between_nodes:
            return self.side_index(target) is not None and any(name != OUTSIDE for name in services)
        slots = {"", *(end.slot for side in self.sides for end in side)}
        return any(self.separates(TaskPlace("", name, slot), target) for name in services for slot in slots)

    def covers_direction_to(self, receiver: TaskPlace) -> bool:
        """Whether the rule affects data on its way to `receiver`. A one-way rule does only for the second side."""
        return not self.one_way or self.side_index(receiver) == 1

    def refuses_calls_to(self, target: TaskPlace) -> bool:
        return self.refuses and self.covers_direction_to(target)

    def delay_for(self, target: TaskPlace, *, is_outbound: bool) -> Delay | None:
        """Return the delay between `target` and a caller on another side, or None if this direction has none.

        `is_outbound` selects the data from the caller to the target, as opposed to the target's replies.
        """
        if self.one_way and self.covers_direction_to(target) != is_outbound:
            return None
        return self.delay


class Conditions(Struct, frozen=True):
    """The combined effect of all faults on a connection. `outbound` is the direction from caller to target."""

    is_cut: bool = False
    outbound: Delay = Delay()
    inbound: Delay = Delay()
    is_refused: bool = False  # matters only to a connection that has not reached its target


def conditions_between(rules: Iterable[TrafficRule], caller: TaskPlace | None, target: TaskPlace) -> Conditions:
    """Combine the rules, given oldest first. `caller` is None if it could not be identified.

    Any cut blocks both directions, because TCP needs both. Of several delays, the latest applies.
    """
    conditions = Conditions()
    for rule in rules:
        if not rule.applies_to(caller, target):
            continue
        conditions = Conditions(
            is_cut=conditions.is_cut or rule.is_cut,
            outbound=rule.delay_for(target, is_outbound=True) or conditions.outbound,
            inbound=rule.delay_for(target, is_outbound=False) or conditions.inbound,
            is_refused=conditions.is_refused or rule.refuses_calls_to(target),
        )
    return conditions
