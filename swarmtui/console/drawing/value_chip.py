"""Draws a manager's value of a key as a chip: a short text on the value's colour.

Different values have different texts at any width, so that chips can be read without their colours.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial

import attrs
from rich.cells import cell_len, set_cell_size

from swarmtui.console.drawing.ink import Line, Pen, fit_to_width, one_line
from swarmtui.console.model.value_colours import UNSET, Value, ValueColours

TALL_CHIP_ROWS = 3
CHIP_EDGES = 2
CHIP_PADDING = 4  # around the text
UNSURE = "?"
UNSET_TEXT = "unset"


@attrs.frozen
class Chip:
    """`colour` is "" for a key that does not exist. The chip of a manager that may be out of date `is_dim`."""

    text: str
    colour: str
    is_dim: bool = False


def make_chips(
    values: Mapping[str, Value], colours: ValueColours, width: int, unsure: Iterable[str] = ()
) -> dict[str, Chip]:
    """Return a chip of at most `width` cells for each manager in `values`. Those in `unsure` are dim, and get a `?`."""
    marked = values.keys() & set(unsure)
    room = width - CHIP_EDGES - (len(UNSURE) if marked else 0)
    texts = _distinct_texts([value for value in (*colours, UNSET) if value in values.values()], room)
    return {
        name: Chip(texts[value] + (UNSURE if name in marked else ""), colours.get(value, ""), is_dim=name in marked)
        for name, value in values.items()
    }


def _distinct_texts(values: Sequence[Value], room: int) -> dict[Value, str]:
    """Shorten the texts at their ends. If two are then alike, shorten them at their starts, or else number them."""
    texts = {value: _full_text(value) for value in values}
    cuts: Sequence[Callable[[str], str]] = (partial(_start_of, room=room), partial(_end_of, room=room))
    for cut in cuts:
        short = {value: cut(text) for value, text in texts.items()}
        if len(set(short.values())) == len(short):
            return short
    numbered = {}
    for number, (value, text) in enumerate(texts.items(), 1):
        suffix = f" #{number}"
        numbered[value] = _start_of(text, room - len(suffix)) + suffix
    return numbered


def _full_text(value: Value) -> str:
    if value == UNSET:
        return UNSET_TEXT
    text = one_line(value.text)
    could_mislead = text == UNSET_TEXT or text.endswith(UNSURE) or text != text.strip()
    return f'"{text}"' if could_mislead else text


def _start_of(text: str, room: int) -> str:
    return fit_to_width(text, room).rstrip()


def _end_of(text: str, room: int) -> str:
    if cell_len(text) <= room:
        return text
    return "…" + set_cell_size(text[::-1], max(0, room - 1)).rstrip()[::-1]


def chip_rows(chip: Chip | None, width: int, height: int = 1) -> list[Line]:
    """Draw the chip in one row or in `TALL_CHIP_ROWS`. Without a chip, the rows are blank.

    It is only as wide as its text needs, so that it does not look like the status, whose bar fills the card.
    """
    if chip is None:
        return [()] * height
    room = min(width - CHIP_EDGES, cell_len(chip.text) + CHIP_PADDING)
    text = fit_to_width(" " * ((room - cell_len(chip.text)) // 2) + chip.text, room)
    edge = f"value-{chip.colour or 'unset'}"
    if chip.is_dim and chip.colour:
        edge += "-dim"
    middle: Line = ("▐", edge), (text, f"{edge}-fill"), ("▌", edge)
    rows = [middle] * height
    if height >= TALL_CHIP_ROWS:
        rows = [((f"▗{'▄' * room}▖", edge),), middle, ((f"▝{'▀' * room}▘", edge),)]
    margin = (width - CHIP_EDGES - room) // 2
    return [Pen(width).skip(margin).write_spans(row).move_to(width).line() for row in rows]


def inline_chip(chip: Chip) -> Line:
    """Draw the chip as wide as its text."""
    return chip_rows(chip, cell_len(chip.text) + CHIP_EDGES)[0]
