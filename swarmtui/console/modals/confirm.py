"""Asks for confirmation before a command that would lose quorum or a last replica. The default is No."""

from collections.abc import Callable
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widgets import Button, Label

from swarmtui.console.keys.commands import Question
from swarmtui.console.modals.question_dialog import QuestionDialog

UPDATE_S = 0.5


class Confirm(QuestionDialog[bool]):
    """A dialog whose result is True only for `y` or the Yes button. `ask_again` returns the current question."""

    DECLINING_KEYS = ("n", "q", "enter")
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "answer(True)", "yes", show=False, priority=True),
        Binding("n,escape,q", "answer(False)", "no", show=False, priority=True),
        Binding("left,right,up,down,h,l", "app.focus_next", "next button", show=False, priority=True),
    ]

    def __init__(
        self, question: Question, ask_again: Callable[[], Question | None] = lambda: None, *, is_repeated: bool = False
    ) -> None:
        super().__init__()
        self.question = question
        self._ask_again = ask_again
        self._is_repeated = is_repeated

    def compose(self) -> ComposeResult:
        question = self.question
        with Vertical(id="confirm", classes="dialog") as dialog:
            dialog.border_title = Content(question.title)  # Textual would parse a string as markup
            if self._is_repeated:
                yield Label("The cluster has just changed, so please answer again.", classes="dialog--line")
            for line in question.lines:
                yield Label(line, markup=False, classes="dialog--line")
            if question.undo:
                yield Label(f"Undo: {question.undo}.", markup=False, classes="dialog--quiet")
            yield Label(f"Same as: {question.invocation.line}", markup=False, classes="dialog--quiet")
            with Horizontal(classes="dialog--buttons"):
                yield Button("No", id="no", compact=True)
                yield Button(Content(f"Yes, {question.verb} (y)"), id="yes", compact=True)

    def on_mount(self) -> None:
        self.app.clear_notifications()  # a notification would cover part of the dialog
        self._focus_no()
        self.set_interval(UPDATE_S, self._update)

    async def _update(self) -> None:
        question = self._ask_again() if self.is_active else None
        if question is not None and question != self.question:
            self.question = question
            self.mark_as_changed()
            await self.recompose()
            self._focus_no()

    def _focus_no(self) -> None:
        for button in self.query("#no"):  # there is none if the dialog was closed meanwhile
            button.focus()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        self.dismiss(event.button.id == "yes")

    def action_answer(self, yes: bool) -> None:
        self.dismiss(yes)
