"""Plays a story from the history, by itself or key by key. Only the view moves; the cluster keeps its speed."""

from collections.abc import Callable

import attrs

from swarmtui.console.history.travel import Travel
from swarmtui.console.stories.story import Story, StoryFrame
from swarmtui.console.view import HeldView

STEP_S = 2.4  # long enough to follow a message and read its sentence
MOTION_S = 1.1  # the part of a step in which its messages move


@attrs.define
class _Playback:
    """A story that is being played. `held` is the view that belongs to `frame`, whose step began at `since`."""

    travel: Travel
    frame: StoryFrame
    returns_to: HeldView | None  # the view that was shown before, or None for the live view
    held: HeldView
    since: float


def is_in_history(story: Story, travel: Travel) -> bool:
    return travel.timeline.to_moment(story.steps[0].moment) >= travel.timeline.begins


class StoryPlayer:
    """Moves the view from step to step, and back to where it was. It stops as soon as anything else moves the view."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._last_playback: _Playback | None = None

    @property
    def _playback(self) -> _Playback | None:
        playback = self._last_playback
        return playback if playback is not None and playback.travel.held is playback.held else None

    @property
    def frame(self) -> StoryFrame | None:
        return None if self._playback is None else self._playback.frame

    def play(self, travel: Travel, story: Story, returns_to: HeldView | None) -> None:
        if travel.time_view().is_playing:
            travel.toggle_pause()
        frame = StoryFrame(story, 0, has_history=is_in_history(story, travel))
        held = travel.show(travel.hold().moment)
        self._last_playback = _Playback(travel, frame, returns_to, held, self._now())
        self._begin_step(self._last_playback, 0)

    def turn(self, steps: int) -> None:
        """Go to the next (1) or previous (-1) step and stay there. After the last step, close the story."""
        if (playback := self._playback) is not None:
            playback.frame = attrs.evolve(playback.frame, is_held=True)
            self._begin_step(playback, max(0, playback.frame.position + steps))

    def close(self) -> None:
        if (playback := self._playback) is not None:
            playback.travel.return_to(playback.returns_to)
        self._last_playback = None

    def tick(self) -> None:
        playback = self._playback
        if playback is None:
            self._last_playback = None  # something else may have moved the view
            return
        frame = playback.frame
        elapsed_s = max(0.0, self._now() - playback.since)
        if frame.progress < 1:
            self._show(playback, attrs.evolve(frame, progress=min(1.0, elapsed_s / MOTION_S)))
        if elapsed_s >= STEP_S and not frame.is_held:
            self._begin_step(playback, frame.position + 1)

    def _begin_step(self, playback: _Playback, position: int) -> None:
        steps = playback.frame.story.steps
        if position == len(steps):
            self.close()
            return
        playback.since = self._now()
        is_moving = steps[position].is_animated and position >= playback.frame.position
        self._show(playback, attrs.evolve(playback.frame, position=position, progress=0.0 if is_moving else 1.0))

    def _show(self, playback: _Playback, frame: StoryFrame) -> None:
        playback.frame = frame
        moment = playback.travel.timeline.to_moment(frame.moment)
        if frame.has_history and moment != playback.held.moment:
            playback.held = playback.travel.show(moment)
