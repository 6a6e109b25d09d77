"""The input of the panes (`LabView`) and their output (`Block`)."""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.frame import framed
from swarmtui.console.drawing.ink import Line, Pen, Span
from swarmtui.lab.run import LabRun, Played


@attrs.define
class LabView:
    """A run and the user's selections. `cursor` is a position among the messages in flight.

    `is_stepping` is true if the user has made a move or a selection since turning a page. After a rule is switched, the
    screen shows the first move whose result differs. `other_run` holds the result that move had before the switch.
    """

    run: LabRun
    node: str = "n1"
    cursor: int = 0
    hint: int = 0  # the hint being shown, numbered from 1
    is_running: bool = False
    is_stepping: bool = False
    other_run: Played | None = None
    notice: str = ""

    @property
    def is_paging(self) -> bool:
        """Whether a scene is being read page by page. Nothing is selected then."""
        return bool(self.run.page_start_positions) and not self.is_stepping

    @property
    def selected_node(self) -> str:
        return "" if self.is_paging else self.node

    @property
    def highlight_start(self) -> int:
        """The position from which changes are highlighted: the start of the page, or the previous move.

        It is never before a `rewind`, because what a rewind undoes should not be highlighted.
        """
        run = self.run
        start = run.current_page_start if self.is_paging and self.other_run is None else max(0, run.position - 1)
        rewinds = (position for position in range(start, run.position) if run.steps[position].move == "rewind")
        return max((position + 1 for position in rewinds), default=start)

    @property
    def selected_message(self) -> int | None:
        numbers = list(self.run.cluster.in_flight)
        return numbers[min(self.cursor, len(numbers) - 1)] if numbers else None


@attrs.define
class Block:
    """Lines of a given width. `targets` holds the row, columns and action of each clickable area."""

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

    def in_frame(self, height: int, title: str, detail: Sequence[Span] = (), footer: Sequence[Span] = ()) -> Block:
        """Return the block with a frame around it. The width stays the same, so the lines must leave room for it."""
        lines = framed(self.lines, self.width, height, [(f" {title} ", "title")], detail, footer=footer)
        return Block(self.width, lines, [(y + 1, columns, action) for y, columns, action in self.targets])

    def append_below(self, *others: Block) -> Block:
        for other in others:
            self.targets += [(y + self.height, columns, action) for y, columns, action in other.targets]
            self.lines += other.lines
        return self

    def joined_with(self, right: Block) -> Block:
        """Join two blocks of the same height."""
        offset = self.width
        width = self.width + right.width
        lines = [
            Pen(width).write_spans(a).move_to(offset).write_spans(b).line()
            for a, b in zip(self.lines, right.lines, strict=True)
        ]
        moved_targets = [
            (y, range(columns.start + offset, columns.stop + offset), action) for y, columns, action in right.targets
        ]
        return Block(width, lines, self.targets + moved_targets)

    def action_at(self, x: int, y: int) -> str:
        return next((action for row, columns, action in self.targets if row == y and x in columns), "")
