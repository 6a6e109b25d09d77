"""The presenter's side of sharing: captures the screen, and shows the URL and the number of viewers."""

import attrs
import trio
from textual.widgets import Static

from swarmtui.console.share.frames import HIDDEN, WAITING, ScreenFrame, encode_screen
from swarmtui.console.share.server import ShareServer
from swarmtui.console.terminal.textual_internals import laid_out_size, render_screen_strips

FRAME_INTERVAL_S = 0.2


@attrs.define
class Share:
    """The application's handle on the server, which runs in another thread.

    While `is_hidden` is set, viewers get a notice instead of the screen.
    """

    url: str
    _server: ShareServer
    _token: trio.lowlevel.TrioToken
    is_hidden: bool = False

    @property
    def viewer_count(self) -> int:
        return self._server.viewers

    def hide(self) -> None:
        self.is_hidden = True

    def show(self) -> None:
        self.is_hidden = False

    def publish(self, frame: ScreenFrame) -> None:
        self._token.run_sync_soon(self._server.publish, frame)


class ShareBar(Static):
    """The bottom row of a shared screen. It publishes frames for as long as it is mounted."""

    DEFAULT_CSS = """
    ShareBar {
        split: bottom; height: 1; text-wrap: nowrap;
        background: $accent; color: $alert-ink; text-style: bold;
    }
    """

    def __init__(self, share: Share) -> None:
        super().__init__(markup=False)
        self._share = share

    def on_mount(self) -> None:
        self.set_interval(FRAME_INTERVAL_S, self._publish)

    def on_unmount(self) -> None:
        self._share.publish(WAITING)

    def _publish(self) -> None:
        share = self._share
        state, action = ("HIDDEN", "show") if share.is_hidden else ("SHARED", "hide")
        text = f" {state} {share.viewer_count}  {share.url}  ctrl+o {action}"
        if text != self.content:
            self.update(text, layout=False)
        if share.is_hidden:
            share.publish(HIDDEN)
        elif not share.viewer_count:
            share.publish(WAITING)
        elif self.app.screen_stack:
            size = laid_out_size(self.app.screen)
            if size:  # a new dialog has no layout yet
                # Capture Textual's screen, not the terminal, so that viewers never see a shell opened from the console.
                share.publish(encode_screen(size.width, render_screen_strips(self.app.screen)))
