"""Plays an election again from the history, one step at a time. Only the view moves; the cluster keeps its speed."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import attrs

from swarmtui.console.history.travel import NoSuchMoment, Travel
from swarmtui.console.keys.table import DEFAULT_HINTS
from swarmtui.console.model.election_steps import Act, ElectionStep
from swarmtui.console.view import HeldView, Retelling

STEP_S = 1.6  # long enough to read a sentence and find its card
RUN_DOWN_S = 1.2  # the part of a step in which the timers run down


@attrs.define
class _Showing:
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
        self._showing: _Showing | None = None

    @property
    def retelling(self) -> Retelling | None:
        showing = self._showing
        if showing is None or showing.travel.held is not showing.held:
            return None
        return Retelling(showing.steps, showing.position)

    def play(self, travel: Travel, steps: Sequence[ElectionStep], returns_to: float | None) -> None:
        """Show the first step. Raises NoSuchMoment if the history does not reach back to it."""
        if travel.time_view().is_playing:
            travel.toggle_pause()
        if (first := travel.timeline.to_moment(steps[0].moment)) < travel.timeline.begins:
            advice = self.key_hint("view.election", "; {} draws it")
            raise NoSuchMoment(f"the last election is older than the history{advice}")
        self._showing = _Showing(travel, steps, returns_to, travel.show(first), self._now())

    def restart(self) -> None:
        if (showing := self._showing) is not None:
            self.play(showing.travel, showing.steps, showing.returns_to)

    def tick(self) -> None:
        showing = self._showing
        if showing is None or self.retelling is None:
            self._showing = None
        elif self._now() - showing.since >= STEP_S:
            travel = showing.travel
            showing.since = self._now()
            showing.position += 1
            if showing.position < len(showing.steps):
                self._show_step(showing)
            else:
                self._showing = None
                travel.held = None if showing.returns_to is None else travel.show(showing.returns_to)
        elif showing.steps[showing.position].act is Act.WAIT:
            self._show_step(showing)

    def _show_step(self, showing: _Showing) -> None:
        """Show the moment of the current step. A wait moves there gradually, so that the timers visibly run down."""
        step = showing.steps[showing.position]
        moment = step.moment
        if step.act is Act.WAIT:
            share_left = max(0.0, 1 - (self._now() - showing.since) / RUN_DOWN_S)
            moment -= share_left * (moment - showing.steps[showing.position - 1].moment)
        showing.held = showing.travel.show(showing.travel.timeline.to_moment(moment))
