"""Says in a sentence or two what the user did last and what came of it, for a live screen that has come to rest."""

from collections.abc import Sequence

from swarmtui.console.step_rows.row import Repeats, Row, RowKind
from swarmtui.steps.history import StepHistory
from swarmtui.util.prose import join_names

OUTCOMES_MAX = 3


def last_action(rows: Sequence[Row]) -> int | None:
    """Return the number of the last row that a user has caused."""
    return next((number for number in reversed(range(len(rows))) if rows[number].is_action), None)


def summarize(rows: Sequence[Row]) -> str:
    """Return "" if no row is about a user's action."""
    start = last_action(rows)
    if start is None:
        return ""
    outcomes = [_clause(row) for row in rows[start + 1 :] if _is_outcome(row)]
    action = _clause(rows[start])
    if not rows[start].nodes or rows[start].entries:
        action = action[:1].upper() + action[1:]
    return f"{action}. Then {'; '.join(outcomes[-OUTCOMES_MAX:])}." if outcomes else f"{action}."


def _is_outcome(row: Row) -> bool:
    return row.kind in (RowKind.LEADER, RowKind.SETBACK) and row.repeats is Repeats.NEVER and not row.is_routine


def _clause(row: Row) -> str:
    nodes = " ".join(row.nodes)
    if row.entries:
        writes = ", ".join(f"{entry.key} = {entry.brief}" for entry in row.entries if entry.key)
        return f"a client asks {nodes} to write {writes}"
    return f"{nodes} {row.text}".lstrip()


def catch_up_sentence(rows: Sequence[Row], history: StepHistory, position: int) -> str:
    """If the last action ended a fault, name the nodes that it had left behind and that have their entries now."""
    start = last_action(rows)
    if start is None or rows[start].kind is not RowKind.HEAL or rows[start].positions[0] < 1:
        return ""
    before = rows[start].positions[0] - 1
    earlier = history.states_at(before)
    goal = max((state.commit for state in earlier.values()), default=0)
    smaller_sides = sorted(history.sides_at(before), key=lambda side: len(earlier.keys() & side))[:-1]
    absent = history.halted_at(before).union(*smaller_sides)
    states = history.states_at(position)
    names = sorted(name for name in absent & earlier.keys() if earlier[name].commit < goal <= states[name].commit)
    return f" {join_names(names)} {'has' if len(names) == 1 else 'have'} caught up." if names else ""
