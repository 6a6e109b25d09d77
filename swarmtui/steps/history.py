"""Keeps the steps of all nodes in one order. A *position* is the index of a step in that order, or -1 before all."""

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict, deque
from collections.abc import Collection, Iterable
from itertools import islice
from operator import attrgetter
from sys import intern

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

ADDITIONS_KEPT = 20_000  # for `first_changed_since`
EARLIER_ENTRIES_KEPT = 200  # before those of the oldest step
WRITES_KEPT = 12  # of each key

_KEY = attrgetter("stamp", "node", "text")
_STAMP = attrgetter("stamp")


class StepHistory:
    """Steps may be added in any order, and more than once.

    `added` counts the steps so far, and `dropped` those that have been forgotten, by which all positions have fallen.
    """

    def __init__(self) -> None:
        self.steps: list[Step] = []
        self.entries: dict[tuple[int, int], StepEntry] = {}  # by index and term
        self.heartbeats: dict[tuple[str, str], tuple[float, Message]] = {}  # the latest of each source and target
        self.added = 0
        self.dropped = 0
        self._additions: deque[int] = deque(maxlen=ADDITIONS_KEPT)  # where each step was put, plus `dropped`
        self._writes: dict[str, list[StepEntry]] = {}  # the last few of each key
        self._reported_until: dict[str, int] = {}  # each node's highest stamp or serial number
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
            if known is None and entry.key:
                writes = self._writes.setdefault(entry.key, [])
                insort(writes, entry, key=attrgetter("index"))
                del writes[:-WRITES_KEPT]

    def add(self, step: Step) -> None:
        position = bisect_left(self.steps, step.key, key=_KEY)
        if position < len(self.steps) and self.steps[position].key == step.key:
            return
        self.steps.insert(position, step)
        self.added += 1
        self._additions.append(self.dropped + position)
        if step.state is not None:
            self._share_parts(step, step.state)
            insort(self._with_state[step.node], step, key=_STAMP)
            serials = (message.serial for message in step.sent)
            self._reported_until[step.node] = max(self._reported_until.get(step.node, 0), step.stamp, *serials)
        if step.power:
            insort(self._with_power[step.node], step, key=_STAMP)
        if step.sides is not None:
            insort(self._with_sides, step, key=_STAMP)
        if step.received is not None and step.received.serial:
            self._arrivals[step.received.key] = step.key

    def _share_parts(self, step: Step, state: NodeState) -> None:
        """Keep one copy of what repeats from step to step, which is most of a decoded step's memory."""
        step.node = _shared(step.node)
        step.cause = _shared(step.cause)
        for message in step.sent if step.received is None else (step.received, *step.sent):
            message.kind = _shared(message.kind)
            message.source = _shared(message.source)
            message.target = _shared(message.target)
        state.role = _shared(state.role)
        state.vote = _shared(state.vote)
        state.leader = _shared(state.leader)
        state.members = self._members.setdefault(state.members, state.members)
        previous = self._previous(step)
        if previous is None or previous.state is None:
            return
        before = previous.state
        if state.terms == before.terms:
            state.terms = before.terms
        if state.votes == before.votes:
            state.votes = before.votes
        if state.progress:
            known = {peer: peer for peer in before.progress}
            state.progress = tuple([known.get(peer, peer) for peer in state.progress])

    def drop_before(self, position: int) -> None:
        """Forget the steps before `position`, except what is needed to know each node's state there."""
        dropped = self.steps[:position]
        del self.steps[:position]
        self.dropped += len(dropped)
        for step in dropped:
            if step.received is not None:
                self._arrivals.pop(step.received.key, None)
        stamp = dropped[-1].stamp if dropped else 0
        for steps in (*self._with_state.values(), *self._with_power.values(), self._with_sides):
            del steps[: max(0, bisect_left(steps, stamp, key=_STAMP) - 1)]
        self._drop_old_entries()

    def _drop_old_entries(self) -> None:
        """Keep the entries from just before the first step on, and those that a node had not committed by then."""
        states = list(self.states_at(0).values()) if self.steps else []
        first_index = max((state.commit for state in states), default=0) - EARLIER_ENTRIES_KEPT
        uncommitted = {index for state in states for index in range(state.commit + 1, state.last + 1)}

        def is_kept(entry: StepEntry) -> bool:
            return entry.index >= first_index or entry.index in uncommitted

        self.entries = {place: entry for place, entry in self.entries.items() if is_kept(entry)}
        self._writes = {key: writes for key, writes in self._writes.items() if any(map(is_kept, writes))}

    def first_changed_since(self, added: int) -> int:
        """Return the position before which nothing has been put since `self.added` had this value."""
        count = self.added - added
        if count > len(self._additions):
            return 0
        places = islice(reversed(self._additions), count)
        return max(0, min(places, default=self.dropped + len(self.steps)) - self.dropped)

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

    def last_with_causes(self, since: float, until: int, senders: Collection[str]) -> int:
        """Return the position before the first step that receives a message whose sending is still to be reported.

        Only steps after the time `since` wait, and only for these `senders`. The result is at most `until`.
        """
        reported = {name: self._reported_until.get(name, 0) for name in senders}
        all_reported_at = min(reported.values(), default=0) / STAMPS_PER_S
        for position in range(self.position_at(max(since, all_reported_at)) + 1, until + 1):
            message = self.steps[position].received
            if message is not None and message.serial > reported.get(message.source, message.serial):
                return position - 1
        return until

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

    def halted_at(self, position: int) -> frozenset[str]:
        return frozenset(node for node in self._with_power if self.power_at(node, position) != Power.RUNNING)

    def has_power_change_near(self, node: str, time: float, distance_s: float) -> bool:
        return any(abs(step.time - time) <= distance_s for step in self._with_power.get(node, ()))

    def is_starting(self, node: str, position: int) -> bool:
        """Whether the host has started the node again, and its last known state is that of its old process."""
        changes = self._with_power.get(node, [])
        count = self._latest(changes, position)
        if count < 2 or changes[count - 2].power not in (Power.KILLED, Power.STOPPED):
            return False
        start = changes[count - 1]
        steps = self._with_state.get(node, [])
        known = self._latest(steps, position)
        return start.power == Power.RUNNING and (not known or steps[known - 1].stamp < start.stamp)

    def repeats_start(self, step: Step) -> bool:
        """Whether a step is the second report of one start. The host makes one, and the node the other."""
        changes = self._with_power.get(step.node, [])
        count = bisect_left(changes, step.stamp, key=_STAMP)
        if not count or step.power != Power.RUNNING:
            return False
        previous = changes[count - 1]
        return previous.power == Power.RUNNING and (previous.state is None) != (step.state is None)

    def writes_of(self, key: str) -> list[StepEntry]:
        """Return the last few entries that put this key, including overwritten ones, oldest first."""
        return [self.entries.get((entry.index, entry.term), entry) for entry in self._writes.get(key, ())]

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


def _shared(name: str) -> str:
    return intern(name) if type(name) is str else name  # a member of an enum is shared already


def _has_gap(earlier: Step, later: Step) -> bool:
    """Whether a node has taken steps between these two. Its numbers begin again when it starts."""
    return later.cause != Cause.START and later.number != earlier.number + 1
