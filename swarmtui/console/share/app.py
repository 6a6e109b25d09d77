"""Provides the base class of applications that accept `--share`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on
from textual.app import App
from textual.binding import Binding
from textual.events import Ready

if TYPE_CHECKING:
    from swarmtui.console.share.presenter import Share

HIDE_KEY = "ctrl+o"


class ShareableApp(App[int]):
    """Set `share` before running the application to show its screen to viewers."""

    share: Share | None = None

    @on(Ready)
    async def _start_sharing(self) -> None:
        if self.share is not None:
            from swarmtui.console.share.presenter import ShareBar  # loads trio and h11

            # Replaces a custom binding of this key, because the bar says that it hides the screen.
            self._bindings.key_to_bindings[HIDE_KEY] = [Binding(HIDE_KEY, "toggle_share", show=False, priority=True)]
            await self.screen_stack[0].mount(ShareBar(self.share))

    def action_toggle_share(self) -> None:
        if self.share is not None:
            self.share.is_hidden = not self.share.is_hidden
