"""Says briefly which tasks went to which nodes, for the rows of "What happened"."""

from collections.abc import Iterable, Sequence

from swarmtui.console.model.task_moves import TaskMove
from swarmtui.util.natural_order import natural_sort_key

NAMED_MAX = 3


def first_few(texts: Sequence[str]) -> str:
    """Join the first NAMED_MAX texts, and count the others: `a, b, c and 2 more`."""
    named = ", ".join(texts[:NAMED_MAX])
    if len(texts) <= NAMED_MAX:
        return named
    return f"{named} and {len(texts) - NAMED_MAX} more"


def describe_moves(moves: Iterable[TaskMove]) -> list[str]:
    """Return a step such as `web.2 moved from n1 to n3, db.1 to n4`, or none if nothing has moved."""
    texts: list[str] = []
    source = ""
    for move in sorted(moves, key=lambda move: (natural_sort_key(move.source), natural_sort_key(move.name))):
        verb = "" if texts else " moved"
        origin = "" if move.source == source else f" from {move.source}"
        texts.append(f"{move.name}{verb}{origin} to {move.target}")
        source = move.source
    return [first_few(texts)] if texts else []


def nodes_of_moves(moves: Iterable[TaskMove]) -> tuple[str, ...]:
    return tuple(node for move in moves for node in (move.source, move.target))
