"""Draws the Events pane, newest event last."""

from typing import ClassVar

from swarmtui.console.drawing.ink import Line, Pen
from swarmtui.console.model.event_buffer import EVENTS_MAX, event_columns, event_text, filter_events, merge_repeats
from swarmtui.console.panes.base.stream_pane import StreamPane
from swarmtui.console.view import View
from swarmtui.objects.events import Event, EventKind
from swarmtui.util.durations import clock_text

NODE_WIDTH = 5
KIND_WIDTH = len("election")
KIND_INKS: dict[str, str] = {
    EventKind.ELECTION: "key",
    EventKind.RAFT: "quiet",
    EventKind.NODE: "strong",
    EventKind.SERVICE: "strong",
    EventKind.TASK: "",
    EventKind.FAULT: "bad",
    EventKind.REFUSED: "bad",
    EventKind.GAP: "unsure",  # events were missed, the machine was suspended, or a swarm's connection changed
    EventKind.HOST: "quiet",
}


class EventStream(StreamPane):
    """The Events pane. While it follows new events, repeated ones share a row."""

    HAS_HEADER: ClassVar[bool] = False
    NUMBER: ClassVar[int] = 5
    TITLE: ClassVar[str] = "Events"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.events: list[Event] = []
        self._repeats: dict[int, int] = {}
        self._utc = False
        self._now = 0.0

    def load(self, view: View) -> int:
        self._utc = view.utc
        self._now = view.now
        if self.following and not self.filter:  # load only the visible rows, for speed
            self.events, self._repeats = merge_repeats(view.events, max(1, self.planned_size.height))
        else:
            self.events = filter_events(view.events, self.filter, EVENTS_MAX)
            self._repeats = {}
        return len(self.events)

    def row_key(self, position: int) -> object:
        event = self.events[position]
        return event.time, event.node, event.seq

    def row_fields(self, position: int) -> tuple[str, ...]:
        event = self.events[position]
        return clock_text(event.time, self._now, milliseconds=True, utc=self._utc), *event_columns(event)

    def searched_fields(self, position: int) -> tuple[str, ...]:
        return event_columns(self.events[position])

    @property
    def selected_event(self) -> Event | None:
        return None if self.chosen_row is None else self.events[self.chosen_row]

    def empty_text(self) -> str:
        return "no events since the console opened"

    def row(self, position: int, width: int) -> Line:
        event = self.events[position]
        pen = Pen(width).write(*self.cursor_marker(position))
        pen.write(clock_text(event.time, self._now, milliseconds=True, utc=self._utc), "quiet").skip()
        if self.view is not None and self.view.snapshot.capabilities.shows_raft:
            pen.write_padded("–" if event.node in ("", event.kind) else event.node, NODE_WIDTH, "strong").skip()
        pen.write_padded(event.kind, KIND_WIDTH, KIND_INKS.get(event.kind, "")).skip()
        if (repeats := self._repeats.get(id(event), 1)) > 1:
            pen.write(f"×{repeats} ", "strong")
        return pen.write_padded(self.scrolled_text(event_text(event)), pen.room).line()
