"""An answer to "why?", and how it is laid out as lines of text."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Sequence

import attrs

from swarmtui.explain.rules import Rule
from swarmtui.util.screen_text import one_line

ROWS_MAX = 100
LAST_COLUMN_MIN = 24  # characters


@attrs.frozen
class Explanation:
    """`answer`: paragraphs with the names and numbers, the most important first; empty ones are left out. `rows` under
    `headings` are the evidence, and `rules` say why it has to be so."""

    title: str
    answer: Sequence[str]
    rules: Sequence[Rule] = ()
    headings: Sequence[str] = ()
    rows: Sequence[Sequence[str]] = ()

    @property
    def paragraphs(self) -> list[str]:
        return [one_line(text) for text in self.answer if text]

    def lines(self, width: int) -> list[str]:
        blocks = [_wrapped(text, width) for text in self.paragraphs]
        if self.rows:
            blocks.append(self._table(width))
        for rule in dict.fromkeys(self.rules):
            source = f" ({rule.source})" if rule.source else ""
            blocks.append(_wrapped(f"Rule: {rule.text}{source}", width))
        return [line for block in blocks for line in ("", *block)][1:]

    def _table(self, width: int) -> list[str]:
        """The last column is a sentence, and is broken under itself."""
        rows = [self.headings, *([one_line(cell) for cell in row] for row in self.rows[:ROWS_MAX])]
        widths = [max(len(row[column]) for row in rows) + 2 for column in range(len(self.headings) - 1)]
        lines = []
        for *cells, text in rows:
            start = "".join(cell.ljust(room) for cell, room in zip(cells, widths, strict=True))
            for part in _wrapped(text, max(LAST_COLUMN_MIN, width - len(start))):
                lines.append(start + part)
                start = " " * len(start)
        return lines + ([f"… and {len(self.rows) - ROWS_MAX} more"] if len(self.rows) > ROWS_MAX else [])


def _wrapped(text: str, width: int) -> list[str]:
    return textwrap.wrap(text, width, break_on_hyphens=False) or [""]


def in_order(names: Iterable[str]) -> list[str]:
    """Each once, n2 before n10."""
    return sorted(set(names), key=lambda name: (len(name), name))


def listed(names: Iterable[str]) -> str:
    """`n2, n3 and n4`."""
    *others, last = in_order(names) or ["nobody"]
    return f"{', '.join(others)} and {last}" if others else last
