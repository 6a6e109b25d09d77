"""Keeps the steps of all nodes in one order. A *position* is the index of a step in that order, or -1 before all."""

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable
from operator import attrgetter

from swarmtui.steps.step import (
    STAMPS_PER_S,
    Cause,
    Members,
    Message,
    NodeState,
    Power,
    Step,
    StepBatch,
    StepEntry,
    StepKey,
)

_KEY = attrgetter("stamp", "node", "text")
_STAMP = attrgetter("stamp")


class StepHistory:
    """Steps may be added in any order, and more than once. `version` rises with every change."""

    def __init__(self) -> None:
        self.steps: list[Step] = []
        self.entries: dict[tuple[int, int], StepEntry] = {}  # by index and term
        self.heartbeats: dict[tuple[str, str], tuple[float, Message]] = {}  # the latest of each source and target
        self.version = 0
        self._with_state: defaultdict[str, list[Step]] = defaultdict(list)  # by node
        self._with_power: defaultdict[str, list[Step]] = defaultdict(list)
        self._with_sides: list[Step] = []
        self._arrivals: dict[tuple[str, int], StepKey] = {}  # by the message's key
        self._members: dict[Members, Members] = {}

    def __len__(self) -> int:
        return len(self.steps)

    # ---- growing ----

    def add_batch(self, batch: StepBatch) -> None:
        self.add_entries(batch.entries)
        for step in batch.steps:
            self.add(step)
        for sent_at, message in batch.heartbeats:
            self.heartbeats[message.source, message.target] = sent_at, message

    def add_entries(self, entries: Iterable[StepEntry]) -> None:
        for entry in entries:
            known = self.entries.get((entry.index, entry.term))
            if known is None or entry.no_change:  # only a manager that has applied it knows its outcome
                self.entries[entry.index, entry.term] = entry
                self.version += 1

    def add(self, step: Step) -> None:
        position = bisect_left(self.steps, step.key, key=_KEY)
        if position < len(self.steps) and self.steps[position].key == step.key:
            return
        self.steps.insert(position, step)
        self.version += 1
        if step.state is not None:
            # Most of a decoded state's memory is in these names.
            step.state.members = self._members.setdefault(step.state.members, step.state.members)
            insort(self._with_state[step.node], step, key=_STAMP)
        if step.power:
            insort(self._with_power[step.node], step, key=_STAMP)
        if step.sides is not None:
            insort(self._with_sides, step, key=_STAMP)
        if step.received is not None and step.received.serial:
            self._arrivals[step.received.key] = step.key

    def drop_before(self, position: int) -> None:
        """Forget the steps before `position`, except what is needed to know each node's state there."""
        dropped = self.steps[:position]
        del self.steps[:position]
        self.version += 1
        for step in dropped:
            if step.received is not None:
                self._arrivals.pop(step.received.key, None)
        stamp = dropped[-1].stamp if dropped else 0
        for steps in (*self._with_state.values(), *self._with_power.values(), self._with_sides):
            del steps[: max(0, bisect_left(steps, stamp, key=_STAMP) - 1)]
        states = [state for steps in self._with_state.values() if (state := steps[-1].state)]
        first_index = max((state.last for state in states), default=0) - len(self.steps)
        self.entries = {place: entry for place, entry in self.entries.items() if entry.index >= first_index}

    # ---- finding a position ----

    @property
    def last_position(self) -> int:
        return len(self.steps) - 1

    def position_of(self, key: StepKey) -> int:
        """Return the position of this step, or of the last one before it."""
        return bisect_right(self.steps, key, key=_KEY) - 1

    def position_at(self, time: float) -> int:
        """Return the position of the last step up to this time."""
        return bisect_right(self.steps, round(time * STAMPS_PER_S), key=_STAMP) - 1

    # ---- what holds at a position ----

    def _latest(self, steps: list[Step], position: int) -> int:
        """Return how many of these steps are at or before the position."""
        return bisect_right(steps, self.steps[position].key, key=_KEY) if position >= 0 else 0

    def states_at(self, position: int) -> dict[str, NodeState]:
        """Return each node's state after its last step up to the position."""
        states = {}
        for node, steps in self._with_state.items():
            count = self._latest(steps, position)
            if count and (state := steps[count - 1].state):
                states[node] = state
        return states

    def is_in_gap(self, node: str, position: int) -> bool:
        """Whether steps of this node that were not reported may lie between its last one and the position."""
        steps = self._with_state.get(node, [])
        count = self._latest(steps, position)
        if not count or self.steps[position] is steps[count - 1]:
            return False
        if count == len(steps):
            return steps[-1].cause == Cause.GAP
        return _has_gap(steps[count - 1], steps[count])

    def power_at(self, node: str, position: int) -> str:
        steps = self._with_power.get(node, [])
        count = self._latest(steps, position)
        return steps[count - 1].power if count else Power.RUNNING

    def sides_at(self, position: int) -> tuple[tuple[str, ...], ...]:
        count = self._latest(self._with_sides, position)
        return (self._with_sides[count - 1].sides or ()) if count else ()

    def _previous(self, step: Step) -> Step | None:
        steps = self._with_state.get(step.node, [])
        count = bisect_left(steps, step.stamp, key=_STAMP)
        return steps[count - 1] if count else None

    def state_before(self, step: Step) -> NodeState | None:
        """Return the node's state just before its step, or None if that was not reported."""
        previous = self._previous(step)
        if previous is None or step.cause == Cause.START or _has_gap(previous, step):
            return None
        return previous.state

    def follows_gap(self, step: Step) -> bool:
        previous = self._previous(step) if step.state is not None else None
        return previous is not None and _has_gap(previous, step)

    def arrival_of(self, message: Message) -> StepKey | None:
        """Return the step in which a message arrives, if its receiver has reported that."""
        return self._arrivals.get(message.key)


def _has_gap(earlier: Step, later: Step) -> bool:
    """Whether a node has taken steps between these two. Its numbers begin again when it starts."""
    return later.cause != Cause.START and later.number != earlier.number + 1
