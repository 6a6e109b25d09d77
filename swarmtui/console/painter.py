"""Repaints the main screen on each tick of the timer, and less often under a flood of observations."""

from __future__ import annotations

from collections.abc import Callable

from swarmtui.client.recording_file import RecordingError
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.history.recorder import log_tail_requests

MODAL_TICKS = 10  # ticks between repaints while a dialog is open
OUTPUT_UPDATE_TICKS = 5  # ticks between checks for new tasks whose output should be followed
FLOOD = 50  # above this many observations per tick, repaint only once every FLOOD_TICKS ticks
FLOOD_TICKS = 5
LOG_END_TICKS = 3


class Painter:
    def __init__(self, context: KeyContext, choose_default_output: Callable[[], None]) -> None:
        self._context, self._app, self._screen, self._state = context, context.app, context.screen, context.state
        self._choose_default_output = choose_default_output
        self._ticks = self._flooded_ticks = 0

    def _fetch_log_tails(self) -> None:
        for node, first, last in log_tail_requests(self._state.model, self._state.now()):
            self._state.backend.fetch_log(node, first, last)

    def paint_unless_flooded(self) -> None:
        if len(self._state.buffer) > FLOOD:
            self._flooded_ticks += 1
        else:  # This tick paints. After throttling, the count stays at the limit, so a new flood is throttled at once.
            self._flooded_ticks = FLOOD_TICKS if self._flooded_ticks > FLOOD_TICKS else 0
        if self._flooded_ticks > FLOOD_TICKS and self._flooded_ticks % FLOOD_TICKS:  # a short burst is not throttled
            self._state.drain_buffer()
        else:
            self._context.paint()

    def tick(self) -> None:
        """Run one tick: apply the buffered observations, update the screen and request missing log entries."""
        if not self._screen.is_mounted or not self._app.screen_stack:
            return  # the timer may fire before mounting and during shutdown
        self._state.drain_buffer()
        self._state.travel.tick()
        self._state.election_player.tick()
        self._ticks += 1
        try:
            self._state.recorder.flush()
        except RecordingError as error:
            self._app.notify(str(error), severity="error", title="Recording stopped")
        if self._ticks % LOG_END_TICKS == 0:
            # Send this after the log pane's request, because only the latest request to each node is kept.
            self._app.call_later(self._fetch_log_tails)
        self._choose_default_output()
        if self._ticks % OUTPUT_UPDATE_TICKS == 0 and self._state.output_follower.target is not None:
            held = self._state.held_view
            self._state.output_follower.update(held.picture if held else self._state.live_picture())
        if self._app.screen.is_modal and self._ticks % MODAL_TICKS:
            return  # skip the repaint, because dimming the screen below a dialog is expensive
        self._screen.show(self._context.view())
        if self._screen.log_grid.display:
            for node, first, last in self._screen.log_grid.missing_ranges():
                self._state.backend.fetch_log(node, first, last)
