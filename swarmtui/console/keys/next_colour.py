"""Chooses the colour that a key writes next, and asks before it overwrites anything else. These are pure functions."""

from collections.abc import Collection

from swarmtui.console.drawing.ink import one_line
from swarmtui.console.keys.commands import Invocation, Question
from swarmtui.console.model.value_colours import COLOUR_OF_NAME, UNSET, Value

COLOUR_KEY = "colour"
COLOURS_IN_TURN = ("red", "green", "blue", "orange", "purple", "yellow", "pink", "cyan")


def next_colour(held: Collection[Value], last_written: str) -> str:
    """Return the colour after the one that this console wrote last, which may never have been committed.

    Skip those that a manager holds, so that the write can be seen on the chips.
    """
    start = COLOURS_IN_TURN.index(last_written) + 1 if last_written else 0
    in_turn = (*COLOURS_IN_TURN[start:], *COLOURS_IN_TURN[:start])
    texts = {value.text for value in held}
    return next((colour for colour in in_turn if colour not in texts), in_turn[0])


def question_before(write: Invocation, held: Collection[Value]) -> Question | None:
    """Ask unless the managers that have answered all hold a colour, or nothing."""
    others = [value for value in held if value != UNSET and value.text.lower() not in COLOUR_OF_NAME]
    if others:
        reason = f"It holds {one_line(others[0].text)}, which is not a colour. That value will be lost."
    elif not held:
        reason = "No manager has said what it holds. Its value would be lost."
    else:
        return None
    return Question(f"Overwrite the key {COLOUR_KEY}?", "overwrite", (reason,), "", write)
