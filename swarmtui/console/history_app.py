"""The application's keys for time: hold, step, go to, mark, record."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from swarmtui.client.recording_file import RecordingError
from swarmtui.console.backend import Backend
from swarmtui.console.cluster_app import ClusterApp
from swarmtui.console.history.journals import read_into
from swarmtui.console.history.travel import NoSuchMoment
from swarmtui.console.model.observations import EventSeen
from swarmtui.console.terminal.screen_files import free_names
from swarmtui.objects.manifest import Manifest

GO_TO, MARK = "@", "m"  # the signs before what is typed
RECORDING_SUFFIX = ".rec"


class HistoryApp(ClusterApp):
    """The journals are read when the view is first held: most consoles never go back."""

    def __init__(self, manifest: Manifest, backend: Backend, **options: Any) -> None:
        super().__init__(manifest, backend, **options)
        self._wants_journals = True
        self._reads_journals = False
        self._waiting_move: Callable[[], None] | None = None
        self._last_typed = ""
        self._marked_at = 0.0

    def action_hold(self) -> None:
        self._move(self.travel.toggle)

    def action_step(self, direction: int) -> None:
        self._move(partial(self.travel.step, direction, self.cluster.event_stream.filter))

    def action_leap(self, direction: int) -> None:
        self._move(partial(self.travel.leap, direction))

    def action_go_to(self) -> None:
        again = f"; enter: {self._last_typed}" if self._last_typed else ""
        self.type_line(GO_TO, f"14:02:11, -30s, +2m, or words of an event{again}")

    def action_marker(self) -> None:
        self._marked_at = self.travel.ends if self.held is None else self.held.moment  # not when the title is done
        self.type_line(MARK, "a title for this moment")

    def type_line(self, sign: str, hint: str) -> None:
        self._typed_from = self.cluster.place
        self.cluster.command_line.open(sign, "", hint)

    def took_line(self, sign: str, text: str) -> None:
        """What was typed behind `@` or `m`."""
        if sign == MARK:
            self.observe(EventSeen(self.travel.mark(text, self._marked_at)))
            self.notify("marker set; { and } come back to it")
        elif text or self._last_typed:
            self._last_typed = text or self._last_typed
            self._move(partial(self.travel.go_to, self._last_typed))

    def action_record(self, name: str = "") -> None:
        """Start a recording, or end the one that runs."""
        self.drain()
        try:
            if (path := self.recorder.path) is not None:
                self.recorder.stop()
                self.notify(f"recorded; to see it: swarmtui replay {path}")
            else:
                (free,) = free_names(self.model.manifest.name, self.now(), (RECORDING_SUFFIX,))
                self.recorder.start(Path(os.path.expanduser(name)) if name else free, self.now())
                self.notify(f"recording to {self.recorder.path}; m sets a marker, ctrl+r ends it")
        except RecordingError as error:
            self.notify(str(error), severity="error")
        self.paint()

    def _move(self, move: Callable[[], None]) -> None:
        self.drain()
        self._waiting_move = None
        if self.held is None and self._wants_journals and not self._reads_journals:
            self._reads_journals = True
            self.run_worker(self._read_journals(), group="journals")
        try:
            move()
        except NoSuchMoment as error:
            self._waiting_move = move if self._reads_journals else None
            self.notify("reading what the nodes have kept …" if self._reads_journals else str(error))
        else:
            self.clear_notifications()  # they would hide what the banner said then
        self.paint()

    async def _read_journals(self) -> None:
        journals = await self.backend.journals()
        for _ in read_into(self.travel.timeline, self.model.manifest, journals, self.now()):
            await asyncio.sleep(0.001)
        self._reads_journals, self._wants_journals = False, not journals  # a silent host is asked again next time
        if self._waiting_move is not None and self.held is not None:
            self._move(self._waiting_move)
