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
    relevant = [
        operation for operation in operations if operation.may_have_written or not operation.has_unknown_outcome
    ]
    search = _OrderSearch(_infer_write_versions(relevant), steps_max)
    verdict = search.run()
    return Judgement(key, verdict, search.steps, tuple(search.best_order), search.best_register, tuple(search.stuck))


def find_misordered_versions(history: Iterable[Operation]) -> tuple[Operation, Operation] | None:
    """Return the first pair of operations whose versions contradict real time, or None.

    Versions are indexes of one log, so a write has a higher version than any operation that ended before it began, even
    on another key.
    """
    operations = [operation for operation in history if operation.ending is OperationEnding.DONE and operation.version]
    ended = sorted(operations, key=lambda operation: operation.ended)
    highest: Operation | None = None
    position = 0
    for later in sorted(operations, key=lambda operation: operation.began):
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
    write_counts = Counter(operation.value for operation in operations if operation.may_have_written)
    reads = (operation for operation in operations if operation.kind is OperationKind.GET)
    read_versions = {read.value: read.version for read in reads if read.value is not None}
    inferred = []
    for operation in operations:
        if operation.has_unknown_outcome and operation.value in read_versions and write_counts[operation.value] == 1:
            inferred.append(attrs.evolve(operation, version=read_versions[operation.value]))
        else:
            inferred.append(operation)
    return inferred


# ------------------------------------------------------------------------------------------------------- the search


@attrs.define
class _Frame:
    """A state of the search, with the placements that remain to be tried from it.

    `placed_known` and `placed_unknown` are bit sets of the placed operations with a known and an unknown outcome.
    `first_unplaced` is an index into the operations with a known outcome. `depth` counts the placed operations.
    Each of `choices` is (whether the operation is open, its index, the register after it).
    """

    placed_known: int
    placed_unknown: int
    first_unplaced: int
    register: KeyRegister
    depth: int
    choices: list[tuple[bool, int, KeyRegister]]


class _OrderSearch:
    """A depth-first search for a valid order.

    `closed` has the operations with a known outcome, which must all be placed. `open` has the writes with an unknown
    outcome, which need not be. `order` is the order being tried. `best_order`, `best_register` and `stuck` describe the
    furthest point that the search has reached, as in `Judgement`.
    """

    def __init__(self, operations: Sequence[Operation], steps_max: int) -> None:
        ordered = sorted(operations, key=lambda operation: (operation.began, operation.ended))
        self.closed = [operation for operation in ordered if not operation.has_unknown_outcome]
        self.open = [operation for operation in ordered if operation.has_unknown_outcome]
        self.steps = 0
        self.steps_max = steps_max
        self.order: list[Operation] = []
        self.best_order: list[Operation] = []
        self.best_register = KeyRegister()
        self.stuck: list[Operation] = []
        self._read_values = {operation.value for operation in self.closed if operation.kind is OperationKind.GET}
        self._visited: set[tuple[int, int, KeyRegister]] = set()

    def run(self) -> LinearizabilityVerdict:
        first_frame = self._build_next_frame(0, 0, 0, KeyRegister(), 0)
        stack = [] if first_frame is None else [first_frame]
        while stack:
            frame = stack[-1]
            if frame.first_unplaced == len(self.closed):
                self.best_order = self.order
                self.stuck = []
                return LinearizabilityVerdict.LINEARIZABLE
            if self.steps > self.steps_max:
                return LinearizabilityVerdict.UNDECIDED
            if not frame.choices:
                stack.pop()
                continue
            is_open, index, register = frame.choices.pop()
            del self.order[frame.depth :]
            placed_known = frame.placed_known
            placed_unknown = frame.placed_unknown
            if is_open:
                self.order.append(self.open[index])
                placed_unknown |= 1 << index
            else:
                self.order.append(self.closed[index])
                placed_known |= 1 << index
            next_frame = self._build_next_frame(
                placed_known, placed_unknown, frame.first_unplaced, register, frame.depth + 1
            )
            if next_frame is not None:
                stack.append(next_frame)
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
            unchanging = [index for index in candidates if apply_operation(register, closed[index]) == register]
            self.steps += len(candidates)
            if not unchanging:
                break
            for index in unchanging:
                placed_known |= 1 << index
                self.order.append(closed[index])
            depth += len(unchanging)
        state = (placed_known, placed_unknown, register)
        if state in self._visited:
            return None
        self._visited.add(state)
        if depth > len(self.best_order) or not self.stuck:
            self.best_order = list(self.order)
            self.best_register = register
            self.stuck = [closed[index] for index in candidates]
        choices = self._next_operations_to_try(candidates, earliest_end, placed_unknown, register)
        return _Frame(placed_known, placed_unknown, first_unplaced, register, depth, choices)

    def _candidates_and_earliest_end(self, placed_known: int, first_unplaced: int) -> tuple[list[int], float]:
        """Return the operations that began early enough to come next, and the earliest end of any unplaced one."""
        earliest_end = float("inf")
        unplaced: list[int] = []
        for index in range(first_unplaced, len(self.closed)):
            operation = self.closed[index]
            if operation.began > earliest_end:
                break
            if not placed_known >> index & 1:
                unplaced.append(index)
                earliest_end = min(earliest_end, operation.ended)
        return [index for index in unplaced if self.closed[index].began <= earliest_end], earliest_end

    def _next_operations_to_try(
        self, candidates: list[int], earliest_end: float, placed_unknown: int, register: KeyRegister
    ) -> list[tuple[bool, int, KeyRegister]]:
        """Return the placements to try, the most likely last. Low versions and known outcomes are more likely."""
        choices: list[tuple[float, bool, float, int, KeyRegister]] = []
        for index in candidates:
            operation = self.closed[index]
            next_register = apply_operation(register, operation)
            if next_register is not None:
                choices.append((_version_sort_key(operation), False, operation.ended, index, next_register))
        for index in self._useful_unknown_outcome_writes(candidates, earliest_end, placed_unknown, register):
            operation = self.open[index]
            next_register = apply_operation(register, operation)
            assert next_register is not None
            choices.append((_version_sort_key(operation), True, operation.began, index, next_register))
        self.steps += len(choices)
        choices.sort(key=lambda choice: choice[:4], reverse=True)
        return [(is_open, index, next_register) for _, is_open, _, index, next_register in choices]

    def _useful_unknown_outcome_writes(
        self, candidates: list[int], earliest_end: float, placed_unknown: int, register: KeyRegister
    ) -> Iterator[int]:
        """Yield the index of each write with an unknown outcome that could explain another operation's result."""
        available_writes = [
            (index, operation)
            for index, operation in enumerate(self.open)
            if not placed_unknown >> index & 1 and operation.began <= earliest_end
        ]
        is_version_unknown = register.version is None
        # A write is worth placing only if one of these operations is possible after it. Normally they are those that
        # are impossible now. While the current version is unknown, the possible ones count too, because the version
        # that they report could be the new write's.
        blocked = [self.closed[index] for index in candidates]
        blocked += [write for _, write in available_writes if write.expected is not None]
        if not is_version_unknown:
            blocked = [operation for operation in blocked if apply_operation(register, operation) is None]
        if not blocked:
            return
        tried_signatures: set[tuple[object, ...]] = set()
        # Writes with the same signature have the same visible effect, so only the first of them is tried.
        for index, operation in available_writes:
            observed_value = operation.value if operation.value in self._read_values else None
            signature = (operation.kind is OperationKind.DELETE, observed_value, operation.expected, operation.version)
            next_register = None if signature in tried_signatures else apply_operation(register, operation)
            tried_signatures.add(signature)
            if next_register is not None:
                self.steps += len(blocked)
                if any(
                    apply_operation(next_register, other) is not None for other in blocked if other is not operation
                ):
                    yield index


def _version_sort_key(operation: Operation) -> float:
    return float("inf") if operation.version is None else operation.version
