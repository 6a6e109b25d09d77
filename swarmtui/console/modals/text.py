"""Shows a scrollable page of text: help, command output or live details."""

from collections.abc import Callable, Sequence
from typing import ClassVar, NamedTuple

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll
from textual.content import Content
from textual.widgets import Static

from swarmtui.console.drawing.ink import one_line, to_ascii
from swarmtui.console.modals.dialog import Dialog
from swarmtui.console.terminal.clipboard import copy_text

TEXT_LINES_MAX = 2000
RELOAD_INTERVAL_S = 1.0  # how often a live page is refreshed


class PageKey(NamedTuple):
    """A key in a page's frame. `label` is markup, and a click on it runs the page's `action`."""

    label: str
    action: str


class TextPage(Dialog[None]):
    """A scrollable page of text. If `lines` is a function, the page calls it periodically to refresh itself."""

    AUTO_FOCUS: ClassVar[str | None] = ""  # focusing in `on_mount` instead avoids restyling the page
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,q,enter,space,question_mark", "leave", "close", show=False, priority=True),
        Binding("colon", "command", "the next command", show=False, priority=True),
        Binding("c,ctrl+x", "copy", "copy", show=False, priority=True),
        Binding("down,j", "scroll(1)", "down", show=False, priority=True),
        Binding("up,k", "scroll(-1)", "up", show=False, priority=True),
        Binding("right,l", "move_sideways(8)", "right", show=False, priority=True),
        Binding("left,h", "move_sideways(-8)", "left", show=False, priority=True),
        Binding("pagedown", "scroll(10)", "page down", show=False, priority=True),
        Binding("pageup", "scroll(-10)", "page up", show=False, priority=True),
    ]

    def __init__(
        self, title: str, lines: Sequence[str] | Callable[[], Sequence[str]], *, ascii_only: bool = False
    ) -> None:
        super().__init__()
        self.page_title = title
        self.ascii_only = ascii_only
        self.more_keys: list[PageKey] = []
        self.source = lines if callable(lines) else None
        self.text = self._printable_text(lines() if callable(lines) else lines)
        # A query would fail in a callback that runs after the page was closed.
        self._content = Static(self.text, markup=False)
        self._page = VerticalScroll(self._content, id="page", classes="dialog")

    def _printable_text(self, lines: Sequence[str]) -> str:
        left_out = len(lines) - TEXT_LINES_MAX
        shown_lines = list(lines[:TEXT_LINES_MAX])
        if left_out > 0:
            shown_lines.append(f"… {left_out} more lines")
        safe = map(one_line, shown_lines)  # strip escape sequences, which a kv value may contain
        return "\n".join(map(to_ascii, safe) if self.ascii_only else safe)

    def compose(self) -> ComposeResult:
        title = self._printable_text([self.page_title])
        self._page.border_title = Content(title)  # Textual would parse a string as markup
        yield self._page

    def on_mount(self) -> None:
        self.app.clear_notifications()  # a notification would cover part of the page
        self._page.focus()
        self.screen_layout_refresh_signal.subscribe(self, lambda _: self._show_key_hints())
        if self.source is not None:
            self.set_interval(RELOAD_INTERVAL_S, self.reload)

    def _show_key_hints(self) -> None:
        """List the page's keys in its frame. The arrows appear only if the page can scroll."""
        scroll_keys = []
        if self._page.max_scroll_y:
            scroll_keys.append("↑ ↓ more")
        if self._page.max_scroll_x:
            scroll_keys.append("← → rest")
        links = [f"[@click=screen.{key.action}]{key.label}[/]" for key in (*self.more_keys, PageKey("esc", "leave"))]
        self._page.border_subtitle = self._printable_text(["   ".join([*scroll_keys, *links])])

    def on_click(self, event: events.Click) -> None:
        """Close the page at a click beside it, unless that is the second half of the double click that opened it."""
        is_beside = not self._page.region.contains_point(event.screen_offset)
        if is_beside and event.chain == 1:
            self.dismiss(None)

    def reload(self) -> None:
        assert self.source is not None
        text = self._printable_text(self.source())
        if text != self.text:
            self.text = text
            self._content.update(text)

    def action_copy(self) -> None:
        self.app.run_worker(copy_text(self.app, self.text, "this page"))

    def action_scroll(self, rows: int) -> None:
        self._page.scroll_relative(y=rows, animate=False, immediate=True)

    def action_move_sideways(self, columns: int) -> None:
        self._page.scroll_relative(x=columns, animate=False, immediate=True)

    async def action_command(self) -> None:
        """Close the page and open the `:` line. Otherwise the letters of a typed command would trigger actions."""
        self.dismiss(None)
        await self.app.run_action("app.command")

    def action_leave(self) -> None:
        self.dismiss(None)
