"""Asks whether Ctrl-C should stop the project, as in Docker Compose, or only close the console."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widgets import Button, Label

from swarmtui.console.modals.question_dialog import QuestionDialog


class StopOrLeave(QuestionDialog[bool | None]):
    """The result is True to stop the project, False to leave it running, and None to stay in the console."""

    DECLINING_KEYS = ("q", "enter")
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("s,ctrl+c", "answer(True)", "stop", show=False, priority=True),
        Binding("q", "answer(False)", "leave running", show=False, priority=True),
        Binding("escape", "answer(None)", "stay", show=False, priority=True),
        Binding("left,right", "app.focus_next", "next button", show=False, priority=True),
    ]

    def __init__(self, project: str) -> None:
        super().__init__()
        self._project = project

    def compose(self) -> ComposeResult:
        with Vertical(id="confirm", classes="dialog") as dialog:
            dialog.border_title = Content(f"Stop {self._project}?")  # Textual would parse a string as markup
            yield Label("Its data is kept, and swarmtui up starts it again.", classes="dialog--line")
            yield Label("ctrl+c also stops it; esc returns to the console.", classes="dialog--quiet")
            with Horizontal(classes="dialog--buttons"):
                yield Button("Leave it running (q)", id="leave", compact=True)
                yield Button("Stop it (s)", id="stop", compact=True)

    def on_mount(self) -> None:
        self.app.clear_notifications()  # a notification would cover part of the dialog
        self.query_one("#leave", Button).focus()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        self.dismiss(event.button.id == "stop")

    def action_answer(self, should_stop: bool | None) -> None:
        self.dismiss(should_stop)
