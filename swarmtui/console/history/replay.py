"""Plays a recording and seeks within it.

The file is read in small steps, so that a long recording opens at once. If it does not fit into the timeline, reading
continues as the view advances, and the beginning is dropped.
"""

import contextlib
import time
from collections.abc import Callable
from itertools import islice

import attrs

from swarmtui.client.recording_file import RecordingError, RecordingReader
from swarmtui.console.history.recorder import read_observations
from swarmtui.console.history.travel import NoSuchMoment, Travel
from swarmtui.console.history.typed_time import parse_time_offset
from swarmtui.console.model.fold import Model
from swarmtui.console.view import TimeView
from swarmtui.steps.step import Step

SPEEDS = (0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 16.0, 64.0)
READ_AT_ONCE = 100  # observations per step
READ_S = 0.05  # the time spent reading in each tick


class Replay(Travel):
    """Moves the view through a recording. There is no live view to return to.

    It starts at the first complete snapshot, or at the time or event text given in `at`. Raises NoSuchMoment if `at` is
    not found.
    """

    def __init__(self, reader: RecordingReader, now: Callable[[], float], *, at: str = "", utc: bool = False) -> None:
        super().__init__(Model(reader.manifest), now, utc=utc)
        self.reader = reader
        self.speed = 1.0
        self.is_read = False  # whether the whole file has been read
        self._played_at: float | None = None  # when playback last advanced; None while it is paused
        self._observations = read_observations(reader)
        while not self.is_read and not self.timeline.is_complete:
            self._read_batch()
        self.show(self.timeline.begins if self.timeline.is_complete else self.ends)
        if at:
            self._read_until_found(at, may_drop_chunks=True)
            self.go_to(at)

    @property
    def ends(self) -> float:
        return self.timeline.ends or self.reader.began

    def _read_batch(self) -> None:
        try:
            batch = list(islice(self._observations, READ_AT_ONCE))
        except RecordingError as error:
            batch = []
            self.reader.note_damage(str(error))
        for now, observation in batch:
            self.timeline.add(observation, now)
        if len(batch) < READ_AT_ONCE:
            self.timeline.flush()
            self.is_read = True

    def _read_until_found(self, time_or_words: str, *, may_drop_chunks: bool) -> None:
        """Read up to that moment. Without `may_drop_chunks`, stop when the timeline is full."""
        with contextlib.suppress(ValueError):  # `go_to` reports the invalid time later
            start = self.hold().moment
            searched_until = start
            seconds = parse_time_offset(time_or_words, start, utc=self._utc)
            while not self.is_read and (may_drop_chunks or not self.timeline.is_full):
                if seconds is None:
                    is_reached = bool(self.timeline.next_event(searched_until, 1, time_or_words))
                else:
                    is_reached = self.ends > start + seconds
                if is_reached:
                    return
                searched_until = self.ends
                self._read_batch()
                if may_drop_chunks:
                    self.timeline.drop_old_chunks()

    def continue_reading(self, seconds: float) -> None:
        """Read more of the file for at most `seconds`, or until the timeline is full."""
        until = time.monotonic() + seconds
        self.timeline.drop_old_chunks(keep_from=self.hold().moment)
        while not self.is_read and not self.timeline.is_full and time.monotonic() < until:
            self._read_batch()

    def tick(self) -> None:
        self.continue_reading(READ_S)
        if self._played_at is not None:
            now = self._now()
            moment = min(self.ends, self.hold().moment + max(0.0, now - self._played_at) * self.speed)
            self.show(moment)
            self._played_at = None if self.is_read and moment == self.ends else now

    def toggle_pause(self) -> None:
        """Play or pause. At the end of the recording, restart from the beginning."""
        self._played_at = self._now() if self._played_at is None else None
        if self.is_read and self.hold().moment >= self.ends and self.timeline.is_complete:
            self.show(self.timeline.begins)

    def change_speed(self, steps: int) -> None:
        self.speed = SPEEDS[min(max(SPEEDS.index(self.speed) + steps, 0), len(SPEEDS) - 1)]

    def _show_search_result(self, moment: float | None, direction: int, searched_for: str) -> None:
        self._played_at = None
        super()._show_search_result(moment, direction, searched_for)

    def show_step(self, step: Step) -> None:
        self._played_at = None
        super().show_step(step)

    def go_to(self, text: str) -> None:
        self._played_at = None
        self._read_until_found(text, may_drop_chunks=False)
        try:
            super().go_to(text)
        except NoSuchMoment as error:
            is_mistyped = isinstance(error.__cause__, ValueError)
            if is_mistyped or (self.is_read and not self.timeline.has_dropped_chunks):
                raise
            raise NoSuchMoment(f"{error}; only that range is loaded; use replay --at to open another") from None

    def _search(self, words: str, moment: float, direction: int = 1) -> None:
        """Search forwards by default, whereas a live console searches backwards from the present."""
        super()._search(words, moment, direction)

    def time_view(self) -> TimeView:
        return attrs.evolve(
            super().time_view(), speed=self.speed, is_playing=self._played_at is not None, has_more=not self.is_read
        )
