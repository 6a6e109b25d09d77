"""Tracks which moment of the cluster's history the console shows, and moves the view through time."""

import math
from collections.abc import Callable

from swarmtui.console.history.packed import gc_suspended
from swarmtui.console.history.timeline import MARKER, Timeline
from swarmtui.console.history.typed_time import parse_time_offset
from swarmtui.console.model.fold import Model
from swarmtui.console.model.output_buffer import OutputBuffer
from swarmtui.console.view import HeldView, TimeView
from swarmtui.objects.events import YOU, Event
from swarmtui.steps.step import Step
from swarmtui.util.durations import clock_text

REMEMBERED_S = 3600.0
SAME_MOMENT_S = 0.02  # steps this close together are shown with one snapshot, because rebuilding it is slow
MARKER_LETTERS_MAX = 200


class NoSuchMoment(Exception):
    """The requested moment is not in the timeline. The view is unchanged, and the message says why."""


class Travel:
    """Moves the view through the timeline of a live cluster.

    `held` is the frozen view, or None while live. Every move freezes the view first, and may raise NoSuchMoment.
    """

    def __init__(self, live: Model, now: Callable[[], float], *, utc: bool = False) -> None:
        self.timeline = Timeline(live.manifest)
        self.held: HeldView | None = None
        self.output = live.output  # the task output when the view was held
        self.event_count = 0  # the number of events at the time of holding the view
        self._live = live
        self._now = now
        self._utc = utc

    @property
    def ends(self) -> float:
        return max(self.timeline.ends, self.timeline.to_moment(self._now()))

    def tick(self) -> None:
        self.timeline.flush(self._now())
        self.timeline.set_rewound(self.held is not None)
        shown = math.inf if self.held is None else self.held.moment
        self.timeline.drop_old_chunks(before=min(shown, self.ends - REMEMBERED_S))

    def toggle_pause(self) -> None:
        """Switch between the live view and a held one."""
        if self.held is None:
            self.hold()
        else:
            self.go_live()

    def go_live(self) -> None:
        self.held = None

    def return_to(self, held: HeldView | None) -> None:
        """Show an earlier value of `held` again."""
        self.held = held

    def unfreeze_output(self, live_output: OutputBuffer) -> None:
        """Show the output as it is now, even in a held view, because the user has cleared it or chosen another."""
        self.output = live_output

    def hold(self) -> HeldView:
        """Freeze the view at the present, unless it is held already. Return the held view."""
        if self.held is not None:
            return self.held
        self.timeline.flush()
        self.output = self._live.output.copy()
        self.event_count = self._live.events.count
        return self.show(self.ends, is_past=False)

    def show(self, moment: float, *, is_past: bool = True) -> HeldView:
        """Hold the view at `moment`. `is_past` is false only when the present is frozen."""
        with gc_suspended():  # the old model is freed as the new one is allocated, so no collection is needed
            model, event = self.timeline.state_at(moment)
            model.reuse_rows_of(self.held.model if self.held else self._live)
            self.held = HeldView(
                model, moment, self.timeline.wall_time(moment), event if is_past else None, is_past=is_past
            )
        return self.held

    def show_step(self, step: Step) -> None:
        """Hold the view at a manager's step, which may be older than the timeline."""
        held = self.hold()
        moment = self.timeline.to_moment(step.time)
        nearest = min(max(moment, self.timeline.begins), self.ends)
        if held.step_key is None or abs(nearest - held.moment) > SAME_MOMENT_S:
            held = self.show(nearest)
        held.step_key = step.key
        held.is_older_step = moment < self.timeline.begins

    def step_to_event(self, direction: int, words: str = "") -> None:
        """Move to the next (1) or previous (-1) event that matches the filter `words`."""
        moment = self.timeline.next_event(self.hold().moment, direction, words)
        self._show_search_result(moment, direction, f"event matching {words!r}" if words else "event")

    def jump_to_landmark(self, direction: int) -> None:
        moment = self.timeline.next_landmark(self.hold().moment, direction)
        self._show_search_result(moment, direction, "election, fault or marker")

    def _show_search_result(self, moment: float | None, direction: int, searched_for: str) -> None:
        if moment is None:
            side = "later" if direction > 0 else "earlier"
            raise NoSuchMoment(f"no {side} {searched_for} {self._time_range_text()}")
        self.show(moment)

    def go_to(self, text: str) -> None:
        """Move to a typed time, or else to the nearest event that matches the text."""
        held = self.hold()
        try:
            seconds = parse_time_offset(text, held.snapshot.now, utc=self._utc)
        except ValueError as error:
            raise NoSuchMoment(str(error)) from error
        if seconds is None:
            self._search(text, held.moment)
        # Allow a second of slack, because the time bar shows whole seconds.
        elif self.timeline.begins - 1 <= held.moment + seconds <= self.ends + 1:
            self.show(min(max(held.moment + seconds, self.timeline.begins), self.ends))
        else:
            raise NoSuchMoment(f"{text} is not {self._time_range_text()}")

    def _search(self, words: str, moment: float, direction: int = -1) -> None:
        """Move to the nearest matching event in this direction, wrapping around at the end."""
        for start in (moment, -direction * math.inf):
            if (event_moment := self.timeline.next_event(start, direction, words)) is not None:
                self.show(event_moment)
                return
        raise NoSuchMoment(f"no event matching {words!r} {self._time_range_text()}")

    def _time_range_text(self) -> str:
        view = self.time_view()
        begins = clock_text(view.begins, view.live_now, utc=self._utc)
        ends = clock_text(view.ends, view.live_now, utc=self._utc)
        return f"between {begins} and {ends}"

    def add_marker(self, title: str, moment: float) -> Event:
        event = Event(self.timeline.wall_time(moment), YOU, 0, MARKER, title[:MARKER_LETTERS_MAX] or "here")
        self.timeline.add_landmark(moment, event)
        return event

    def time_view(self) -> TimeView:
        held = self.hold()
        timeline = self.timeline
        ends = self.ends
        begins = timeline.begins or ends
        length = max(ends - begins, 0.001)
        marks = (mark for mark in timeline.landmarks if mark.moment >= begins)
        return TimeView(
            begins=timeline.wall_time(begins),
            ends=timeline.wall_time(ends),
            live_now=self._now(),
            place=(held.moment - begins) / length,
            landmarks=tuple(((mark.moment - begins) / length, mark.event.kind) for mark in marks),
            is_past=held.is_past,
            event=held.event,
        )
