"""The `Explanation` type and its layout as text."""

import textwrap
from collections.abc import Iterable, Sequence

import attrs

from swarmtui.explain.rules import CitedRule
from swarmtui.util import prose
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.util.screen_text import one_line

ROWS_MAX = 100
LAST_COLUMN_MIN = 24  # the least width of a table's last column, in characters


@attrs.frozen
class Explanation:
    """An answer with its evidence.

    `answer` holds paragraphs, most important first; empty ones are skipped. `headings` and `rows` form a table of
    evidence, and `rules` are cited after it.
    """

    title: str
    answer: Sequence[str]
    rules: Sequence[CitedRule] = ()
    headings: Sequence[str] = ()
    rows: Sequence[Sequence[str]] = ()

    @property
    def paragraphs(self) -> list[str]:
        return [one_line(text) for text in self.answer if text]

    def lines(self, width: int) -> list[str]:
        blocks = [_wrap_text(text, width) for text in self.paragraphs]
        if self.rows:
            blocks.append(self._table(width))
        for rule in dict.fromkeys(self.rules):
            source = f" ({rule.source})" if rule.source else ""
            blocks.append(_wrap_text(f"Rule: {rule.text}{source}", width))
        lines: list[str] = []
        for block in blocks:
            if lines:
                lines.append("")
            lines += block
        return lines

    def _table(self, width: int) -> list[str]:
        """Lay out the table, wrapping its last column."""
        rows = [self.headings, *([one_line(cell) for cell in row] for row in self.rows[:ROWS_MAX])]
        widths = [max(len(row[column]) for row in rows) + 2 for column in range(len(self.headings) - 1)]
        lines = []
        for *cells, text in rows:
            start = "".join(cell.ljust(column_width) for cell, column_width in zip(cells, widths, strict=True))
            for part in _wrap_text(text, max(LAST_COLUMN_MIN, width - len(start))):
                lines.append(start + part)
                start = " " * len(start)
        if len(self.rows) > ROWS_MAX:
            lines.append(f"… and {len(self.rows) - ROWS_MAX} more")
        return lines


def _wrap_text(text: str, width: int) -> list[str]:
    return textwrap.wrap(text, width, break_on_hyphens=False) or [""]


def natural_order(names: Iterable[str]) -> list[str]:
    """Return the unique names in natural order: n2 before n10."""
    return sorted(set(names), key=natural_sort_key)


def join_names(names: Iterable[str]) -> str:
    """Join names in natural order, as `n2, n3 and n4`."""
    return prose.join_names(natural_order(names)) or "nobody"
