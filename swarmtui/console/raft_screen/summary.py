"""Says in a sentence or two what the user did last and what came of it, for a live screen that has come to rest."""

from collections.abc import Sequence

from swarmtui.console.step_rows.row import Repeats, Row, RowKind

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
