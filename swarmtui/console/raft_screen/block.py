"""Defines a block: lines of text, and the areas in them that can be clicked."""

from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.frame import framed
from swarmtui.console.drawing.ink import Line, Pen, Span


@attrs.frozen
class StepTarget:
    position: int


Target = str | int | StepTarget
"""What a click selects: a node by its name, a message in flight by its serial number, or a past step."""


@attrs.define
class Block:
    """Lines of a given width. `targets` holds the row, the columns and the target of each clickable area."""

    width: int
    lines: list[Line] = attrs.field(factory=list)
    targets: list[tuple[int, range, Target]] = attrs.field(factory=list)

    @property
    def height(self) -> int:
        return len(self.lines)

    def add(self, line: Line, target: Target = "") -> Block:
        """Append a line and return this block. A click anywhere on the line selects `target`."""
        if target:
            self.targets.append((self.height, range(self.width), target))
        self.lines.append(line)
        return self

    def in_frame(self, height: int, title: str, detail: Sequence[Span] = (), footer: Sequence[Span] = ()) -> Block:
        """Return the block with a frame around it, `height` rows high in all.

        The width stays the same, so the lines must leave room for the frame. `title` and `detail` are written into the
        frame's top edge, and `footer` into its bottom edge.
        """
        lines = framed(self.lines, self.width, height, [(f" {title} ", "title")], detail, footer=footer)
        return Block(self.width, lines, [(y + 1, columns, target) for y, columns, target in self.targets])

    def append_below(self, *others: Block) -> Block:
        """Append the lines and clickable areas of other blocks to this one, and return it."""
        for other in others:
            self.targets += [(y + self.height, columns, target) for y, columns, target in other.targets]
            self.lines += other.lines
        return self

    def joined_with(self, right: Block) -> Block:
        """Return a new block with `right` to the right of this one. Both must have the same height."""
        offset = self.width
        width = self.width + right.width
        lines = [
            Pen(width).write_spans(a).move_to(offset).write_spans(b).line()
            for a, b in zip(self.lines, right.lines, strict=True)
        ]
        moved_targets = [
            (y, range(columns.start + offset, columns.stop + offset), target) for y, columns, target in right.targets
        ]
        return Block(width, lines, self.targets + moved_targets)

    def target_at(self, x: int, y: int) -> Target:
        """Return what a click at this cell selects, or ""."""
        return next((target for row, columns, target in self.targets if row == y and x in columns), "")
