"""Shows the remarks and failures of `up --watch` as notifications. The edits themselves are rows of What happened."""

from textual.notifications import SeverityLevel

from swarmtui.commands.framework.output import Failure, Item, Note
from swarmtui.console.app import ConsoleApp

NOTE_SECONDS = 5.0
FAILURE_SECONDS = 20.0  # the user is probably looking at an editor


class WatchNotices:
    """An `Output`. It leaves out what tasks have printed, because the console has a pane for that."""

    def __init__(self, app: ConsoleApp) -> None:
        self._app = app

    def show(self, item: Item) -> None:
        if isinstance(item, Failure):
            self._app.call_later(self._notify, item.text, "error", FAILURE_SECONDS)
        elif isinstance(item, Note) and not item.is_task_output:
            self._app.call_later(self._notify, item.text, "information", NOTE_SECONDS)

    def _notify(self, text: str, severity: SeverityLevel, timeout_s: float) -> None:
        self._app.paint()  # a new row clears the notifications, so that of the edit must be drawn first
        self._app.notify(text, severity=severity, timeout=timeout_s)
