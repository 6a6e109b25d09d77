"""Opens the input line for a command, a filter or a prompt, and restores the focus when it closes."""

from textual.message import Message

from swarmtui.console.actions.completion import Completer, command_summaries, last_command
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import ON_TERMINAL
from swarmtui.console.actions.text_keys import PATTERN_HINT
from swarmtui.console.cluster_screen import FocusablePane
from swarmtui.console.panes.bars.command_line import CommandLine
from swarmtui.console.theme_switcher import ThemeSwitcher


class InputLine:
    def __init__(self, context: KeyContext, themes: ThemeSwitcher) -> None:
        self._screen = context.screen
        self._state = context.state
        self._paint = context.paint
        self._themes = themes
        self._pane_to_refocus: FocusablePane = self._screen.nodes

    def open_with_prompt(self, prompt_char: str, hint: str) -> None:
        self._pane_to_refocus = self._screen.current_pane
        self._screen.command_line.open(prompt_char, "", hint)

    def open_for_command(self, text: str) -> None:
        self._pane_to_refocus = self._screen.current_pane
        local_commands = ("up", *ON_TERMINAL) if self._state.model.capabilities.is_local else ("exec",)
        console_commands = dict.fromkeys((*local_commands, "save", "record", "help", "quit"), ())
        completer = Completer(
            self._state.backend, self._state.live_snapshot(), {**console_commands, "theme": self._themes.names}
        )
        summaries = command_summaries(
            [*self._state.backend.command_names(), *console_commands], is_read_only=self._state.read_only
        )
        self._screen.menu.open(summaries, text)
        self._screen.command_line.open(":", text, "type a command", completer)

    def open_for_filter(self) -> None:
        self._pane_to_refocus = self._screen.current_pane
        self._screen.command_line.open("/", self._screen.current_list.filter, f"filter by {PATTERN_HINT}")

    def close_after_click(self) -> None:
        """Close the input line after a click on a pane, because keys now trigger actions again."""
        if isinstance(self._screen.focused, FocusablePane) and self._screen.command_line.display:
            self._pane_to_refocus = self._screen.focused
            self._screen.command_line.close()

    def handle_message(self, message: Message) -> None:
        match message:
            case CommandLine.Typed() if self._screen.command_line.display:
                self._screen.menu.narrow_to(last_command(message.text))
            case CommandLine.Filtered():
                self._screen.current_list.set_filter(message.words)
            case CommandLine.Left():
                self._screen.menu.narrow_to(None)
                if message.sign == "/" and message.done:  # focus the filtered rows
                    self._screen.focus_pane(self._screen.current_list)
                elif not isinstance(self._screen.focused, FocusablePane):  # unless the command moved the focus
                    self._screen.focus_pane(self._pane_to_refocus)
                self._paint()
