"""Provides the base class of applications that accept `--share`."""

from collections.abc import Sequence
from typing import ClassVar

from textual import on
from textual.binding import Binding, BindingType
from textual.events import Ready
from textual.filter import LineFilter
from textual.screen import Screen

from swarmtui.console.drawing.emoji_width import PLAIN_EMOJI
from swarmtui.console.share.text_field import TextField
from swarmtui.console.terminal.sixteen_colours import filters_for_terminal
from swarmtui.console.terminal.textual_internals import BaseApp, rebind
lazy from swarmtui.console.share.presenter import Share, ShareBar

HIDE_KEY = "ctrl+o"
HIDE_KEY_BYTE = b"\x0f"


class ShareableApp(BaseApp):
    """Set `share` before running the application to show its screen to viewers."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("ctrl+z", "suspend_process", show=False, priority=True),
        Binding(HIDE_KEY, "toggle_share", show=False, priority=True),  # it can be pressed before the first frame
    ]

    share: Share | None = None
    _screens_when_hidden: Sequence[Screen[object]] = ()
    _is_about_to_show = False

    def get_line_filters(self) -> Sequence[LineFilter]:
        return [*super().get_line_filters(), *filters_for_terminal(self), PLAIN_EMOJI]

    @on(Ready)
    async def _start_sharing(self) -> None:
        if self.share is not None:
            # Override any custom binding, because the share bar advertises this key.
            rebind(self, HIDE_KEY, "toggle_share")
            if self.is_hidden_from_viewers:  # A lesson may begin hidden.
                self.before_hiding()
            await self.screen_stack[0].mount(ShareBar(self.share))

    @property
    def is_hidden_from_viewers(self) -> bool:
        """Whether the viewers will not see what appears now. That ends with the key, before their first frame."""
        return self.share is not None and self.share.is_hidden and not self._is_about_to_show

    def action_toggle_share(self) -> None:
        if self.share is None:
            return
        if self.is_hidden_from_viewers:
            self._is_about_to_show = True
            self.before_showing()
            self.call_later(self._remove_notifications)
        else:
            self._is_about_to_show = False
            self.before_hiding()
            self.share.hide()

    async def _remove_notifications(self) -> None:
        """Runs after the notifications that were still queued at the key, and so removes these too."""
        self.clear_notifications()
        await self.screen.query("ToastHolder").remove()
        self.screen.refresh(layout=True)
        self.call_after_refresh(self._show)  # no frame may have what has just been closed

    def _show(self) -> None:
        if self.share is not None and self._is_about_to_show:
            self._is_about_to_show = False
            self.share.show()

    def _text_fields(self) -> list[TextField]:
        return [field for screen in self.screen_stack for field in screen.query(TextField)]

    def before_hiding(self) -> None:
        self._screens_when_hidden = self.screen_stack
        for field in self._text_fields():
            field.before_hiding()

    def before_showing(self) -> None:
        """Close the pages and dialogs that were opened meanwhile, because they quote commands."""
        for field in self._text_fields():
            field.before_showing()
        for screen in reversed(self.screen_stack[1:]):
            if screen not in self._screens_when_hidden:
                screen.dismiss()
