"""The input of the panes (`LabView`) and their output (`Block`)."""

from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.frame import framed
from swarmtui.console.drawing.ink import Line, Pen, Span
from swarmtui.lab.run import LabRun, Played


@attrs.define
class LabView:
    """A run and the user's selections.

    A scene is shown in one of two ways. While the user is paging, a whole page of moves is played and highlighted at
    once. As soon as the user makes a move or a selection, they are stepping, and only the last move is highlighted.
    """

    run: LabRun
    node: str = "n1"  # the ID of the node that keys act on
    cursor: int = 0  # the position of the selected message among those in flight
    hint: int = 0  # the challenge's hint that is being shown, numbered from 1, or 0 for none
    is_running: bool = False  # moves are played automatically
    is_stepping: bool = False  # the user has made a move or a selection since turning a page
    # Switching a rule on or off replays the run up to the first move that now has a different result. This is the
    # result that the move had before, which the screen shows beside the new one until the user's next action.
    result_before_switch: Played | None = None
    notice: str = ""  # a message for the user, such as why a move is invalid

    @property
    def is_paging(self) -> bool:
        """Whether a scene is being read page by page. Nothing is selected then."""
        return bool(self.run.page_start_positions) and not self.is_stepping

    @property
    def selected_node(self) -> str:
        """The ID of the node to draw as selected, or "" while paging."""
        return "" if self.is_paging else self.node

    @property
    def highlight_start(self) -> int:
        """The position from which changes are highlighted: the start of the page, or the previous move.

        A `rewind` move returns the cluster to an earlier state, so comparing across it would highlight everything that
        it undid. If a rewind lies in that range, the highlight therefore starts after it.
        """
        run = self.run
        start = (
            run.current_page_start if self.is_paging and self.result_before_switch is None else max(0, run.position - 1)
        )
        rewinds = (position for position in range(start, run.position) if run.steps[position].move == "rewind")
        return max((position + 1 for position in rewinds), default=start)

    @property
    def selected_message(self) -> int | None:
        """The number of the message at the cursor, or None if none is in flight."""
        numbers = list(self.run.cluster.in_flight)
        return numbers[min(self.cursor, len(numbers) - 1)] if numbers else None


@attrs.define
class Block:
    """Lines of a given width.

    `targets` holds the row, the columns and the action of each clickable area. An action is a Textual action string,
    such as `select_node('n2')`.
    """

    width: int
    lines: list[Line] = attrs.field(factory=list)
    targets: list[tuple[int, range, str]] = attrs.field(factory=list)

    @property
    def height(self) -> int:
        return len(self.lines)

    def add(self, line: Line, action: str = "") -> Block:
        """Append a line and return this block. If `action` is given, a click anywhere on the line runs it."""
        if action:
            self.targets.append((self.height, range(self.width), action))
        self.lines.append(line)
        return self

    def in_frame(self, height: int, title: str, detail: Sequence[Span] = (), footer: Sequence[Span] = ()) -> Block:
        """Return the block with a frame around it, `height` rows high in all.

        The width stays the same, so the lines must leave room for the frame. `title` and `detail` are written into the
        frame's top edge, and `footer` into its bottom edge.
        """
        lines = framed(self.lines, self.width, height, [(f" {title} ", "title")], detail, footer=footer)
        return Block(self.width, lines, [(y + 1, columns, action) for y, columns, action in self.targets])

    def append_below(self, *others: Block) -> Block:
        """Append the lines and clickable areas of other blocks to this one, and return it."""
        for other in others:
            self.targets += [(y + self.height, columns, action) for y, columns, action in other.targets]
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
            (y, range(columns.start + offset, columns.stop + offset), action) for y, columns, action in right.targets
        ]
        return Block(width, lines, self.targets + moved_targets)

    def action_at(self, x: int, y: int) -> str:
        """Return the action for a click at this cell, or "" if it has none."""
        return next((action for row, columns, action in self.targets if row == y and x in columns), "")
