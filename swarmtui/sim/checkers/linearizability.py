"""Checks whether a history of operations is linearizable.

This is the search of Wing and Gong with Lowe's memoization, as in Porcupine. Each key is checked separately, because
linearizability is local (Herlihy and Wing). The search places operations in a sequential order: the next may be any
that began before the earliest end of those not yet placed. The same placed operations and state are never revisited.

These optimizations do not change the result. An "open" write is one with an unknown outcome.
- An operation that fits the current state and changes nothing is placed at once; placing it later never helps.
- Writes are tried in version order, which is their order in a correct history.
- An open write whose unique value was read gets the version that was read with it.
- An open write may happen arbitrarily late or never, so it is placed only right before an operation that needs it, or
  that would otherwise attribute its version to an earlier open write.
- Of several open writes that no response distinguishes, only the first is tried.

After STEPS_MAX steps the verdict is UNDECIDED.
"""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

import attrs

from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind
from swarmtui.sim.checkers.register import KeyRegister, apply_operation

STEPS_MAX = 400_000  # placements tried per key


class LinearizabilityVerdict(enum.StrEnum):
    LINEARIZABLE = "linearizable"
    VIOLATED = "violated"
    UNDECIDED = "undecided"


@attrs.frozen
class Judgement:
    """The result of checking one key.

    `order` is a valid linearization, or else the longest valid prefix found. `register` is the state after it, and
    `stuck` lists the operations that began early enough to come next but are impossible in that state.
    """

    key: str
    verdict: LinearizabilityVerdict
    steps: int
    order: tuple[Operation, ...] = ()
    register: KeyRegister = KeyRegister()
    stuck: tuple[Operation, ...] = ()


def check_history(history: Iterable[Operation], steps_max: int = STEPS_MAX) -> list[Judgement]:
    """Check each key separately, and return the results sorted by key."""
    by_key: dict[str, list[Operation]] = {}
    for operation in history:
        by_key.setdefault(operation.key, []).append(operation)
    return [check_key_history(by_key[key], steps_max) for key in sorted(by_key)]


def check_key_history(operations: Sequence[Operation], steps_max: int = STEPS_MAX) -> Judgement:
    """Check the operations on one key, which may be given in any order."""
    key = operations[0].key if operations else ""
    relevant = [one for one in operations if one.may_have_written or not one.has_unknown_outcome]
    search = _OrderSearch(_infer_write_versions(relevant), steps_max)
    verdict = search.run()
    return Judgement(key, verdict, search.steps, tuple(search.best_order), search.best_register, tuple(search.stuck))


def find_misordered_versions(history: Iterable[Operation]) -> tuple[Operation, Operation] | None:
    """Return the first pair of operations whose versions contradict real time, or None.

    Versions are indexes of one log, so a write has a higher version than any operation that ended before it began, even
    on another key.
    """
    operations = [one for one in history if one.ending is OperationEnding.DONE and one.version]
    ended = sorted(operations, key=lambda one: one.ended)
    highest: Operation | None = None
    position = 0
    for later in sorted(operations, key=lambda one: one.began):
        while ended[position].ended < later.began:
            if highest is None or (ended[position].version or 0) > (highest.version or 0):
                highest = ended[position]
            position += 1
        if later.may_have_written and highest is not None and (later.version or 0) <= (highest.version or 0):
            return highest, later
    return None


# ------------------------------------------------------------------------------------------------- unknown outcomes


def _infer_write_versions(operations: Sequence[Operation]) -> list[Operation]:
    """Infer the version of each write with an unknown outcome from a read of its value, if that value is unique."""
    writers = Counter(one.value for one in operations if one.may_have_written)
    read = {one.value: one.version for one in operations if one.kind is OperationKind.GET and one.value is not None}
    return [
        attrs.evolve(one, version=read[one.value])
        if one.has_unknown_outcome and one.value in read and writers[one.value] == 1
        else one
        for one in operations
    ]


# ------------------------------------------------------------------------------------------------------- the search


@attrs.define
class _Frame:
    """A state of the search, with the placements that remain to be tried from it.

    `placed_known` and `placed_unknown` are bit sets of the placed operations with a known and an unknown outcome.
    `first_unplaced` is an index into the operations with a known outcome. `depth` counts the placed operations.
    """

    placed_known: int
    placed_unknown: int
    first_unplaced: int
    register: KeyRegister
    depth: int
    choices: list[tuple[bool, int, KeyRegister]]


class _OrderSearch:
    """A depth-first search for a valid order. Operations with an unknown outcome (`open`) may be left out of it."""

    def __init__(self, operations: Sequence[Operation], steps_max: int) -> None:
        ordered = sorted(operations, key=lambda one: (one.began, one.ended))
        self.closed = [one for one in ordered if not one.has_unknown_outcome]
        self.open = [one for one in ordered if one.has_unknown_outcome]
        self.steps = 0
        self.steps_max = steps_max
        self.order: list[Operation] = []
        self.best_order: list[Operation] = []
        self.best_register = KeyRegister()
        self.stuck: list[Operation] = []
        self._read = {one.value for one in self.closed if one.kind is OperationKind.GET}
        self._visited: set[tuple[int, int, KeyRegister]] = set()

    def run(self) -> LinearizabilityVerdict:
        first = self._build_next_frame(0, 0, 0, KeyRegister(), 0)
        stack = [] if first is None else [first]
        while stack:
            frame = stack[-1]
            if frame.first_unplaced == len(self.closed):
                self.best_order, self.stuck = self.order, []
                return LinearizabilityVerdict.LINEARIZABLE
            if self.steps > self.steps_max:
                return LinearizabilityVerdict.UNDECIDED
            if not frame.choices:
                stack.pop()
                continue
            is_open, at, register = frame.choices.pop()
            del self.order[frame.depth :]
            self.order.append((self.open if is_open else self.closed)[at])
            placed_known = frame.placed_known | (0 if is_open else 1 << at)
            placed_unknown = frame.placed_unknown | (1 << at if is_open else 0)
            arrived = self._build_next_frame(
                placed_known, placed_unknown, frame.first_unplaced, register, frame.depth + 1
            )
            if arrived is not None:
                stack.append(arrived)
        return LinearizabilityVerdict.VIOLATED

    def _build_next_frame(
        self, placed_known: int, placed_unknown: int, first_unplaced: int, register: KeyRegister, depth: int
    ) -> _Frame | None:
        """Place all operations that change nothing and return the resulting frame, or None if it was visited before."""
        closed = self.closed
        while True:
            while first_unplaced < len(closed) and placed_known >> first_unplaced & 1:
                first_unplaced += 1
            candidates, earliest_end = self._candidates_and_earliest_end(placed_known, first_unplaced)
            idle = [at for at in candidates if apply_operation(register, closed[at]) == register]
            self.steps += len(candidates)
            if not idle:
                break
            for at in idle:
                placed_known |= 1 << at
                self.order.append(closed[at])
            depth += len(idle)
        met = (placed_known, placed_unknown, register)
        if met in self._visited:
            return None
        self._visited.add(met)
        if depth > len(self.best_order) or not self.stuck:
            self.best_order, self.best_register = list(self.order), register
            self.stuck = [closed[at] for at in candidates]
        choices = self._next_operations_to_try(candidates, earliest_end, placed_unknown, register)
        return _Frame(placed_known, placed_unknown, first_unplaced, register, depth, choices)

    def _candidates_and_earliest_end(self, placed_known: int, first_unplaced: int) -> tuple[list[int], float]:
        """Return the operations that began early enough to come next, and the earliest end of any unplaced one."""
        earliest_end = float("inf")
        found: list[int] = []
        for at in range(first_unplaced, len(self.closed)):
            one = self.closed[at]
            if one.began > earliest_end:
                break
            if not placed_known >> at & 1:
                found.append(at)
                earliest_end = min(earliest_end, one.ended)
        return [at for at in found if self.closed[at].began <= earliest_end], earliest_end

    def _next_operations_to_try(
        self, candidates: list[int], earliest_end: float, placed_unknown: int, register: KeyRegister
    ) -> list[tuple[bool, int, KeyRegister]]:
        """Return the placements to try, the most likely last. Low versions and known outcomes are more likely."""
        choices: list[tuple[float, bool, float, int, KeyRegister]] = []
        for at in candidates:
            one = self.closed[at]
            after = apply_operation(register, one)
            if after is not None:
                choices.append((_version_sort_key(one), False, one.ended, at, after))
        for at in self._useful_unknown_outcome_writes(candidates, earliest_end, placed_unknown, register):
            one = self.open[at]
            after = apply_operation(register, one)
            assert after is not None
            choices.append((_version_sort_key(one), True, one.began, at, after))
        self.steps += len(choices)
        choices.sort(key=lambda choice: choice[:4], reverse=True)
        return [(is_open, at, after) for _, is_open, _, at, after in choices]

    def _useful_unknown_outcome_writes(
        self, candidates: list[int], earliest_end: float, placed_unknown: int, register: KeyRegister
    ) -> Iterator[int]:
        """Yield the index of each write with an unknown outcome that could explain another operation's result."""
        began = [
            (at, one) for at, one in enumerate(self.open) if not placed_unknown >> at & 1 and one.began <= earliest_end
        ]
        tells = register.version is None
        blocked = [self.closed[at] for at in candidates if tells or apply_operation(register, self.closed[at]) is None]
        blocked += [
            one for _, one in began if one.expected is not None and (tells or apply_operation(register, one) is None)
        ]
        alike: set[tuple[object, ...]] = set()
        for at, one in began if blocked else ():
            observed_value = one.value if one.value in self._read else None
            same = (one.kind is OperationKind.DELETE, observed_value, one.expected, one.version)
            after = None if same in alike else apply_operation(register, one)
            alike.add(same)
            if after is not None:
                self.steps += len(blocked)
                if any(apply_operation(after, other) is not None for other in blocked if other is not one):
                    yield at


def _version_sort_key(operation: Operation) -> float:
    return float("inf") if operation.version is None else operation.version
