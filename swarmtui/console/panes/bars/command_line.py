"""Provides the input line for commands and filters."""

import asyncio
from contextlib import suppress
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.message import Message
from textual.suggester import Suggester
from textual.widgets import Input, Label

from swarmtui.console.share.text_field import TextField

HISTORY_MAX = 200
COMPLETION_WAIT_S = 0.5  # later keys wait meanwhile


class _OneLine(TextField):
    def on_paste(self, event: events.Paste) -> None:
        if len(event.text.strip().splitlines()) > 1:
            self.notify("only the first line was pasted", severity="warning")


class CommandLine(Horizontal):
    """The input line. `sign` is its prompt: `:` for a command, `/` for a filter, or `?`, `@` or `m`."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,ctrl+c", "leave", "leave", show=False, priority=True),
        Binding("tab", "complete", "complete", show=False, priority=True),
        Binding("up", "previous_command", "previous command", show=False, priority=True),
        Binding("down", "next_command", "next command", show=False, priority=True),
    ]

    class Entered(Message):
        """Enter was pressed. The filter's `/` sends this only if it `is_private`: typed while the screen was hidden."""

        def __init__(self, text: str, sign: str = ":", *, is_private: bool = False) -> None:
            super().__init__()
            self.is_private = is_private
            self.sign = sign
            self.text = text

    class Typed(Message):
        """The text after `:` changed."""

        def __init__(self, text: str) -> None:
            super().__init__()
            self.text = text

    class Filtered(Message):
        """The filter text changed. `done` means that editing has ended."""

        def __init__(self, words: str, done: bool) -> None:
            super().__init__()
            self.words = words
            self.done = done

    class Left(Message):
        """The input line was closed: with enter if `done`, otherwise by cancelling."""

        def __init__(self, sign: str, done: bool) -> None:
            super().__init__()
            self.sign = sign
            self.done = done

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.sign = ":"
        self.history: list[str] = []
        self._history_position = 0
        self._public_history: list[str] = []  # as it was when the screen was hidden from its viewers
        self._is_screen_hidden = False
        self._is_private = False  # of the latest line, whose Enter may arrive after the screen is shown again

    def compose(self) -> ComposeResult:
        yield Label(":", id="sign")
        line = _OneLine(id="typed", compact=True, select_on_focus=False)
        line.cursor_blink = False
        yield line

    def open(self, sign: str, text: str, hint: str, suggester: Suggester | None = None) -> None:
        """Show the input line with the prompt `sign` and the initial `text`. `hint` is its placeholder."""
        self.sign = sign
        self._is_private = self._is_screen_hidden
        self.display = True
        self.query_one("#sign", Label).update(sign)
        line = self.query_one("#typed", Input)
        line.suggester = suggester
        line.placeholder = hint
        with self.prevent(Input.Changed):
            line.value = text
        line.cursor_position = len(text)
        self._history_position = len(self.history)
        self.screen.set_focus(line)  # immediately, or a K typed next would kill a node

    def close(self, *, done: bool = False) -> None:
        self.display = False
        self.post_message(self.Left(self.sign, done))

    def keep_history_apart(self) -> None:
        self._public_history = list(self.history)
        self._is_screen_hidden = True
        self._is_private = True

    def forget_hidden_lines(self) -> None:
        """Forget what was typed since `keep_history_apart`, including a line that is still open."""
        self.history = self._public_history
        self._is_screen_hidden = False
        if self.display:
            self.action_leave()

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        if self.sign == "/" and self.display and not self._is_private:
            self.post_message(self.Filtered(event.value, done=False))
        elif self.sign == ":":
            self.post_message(self.Typed(event.value))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        text = event.value.strip()
        if self.sign == "/" and not self._is_private:
            self.post_message(self.Filtered(text, done=True))
        elif self.sign != ":" or text:
            self.post_message(self.Entered(text, self.sign, is_private=self._is_private))
        if self.sign == ":" and text:
            self._remember(text)
        self.close(done=True)

    def _remember(self, command: str) -> None:
        is_too_late = self._is_private and not self._is_screen_hidden
        if not is_too_late and self.history[-1:] != [command]:
            self.history = [*self.history, command][-HISTORY_MAX:]

    def action_leave(self) -> None:
        if self.sign == "/" and not self._is_private:  # a private line has not changed the filter
            self.post_message(self.Filtered("", done=True))
        self.close()

    async def action_complete(self) -> None:
        """Complete the last word, even if its suggestion has not been shown yet."""
        line = self.query_one("#typed", Input)
        if line.suggester is not None:
            with suppress(TimeoutError):
                completed = await asyncio.wait_for(line.suggester.get_suggestion(line.value), COMPLETION_WAIT_S)
                line.value = completed or line.value
        line.cursor_position = len(line.value)
        line.action_cursor_right()  # accepts a suggestion that is shown, if the cluster is too slow to repeat it

    def action_previous_command(self) -> None:
        self._step_through_history(-1)

    def action_next_command(self) -> None:
        self._step_through_history(1)

    def _step_through_history(self, step: int) -> None:
        if self.sign != ":" or not self.history:
            return
        self._history_position = min(len(self.history), max(0, self._history_position + step))
        line = self.query_one("#typed", Input)
        line.value = self.history[self._history_position] if self._history_position < len(self.history) else ""
        line.cursor_position = len(line.value)
