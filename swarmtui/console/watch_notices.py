"""Shows the remarks and failures of `up --watch` as notifications. The edits themselves are rows of What happened."""

from __future__ import annotations

from textual.app import App

from swarmtui.commands.framework.output import Failure, Item, Note

NOTE_SECONDS = 5.0
FAILURE_SECONDS = 20.0  # the user is probably looking at an editor


class WatchNotices:
    """An `Output`. It leaves out what tasks have printed, because the console has a pane for that."""

    def __init__(self, app: App[int]) -> None:
        self._app = app

    def show(self, item: Item) -> None:
        if isinstance(item, Failure):
            self._app.call_later(self._app.notify, item.text, severity="error", timeout=FAILURE_SECONDS)
        elif isinstance(item, Note) and not item.is_task_output:
            self._app.call_later(self._app.notify, item.text, timeout=NOTE_SECONDS)
