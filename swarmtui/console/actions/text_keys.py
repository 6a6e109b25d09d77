"""Handles the keys that search, select and copy the rows of a pane."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable

from swarmtui.commands.framework.docker_text import counted
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.drawing.ink import one_line
from swarmtui.console.model.node_condition import LOOKS
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.panes.list_pane import ListPane
from swarmtui.console.panes.stream_pane import StreamPane
from swarmtui.console.terminal.clipboard import copy_text

SEARCH = "?"  # the prompt character
PATTERN_HINT = "words or patterns such as error|warn; !word excludes"


class TextKeys:
    """The search and copy keys. `handlers` maps each `text_key('NAME')` action in the key table to its method."""

    def __init__(self, context: KeyContext, prompt: Callable[[str, str], None]) -> None:
        self._app = context.app
        self._screen = context.screen
        self._view = context.view
        self._prompt = prompt
        self._hint = context.hint
        self.handlers: dict[str, Callable[[], None]] = {
            "search": self.prompt_for_search,
            "next": self.go_to_next_hit,
            "previous": self.go_to_previous_hit,
            "select": self.toggle_selection,
            "copy": self.copy,
            "copy_pane": self.copy_pane,
        }

    def prompt_for_search(self) -> None:
        self._focus_current_list()
        self._prompt(SEARCH, f"search for {PATTERN_HINT}")

    def handle_input(self, text: str) -> None:
        pane = self._screen.current_list
        pane.search = text or pane.search
        # In a pane that grows at the end, search backwards from the newest row.
        self._jump_to_match(pane, -1 if isinstance(pane, StreamPane) else 1, include_cursor=True)

    def go_to_next_hit(self) -> None:
        self._jump_to_match(self._focus_current_list(), 1)

    def go_to_previous_hit(self) -> None:
        self._jump_to_match(self._focus_current_list(), -1)

    def toggle_selection(self) -> None:
        self._focus_current_list().toggle_selection()

    def copy(self) -> None:
        current_pane = self._screen.current_pane
        if isinstance(current_pane, ListPane):
            self._copy(current_pane.lines_to_copy())
            current_pane.selection_start = None
        else:
            self._copy([line for name, line in self._summary_by_node().items() if name == current_pane.chosen])

    def copy_pane(self) -> None:
        current_pane = self._screen.current_pane
        if isinstance(current_pane, ListPane):
            self._copy(current_pane.all_lines())
        else:
            self._copy(list(self._summary_by_node().values()))

    def _focus_current_list(self) -> ListPane:
        """Give the focus to the active list pane, and return it."""
        pane = self._screen.current_list
        self._screen.set_focus(pane)
        return pane

    def _jump_to_match(self, pane: ListPane, direction: int, *, include_cursor: bool = False) -> None:
        """Go to the next (1) or previous (-1) hit. With `include_cursor`, the cursor's own line can be that hit."""
        if not pane.search:
            self._app.notify("no search yet" + self._hint("text.search", ": {} starts one"))
            return
        was_following = isinstance(pane, StreamPane) and pane.following
        pane.ensure_cursor()
        hits = row_filter(pane.search).select(pane.line_starts(range(pane.count)), pane.searched_fields)
        if hits:
            start = pane.line_starts(range(pane.cursor, pane.cursor + 1))[0]
            if include_cursor:
                start -= direction
            number = bisect_right(hits, start) if direction > 0 else bisect_left(hits, start) - 1
            number %= len(hits)  # wrap around at either end
            pane.hit_text = f"{number + 1:,} of {len(hits):,}"
            pane.show_match(hits[number])
            pane.hit_key = pane.row_key(pane.cursor)
        else:
            pane.hit_text = "no match"
            pane.hit_key = None
            if isinstance(pane, StreamPane):
                pane.follow(was_following)
        self._screen.show_again()

    def _summary_by_node(self) -> dict[str, str]:
        return {
            node.name: one_line(f"{node.name}  {LOOKS[node.condition].word}  {node.availability}  {node.address}")
            for node in self._view().snapshot.nodes
        }

    def _copy(self, lines: list[str]) -> None:
        if lines:
            self._app.run_worker(copy_text(self._app, "\n".join(lines), counted(len(lines), "line")))
        else:
            self._app.notify("nothing to copy")
