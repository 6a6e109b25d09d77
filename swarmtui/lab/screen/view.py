"""What the panes draw from, and what they draw into."""

from __future__ import annotations

import textwrap

import attrs

from swarmtui.console.drawing.ink import PLAIN, Line, Pen, one_line, rule
from swarmtui.lab.run import Run


@attrs.define
class View:
    """A run and the user's selections. `cursor` is a position among the messages in flight."""

    run: Run
    node: str = "n1"
    cursor: int = 0
    hint: int = 0  # the hint on the screen, from 1
    is_running: bool = False
    notice: str = ""

    @property
    def message(self) -> int | None:
        """The number of the selected message."""
        numbers = list(self.run.cluster.in_flight)
        return numbers[min(self.cursor, len(numbers) - 1)] if numbers else None


@attrs.define
class Block:
    """Lines of a given width. `targets` holds the row, the columns and the action of everything that can be clicked."""

    width: int
    lines: list[Line] = attrs.field(factory=list)
    targets: list[tuple[int, range, str]] = attrs.field(factory=list)

    @property
    def height(self) -> int:
        return len(self.lines)

    def add(self, line: Line, action: str = "") -> Block:
        if action:
            self.targets.append((self.height, range(self.width), action))
        self.lines.append(line)
        return self

    def title(self, text: str, detail: str = "") -> Block:
        return self.add(rule([(f" {text} ", "title")], self.width, [(f" {detail} ", "quiet")] if detail else []))

    def paragraph(self, text: str, rows_max: int, ink: str = PLAIN) -> Block:
        for row in textwrap.wrap(
            one_line(" ".join(text.split())),
            self.width - 2,
            max_lines=rows_max,
            placeholder=" …",
            break_on_hyphens=False,
        ):
            self.add(Pen(self.width).skip().write(row, ink).line())
        return self

    def pad(self, height: int) -> Block:
        self.lines += [()] * (height - self.height)
        return self

    def above(self, *others: Block) -> Block:
        for other in others:
            self.targets += [(y + self.height, columns, action) for y, columns, action in other.targets]
            self.lines += other.lines
        return self

    def beside(self, right: Block) -> Block:
        """Join two blocks of the same height, with one column between them."""
        left = self.width + 1
        width = left + right.width
        lines = [Pen(width).spans(a).to(left).spans(b).line() for a, b in zip(self.lines, right.lines, strict=True)]
        moved = [(y, range(columns.start + left, columns.stop + left), action) for y, columns, action in right.targets]
        return Block(width, lines, self.targets + moved)

    def action_at(self, x: int, y: int) -> str:
        return next((action for row, columns, action in self.targets if row == y and x in columns), "")
