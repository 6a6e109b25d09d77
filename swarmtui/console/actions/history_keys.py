"""Handles the history keys: hold, step, go to, mark and record."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path

from swarmtui.client.recording_file import RecordingError
from swarmtui.console.cluster_app import ClusterApp
from swarmtui.console.history.journals import prepend_journals
from swarmtui.console.history.travel import NoSuchMoment
from swarmtui.console.model.observations import EventSeen
from swarmtui.console.terminal.screen_files import free_names

GO_TO, MARK = "@", "m"  # the prompt characters
RECORDING_SUFFIX = ".rec"


class HistoryKeys:
    """Reads the journals only when the view is first held, because most users never go back in time.

    `prompt(sign, hint)` opens the command line; what the user enters there is passed to `entered`.
    """

    def __init__(self, app: ClusterApp, prompt: Callable[[str, str], None]) -> None:
        self._app, self._prompt = app, prompt
        self._wants_journals = True
        self._reads_journals = False
        self._waiting_move: Callable[[], None] | None = None
        self._last_typed = ""
        self._marked_at = 0.0

    def hold(self) -> None:
        self._move(self._app.travel.toggle)

    def step(self, direction: int) -> None:
        self._move(partial(self._app.travel.step, direction, self._app.main_screen.event_stream.filter))

    def leap(self, direction: int) -> None:
        self._move(partial(self._app.travel.leap, direction))

    def go_to(self) -> None:
        again = f"; enter: {self._last_typed}" if self._last_typed else ""
        self._prompt(GO_TO, f"14:02:11, -30s, +2m, or text to find in events{again}")

    def marker(self) -> None:
        app = self._app
        # The time of the key press, not of the enter.
        self._marked_at = app.travel.ends if app.held is None else app.held.moment
        self._prompt(MARK, "marker title")

    def handle_input(self, sign: str, text: str) -> None:
        """Handle the text typed after `@` or `m`."""
        app = self._app
        if sign == MARK:
            app.observe(EventSeen(app.travel.mark(text, self._marked_at)))
            app.notify("marker set; { and } jump between markers")
        elif text or self._last_typed:
            self._last_typed = text or self._last_typed
            self._move(partial(app.travel.go_to, self._last_typed))

    def record(self, name: str = "") -> None:
        """Start a recording, or stop the current one."""
        app = self._app
        app.drain()
        try:
            if (path := app.recorder.path) is not None:
                app.recorder.stop()
                app.notify(f"recording saved; play it with: swarmtui replay {path}")
            else:
                (free,) = free_names(app.model.manifest.name, app.now(), (RECORDING_SUFFIX,))
                app.recorder.start(Path(os.path.expanduser(name)) if name else free, app.now())
                app.notify(f"recording to {app.recorder.path}; m sets a marker, ctrl+r stops recording")
        except RecordingError as error:
            app.notify(str(error), severity="error")
        app.paint()

    def _move(self, move: Callable[[], None]) -> None:
        app = self._app
        app.drain()
        self._waiting_move = None
        if app.held is None and self._wants_journals and not self._reads_journals:
            self._reads_journals = True
            app.run_worker(self._read_journals(), group="journals")
        try:
            move()
        except NoSuchMoment as error:
            self._waiting_move = move if self._reads_journals else None
            app.notify("reading the nodes' journals …" if self._reads_journals else str(error))
        else:
            app.clear_notifications()  # they would cover the banner of the time shown
        app.paint()

    async def _read_journals(self) -> None:
        app = self._app
        journals = await app.backend.fetch_journals()
        for _ in prepend_journals(app.travel.timeline, app.model.manifest, journals, app.now()):
            await asyncio.sleep(0.001)
        self._reads_journals, self._wants_journals = False, not journals  # retry next time if the host did not respond
        if self._waiting_move is not None and app.held is not None:
            self._move(self._waiting_move)
