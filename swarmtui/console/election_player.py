"""Plays an election again from the history, one step at a time. Only the view moves; the cluster keeps its speed."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import attrs

from swarmtui.console.history.travel import NoSuchMoment, Travel
from swarmtui.console.keys.table import DEFAULT_HINTS
from swarmtui.console.model.election_steps import Act, ElectionStep
from swarmtui.console.view import ElectionReplay, HeldView

STEP_S = 1.6  # long enough to read a sentence and find its card
RUN_DOWN_S = 1.2  # the part of a step in which the timers run down


@attrs.define
class _Playback:
    """An election that is being played. `held` is the view of the step at `position`, shown `since` then."""

    travel: Travel
    steps: Sequence[ElectionStep]
    returns_to: float | None  # the moment that was shown before, or None for the live view
    held: HeldView
    since: float
    position: int = 0


class ElectionPlayer:
    """Moves the view from step to step, and back to where it was. It stops as soon as anything else moves the view."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self.key_hint = DEFAULT_HINTS
        self._playback: _Playback | None = None

    @property
    def election_replay(self) -> ElectionReplay | None:
        playback = self._playback
        if playback is None or playback.travel.held is not playback.held:
            return None
        return ElectionReplay(playback.steps, playback.position)

    def play(self, travel: Travel, steps: Sequence[ElectionStep], returns_to: float | None) -> None:
        """Show the first step. Raises NoSuchMoment if the history does not reach back to it."""
        if travel.time_view().is_playing:
            travel.toggle_pause()
        if (first := travel.timeline.to_moment(steps[0].moment)) < travel.timeline.begins:
            advice = self.key_hint("view.election", "; {} draws it")
            raise NoSuchMoment(f"the last election is older than the history{advice}")
        self._playback = _Playback(travel, steps, returns_to, travel.show(first), self._now())

    def restart(self) -> None:
        if (playback := self._playback) is not None:
            self.play(playback.travel, playback.steps, playback.returns_to)

    def tick(self) -> None:
        playback = self._playback
        if playback is None or self.election_replay is None:
            self._playback = None
        elif self._now() - playback.since >= STEP_S:
            travel = playback.travel
            playback.since = self._now()
            playback.position += 1
            if playback.position < len(playback.steps):
                self._show_step(playback)
            else:
                self._playback = None
                travel.held = None if playback.returns_to is None else travel.show(playback.returns_to)
        elif playback.steps[playback.position].act is Act.WAIT:
            self._show_step(playback)

    def _show_step(self, playback: _Playback) -> None:
        """Show the moment of the current step. A wait moves there gradually, so that the timers visibly run down."""
        step = playback.steps[playback.position]
        moment = step.moment
        if step.act is Act.WAIT:
            share_left = max(0.0, 1 - (self._now() - playback.since) / RUN_DOWN_S)
            moment -= share_left * (moment - playback.steps[playback.position - 1].moment)
        playback.held = playback.travel.show(playback.travel.timeline.to_moment(moment))
