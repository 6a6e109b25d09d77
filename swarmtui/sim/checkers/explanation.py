"""Explains a linearizability violation with a minimal set of operations.

First the history is cut at the earliest response that makes it non-linearizable; writes still in flight get an unknown
outcome. This is sound because every prefix of a linearizable history is linearizable. Then operations that change
nothing are removed as long as the violation remains. All writes stay, because removing one can make a correct history
look wrong.
"""

from collections.abc import Sequence

import attrs

from swarmtui.sim.checkers.history import NEVER, Operation, OperationEnding
from swarmtui.sim.checkers.linearizability import STEPS_MAX, Judgement, LinearizabilityVerdict, check_key_history
from swarmtui.sim.checkers.register import why_impossible

SHOWN_ORDER_MAX = 6  # how many of the last linearizable operations are shown
SHOWN_STUCK_MAX = 20


def explain(operations: Sequence[Operation], steps_max: int = STEPS_MAX) -> str:
    """Return a multi-line explanation of why the operations on one key are not linearizable."""
    smallest = shrink_history(operations, steps_max)
    judgement = check_key_history(smallest, steps_max)
    omitted_count = len(judgement.order) - SHOWN_ORDER_MAX
    lines = [
        (
            f"key {judgement.key} is not linearizable: of {len(operations)} operations these {len(smallest)} suffice "
            "to see it"
        )
    ]
    if omitted_count > 0:
        lines.append(f"  ({omitted_count} that can be ordered before)")
    lines += [f"  then {operation}" for operation in judgement.order[-SHOWN_ORDER_MAX:]]
    lines.append(f"  after that: {judgement.register}; one of these had to come next:")
    stuck_operations = _first_stuck_operations(judgement)
    lines += [f"  not  {operation}: {why_impossible(judgement.register, operation)}" for operation in stuck_operations]
    return "\n".join(lines)


def _first_stuck_operations(judgement: Judgement) -> list[Operation]:
    return sorted(judgement.stuck, key=lambda operation: operation.ended)[:SHOWN_STUCK_MAX]


def shrink_history(operations: Sequence[Operation], steps_max: int = STEPS_MAX) -> list[Operation]:
    """Reduce a non-linearizable history to a small part that is still non-linearizable."""
    history = _shortest_violating_prefix(operations, steps_max)
    size = max(1, len(history) // 2)
    while size:
        start = 0
        while start < len(history):
            writes = [operation for operation in history[start : start + size] if operation.may_have_written]
            shorter = history[:start] + writes + history[start + size :]
            if len(shorter) < len(history) and _violates_linearizability(shorter, steps_max):
                history = shorter
            else:
                start += size
        size //= 2
    return history


def _shortest_violating_prefix(operations: Sequence[Operation], steps_max: int) -> list[Operation]:
    """Bisect for the earliest response that makes the history non-linearizable, and return the history up to it."""
    ends = sorted({operation.ended for operation in operations if operation.ended != NEVER})
    low = 0
    high = len(ends) - 1
    while low < high:
        middle = (low + high) // 2
        if _violates_linearizability(history_until(operations, ends[middle]), steps_max):
            high = middle
        else:
            low = middle + 1
    return history_until(operations, ends[high])


def history_until(operations: Sequence[Operation], end: float) -> list[Operation]:
    """Return the history as it was known at `end`. Writes that were still in flight get an unknown outcome."""
    visible_operations: list[Operation] = []
    for operation in operations:
        if operation.began > end:
            continue
        if operation.ended <= end:
            visible_operations.append(operation)
        elif operation.may_have_written:
            visible_operations.append(
                attrs.evolve(operation, ended=NEVER, ending=OperationEnding.UNKNOWN, version=None)
            )
    return visible_operations


def _violates_linearizability(operations: Sequence[Operation], steps_max: int) -> bool:
    return check_key_history(operations, steps_max).verdict is LinearizabilityVerdict.VIOLATED
