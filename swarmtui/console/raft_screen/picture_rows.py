"""Makes the rows of a picture: those of its past steps, and those of its messages in flight."""

from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.console.raft_screen.picture import Flight, RaftPicture
from swarmtui.console.raft_screen.summary import last_action
from swarmtui.console.step_rows.kept import down_after, is_of_worker, placed
from swarmtui.console.step_rows.merging import MergedRows
from swarmtui.console.step_rows.of_message import message_row
from swarmtui.console.step_rows.of_step import Past, rows_of_step
from swarmtui.console.step_rows.row import Row

STEPS_READ_MAX = 600  # where nothing is folded, the rows of so many steps fill any screen
ROWS_CUT_MAX = 6  # the oldest rows of some steps may lack the arrows of earlier ones
OPEN_STEPS = 30  # before a selected step that is routine; about those of one write
SPARE_STEPS = 150  # the routine steps whose rows may fill the room that the others leave


def past_rows(picture: RaftPicture, room: int = 0) -> list[Row]:
    """Return the rows of the steps up to the picture's position, oldest first.

    While no key is followed, the newest routine rows fill what the others leave of `room`. Before the user has
    done anything, they get at least half of it.
    """
    position = picture.position
    if room and not picture.folds and picture.current in (None, position):
        return _newest_rows(picture, room)
    if not picture.folds or picture.includes is not None or picture.rows_from > position:
        middle = position if picture.current is None else picture.current
        first = max(0, picture.rows_from, middle - STEPS_READ_MAX)
        return _unfolded_rows(picture, first, min(position, middle + STEPS_READ_MAX))
    kept = picture.kept_rows
    kept.extend(picture.history, picture.key, position)
    last_kept = kept.steps_until(position)[-1:]
    first_routine = max(0, last_kept[0].number - picture.history.dropped + 1) if last_kept else 0

    def folded_before(end: int) -> list[Row]:
        return kept.rows_until(end - 1, _past(picture), picture.current, picture.names)

    if picture.current is not None:
        first_open = max(first_routine, position + 1 - OPEN_STEPS)
        return folded_before(first_open) + _unfolded_rows(picture, first_open, position)
    rows = folded_before(position + 1)
    spare = room - len(rows)
    if last_action(rows) is None:
        spare = max(spare, room // 2)
    if picture.key or spare <= 0:
        return rows
    routine = _unfolded_rows(picture, max(first_routine, position + 1 - SPARE_STEPS), position)[-spare:]
    return folded_before(min(row.positions[0] for row in routine)) + routine if routine else rows


def _newest_rows(picture: RaftPicture, room: int) -> list[Row]:
    """Read only as many steps as fill the room."""
    oldest = max(0, picture.rows_from, picture.position - STEPS_READ_MAX)
    count = 3 * (room + ROWS_CUT_MAX)
    while True:
        first = max(oldest, picture.position - count)
        rows = _unfolded_rows(picture, first, picture.position)
        if first == oldest or len(rows) >= room + ROWS_CUT_MAX:
            return rows
        count *= 2


def _past(picture: RaftPicture) -> Past:
    return Past(picture.history, picture.folds, picture.key, picture.includes is not None, picture.overdue)


def _unfolded_rows(picture: RaftPicture, first: int, last: int) -> list[Row]:
    past = _past(picture)
    down = picture.history.halted_at(min(first - 1, last))
    merged = MergedRows()
    for position in range(first, last + 1):
        step = picture.history.steps[position]
        down = down_after(step, down)
        if (picture.includes is None or picture.includes(step)) and not is_of_worker(step, picture.names):
            rows = rows_of_step(past, step, is_current=position == picture.current)
            merged.add_step(step, placed(rows, position, down))
    return merged.rows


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
