"""Sends only changed cells to the terminal.

Textual resends each changed line in full, with colour codes before every word. When the log scrolls by one entry, every
line changes, but only in a few digits.
"""

import re
from collections import defaultdict
from itertools import groupby, repeat

from rich.cells import cell_len
from rich.console import Console, RenderableType, RenderResult

from swarmtui.console.terminal.textual_internals import ChopsUpdate, CompositorUpdate

Cell = tuple[str, str]
"""(SGR style parameters, character)"""

GAP_MAX = 6  # rewriting this many unchanged cells is cheaper than moving the cursor over them
RESET = "\x1b[0m"

_MOVE = re.compile(r"\x1b\[(\d+);(\d+)H")
_STYLE = re.compile(r"\x1b\[([\d;]*)m")


class ScreenDiff:
    """A copy of the terminal's cells, used to drop redundant output."""

    def __init__(self) -> None:
        self._rows: defaultdict[int, list[Cell | None]] = defaultdict(list)  # None for an unknown cell
        self._style = "0"

    def strip_unchanged(self, update: RenderableType) -> RenderableType:
        """Strip unchanged cells from a partial update. Keep a full update whole, so that it repairs the screen."""
        if isinstance(update, ChopsUpdate):
            return _Reduced(update, self)
        self.invalidate()
        return update

    def invalidate(self) -> None:
        self._rows.clear()

    def diff_output(self, output: str) -> str:
        """Return shorter output with the same effect. Each piece of `output` must start with a cursor move."""
        before, *parts = _MOVE.split(output)
        self._style = "0"
        sent = before + "".join(
            self._diff_piece(int(row), int(column) - 1, text.removesuffix("\n"))
            for row, column, text in zip(parts[::3], parts[1::3], parts[2::3], strict=True)
        )
        return sent + self._switch_style("0")

    def _diff_piece(self, row: int, start: int, text: str) -> str:
        """Return the output that writes the changed cells of `text`, which begins at the 0-based column `start`."""
        parts = ["0", *_STYLE.split(text)]
        if not all(letter.isprintable() and cell_len(letter) == 1 for letter in set("".join(parts[1::2]))):
            self._rows.pop(row, None)  # terminals disagree on where wide and combining characters end
            return f"{self._switch_style('0')}\x1b[{row};{start + 1}H{text}"
        cells: list[Cell] = []
        for style, letters in zip(parts[::2], parts[1::2], strict=True):
            cells.extend(zip(repeat(style), letters))
        on_screen = self._rows[row]
        end = start + len(cells)
        on_screen.extend([None] * (end - len(on_screen)))
        changed = [position for position, old in enumerate(on_screen[start:end]) if old != cells[position]]
        on_screen[start:end] = cells
        sent = []
        for first, last in _group_nearby(changed):
            sent.append(f"\x1b[{row};{start + first + 1}H")
            for style, run in groupby(cells[first : last + 1], key=lambda cell: cell[0]):
                sent.append(self._switch_style(style) + "".join([letter for _, letter in run]))
        return "".join(sent)

    def _switch_style(self, style: str) -> str:
        if style == self._style:
            return ""
        self._style = style
        return RESET if style == "0" else f"\x1b[0;{style}m"


def _group_nearby(positions: list[int]) -> list[list[int]]:
    """Group nearby positions and return the [first, last] of each group."""
    runs: list[list[int]] = []
    for position in positions:
        if runs and position - runs[-1][1] <= GAP_MAX:
            runs[-1][1] = position
        else:
            runs.append([position, position])
    return runs


class _Reduced(CompositorUpdate):
    """An update that is diffed only when it is written, because Textual discards some updates."""

    def __init__(self, update: ChopsUpdate, diff: ScreenDiff) -> None:
        self._update = update
        self._diff = diff

    def render_segments(self, console: Console) -> str:
        return self._diff.diff_output(self._update.render_segments(console))

    def __rich_console__(self, console: Console, options: object) -> RenderResult:
        yield self._update
