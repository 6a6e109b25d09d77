"""Makes the rows of a picture: those of its past steps, and those of its messages in flight."""

from functools import lru_cache

from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.console.raft_screen.picture import Flight, RaftPicture
from swarmtui.console.raft_screen.rows.merging import MergedRows
from swarmtui.console.raft_screen.rows.of_message import message_row
from swarmtui.console.raft_screen.rows.of_step import Past, rows_of_step
from swarmtui.console.raft_screen.rows.routine import with_routine_folded
from swarmtui.console.raft_screen.rows.row import Row
from swarmtui.steps.step import Power, Step

STEPS_READ_MAX = 600  # before the position; their rows fill any screen, unless nearly all are folded


def past_rows(picture: RaftPicture) -> list[Row]:
    """Return the rows of the steps up to the picture's position, oldest first."""
    past = Past(
        history=picture.history,
        history_version=picture.history.version,
        position=picture.position,
        rows_from=picture.rows_from,
        includes=picture.includes,
        current=picture.current,
        folds=picture.folds,
        key=picture.key,
        overdue=picture.overdue,
        names=tuple(picture.names),
    )
    return _rows_of(past)


@lru_cache(maxsize=1)  # Timers and flights redraw the screen far more often than its past changes.
def _rows_of(past: Past) -> list[Row]:
    history = past.history
    first = max(0, past.rows_from, past.position - STEPS_READ_MAX)
    down = frozenset(name for name in past.names if history.power_at(name, first - 1) != Power.RUNNING)
    merged = MergedRows()
    for position in range(first, past.position + 1):
        step = history.steps[position]
        down = _down_after(step, down)
        if past.includes is not None and not past.includes(step):
            continue
        rows = rows_of_step(past, step, is_current=position == past.current)
        for row in rows:
            row.positions = [position]
            row.down = down
        merged.add_step(step, rows)
    return with_routine_folded(merged.rows, past.current) if past.folds else merged.rows


def _down_after(step: Step, down: frozenset[str]) -> frozenset[str]:
    """A node that receives a message runs, even if the host reports a moment later that it has resumed it."""
    if step.power == Power.RUNNING or (step.received is not None and step.node in down):
        return down - {step.node}
    return down | {step.node} if step.power else down


def flight_rows(picture: RaftPicture) -> list[Row]:
    """Return the rows of the messages that have not arrived yet. Equal ones share a row, unless one is selected."""
    rows: list[Row] = []
    down = frozenset(manager.name for manager in picture.managers if not manager.condition.is_responding)
    for flight in picture.flights:
        row = _flight_row(flight, picture)
        row.down = down
        same = next((other for other in rows if other.group == row.group), None)
        if same is None or picture.selected_flight:
            rows.append(row)
        else:
            same.arrows += row.arrows
    return rows


def _flight_row(flight: Flight, picture: RaftPicture) -> Row:
    message = flight.message
    row = message_row(message, picture.history, Delivery.UNKNOWN, "" if picture.selected_flight else "in flight")
    row.arrows = [Arrow(message.source, message.target, Delivery.UNKNOWN, flight.progress)]
    row.serial = message.serial
    return row
