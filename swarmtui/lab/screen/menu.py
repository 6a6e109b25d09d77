"""A dialog for choosing a scene, a challenge or a rule."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.widgets import OptionList

from swarmtui.console.modals.dialog import Dialog


class Menu(Dialog[str]):
    """Offers names with their descriptions, and returns the chosen name."""

    DEFAULT_CSS = "Menu OptionList { text-wrap: nowrap; text-overflow: ellipsis; }"  # Textual fails to wrap at width 0
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "dismiss", show=False)]

    def __init__(self, heading: str, choices: Mapping[str, str]) -> None:
        super().__init__()
        self.heading, self.choices = heading, choices

    def compose(self) -> ComposeResult:
        column = max(map(len, self.choices)) + 1
        options = OptionList(*(name.ljust(column) + text for name, text in self.choices.items()), classes="dialog")
        options.border_title, options.border_subtitle = self.heading, "enter   esc"
        yield options

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        self.dismiss(list(self.choices)[event.option_index])
