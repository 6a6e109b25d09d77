"""Handles the keys that search, select and copy the rows of a pane."""

from collections.abc import Callable

from swarmtui.commands.framework.docker_text import counted
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.drawing.ink import one_line
from swarmtui.console.model.node_condition import LOOKS
from swarmtui.console.panes.base.list_pane import ListPane
from swarmtui.console.panes.base.search import BACKWARDS, FORWARDS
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
        """Search for the typed text or, if there is none, for the previous words."""
        pane = self._screen.current_list
        if words := text or pane.search_words:
            pane.start_search(words)
            self._screen.show_again()
        else:
            self._notify_of_no_search()

    def go_to_next_hit(self) -> None:
        self._go_to_hit(FORWARDS)

    def go_to_previous_hit(self) -> None:
        self._go_to_hit(BACKWARDS)

    def toggle_selection(self) -> None:
        self._focus_current_list().toggle_selection()

    def copy(self) -> None:
        current_pane = self._screen.current_pane
        if isinstance(current_pane, ListPane):
            self._copy(current_pane.lines_to_copy())
            current_pane.clear_selection()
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
        self._screen.focus_pane(pane)
        return pane

    def _go_to_hit(self, direction: int) -> None:
        pane = self._focus_current_list()
        if pane.search is not None:
            pane.go_to_hit(direction)
            self._screen.show_again()
        else:
            self._notify_of_no_search()

    def _notify_of_no_search(self) -> None:
        self._app.notify("no search yet" + self._hint("text.search", ": {} starts one"))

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
