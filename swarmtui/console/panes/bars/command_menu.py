"""Lists and describes the commands that begin with what is typed after `:`."""

from collections.abc import Mapping

from swarmtui.console.drawing.frame import FRAME_CELLS, framed
from swarmtui.console.drawing.ink import Line, Pen
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.view import View

MENU_ROWS = 8
NAME_GAP = 2  # cells between the longest name and the summaries


class CommandMenu(LineWidget):
    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._commands: Mapping[str, str] = {}  # summaries by command name
        self._matches: list[str] = []

    def open(self, commands: Mapping[str, str], typed: str) -> None:
        self._commands = commands
        self.narrow_to(typed)

    def narrow_to(self, typed: str | None) -> None:
        """Show the commands that match the typed text, or hide the menu for None."""
        words = (typed or "").lstrip()
        self._matches = [name for name in self._commands if name.startswith(words) or words.startswith(f"{name} ")]
        self.display = typed is not None and bool(self._matches)
        self.styles.height = min(MENU_ROWS, len(self._matches)) + FRAME_CELLS
        self.redraw()

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        shown = self._matches[:MENU_ROWS]
        name_width = max(map(len, shown), default=0) + NAME_GAP
        rows = [
            Pen(width).skip().write_padded(name, name_width, "key").write(self._commands[name]).line() for name in shown
        ]
        more = len(self._matches) - len(shown)
        detail = [(f" {more} more: type to narrow, tab completes ", "quiet")] if more else []
        return framed(rows, width, height, [(" Commands ", "title")], footer_detail=detail, ink="frame-focus")
