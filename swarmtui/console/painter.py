"""Repaints the main screen on the ticks of a timer: only what may have changed, and less often under a flood.

While the cluster is steady, most ticks change nothing. The screen then changes only with each full second, because ages
are shown in seconds. The exceptions are the election timers, the messages and the logs, whose panes are redrawn on
their own.
"""

from collections.abc import Callable

from textual.timer import Timer

from swarmtui.client.recording_file import RecordingError
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.history.recorder import log_tail_requests
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, ConnectionState
from swarmtui.console.panes.base.line_widget import LineWidget

FRAME_INTERVAL_S = 1 / 24  # while a story's messages move
MODAL_TICKS = 10  # ticks between repaints while a dialog is open
FLOOD = 50  # above this many observations per tick, repaint only once every FLOOD_TICKS ticks
FLOOD_TICKS = 5
LOG_END_TICKS = 3  # ticks between requests for the newest entries of the logs
ACTIVE_TICKS = 10  # for how long each tick repaints after a key, a click or a moving timer
TIMER_VISIBLE_S = 0.15  # an election timer that is reset sooner, as by the default heartbeat, would only flicker


def is_steady(snapshot: ClusterSnapshot) -> bool:
    """Whether nothing on the screen counts fractions of a second, as an outage or an unsettled banner does."""
    if snapshot.connection is ConnectionState.DOWN:
        return True
    return snapshot.quorum.held and (snapshot.banner is None or snapshot.banner.settled)


class Painter:
    """Paints the main screen. With `paints_every_tick`, it also paints when nothing has changed."""

    def __init__(
        self, context: KeyContext, choose_default_output: Callable[[], None], *, paints_every_tick: bool
    ) -> None:
        self._context = context
        self._app = context.app
        self._screen = context.screen
        self._state = context.state
        self._choose_default_output = choose_default_output
        self._paints_every_tick = paints_every_tick
        self._frame_timer: Timer | None = None
        self._ticks = 0
        self._flooded_ticks = 0
        self._input_tick = 0  # of the last key or click
        self._timer_tick = 0  # when an election timer was last seen to move
        self._log_ends_tick = 0  # when the ends of the logs were last requested
        self._painted_time_key: object = None  # the `_time_key` of the last full repaint, if the cluster was steady

    def start(self, interval_s: float) -> None:
        self._app.set_interval(interval_s, self.on_timer)
        self._frame_timer = self._app.set_interval(FRAME_INTERVAL_S, self._paint_story, pause=True)

    def on_input(self) -> None:
        self._input_tick = self._ticks

    def on_timer(self) -> None:
        """Apply the buffered observations, and repaint what they or the time may have changed."""
        if not self._is_screen_ready:
            return
        is_throttled = self._should_skip_for_flood()
        self._state.drain_buffer()
        if is_throttled:
            return
        if self._is_full_repaint_due():
            self._context.paint()
            return
        self._ticks += 1
        self._flush_recording()
        if not self._app.screen.is_modal:
            self._paint_raft_panes()

    def paint(self) -> None:
        """Apply the buffered observations, update the whole screen and request missing log entries."""
        if not self._is_screen_ready:
            return
        self._state.drain_buffer()
        self._state.travel.tick()
        self._state.story_player.tick()
        self._ticks += 1
        self._painted_time_key = None
        self._flush_recording()
        self._request_log_ends()
        self._choose_default_output()
        if self._app.screen.is_modal and self._ticks % MODAL_TICKS:
            return  # skip the repaint, because dimming the screen below a dialog is expensive
        time_key = self._time_key()
        view = self._context.view()
        self._state.dirty.clear()
        self._state.output_follower.update(view.snapshot)
        self._screen.show(view)
        self._request_shown_entries()
        if view.story is not None and view.story.progress < 1 and self._frame_timer is not None:
            self._frame_timer.resume()
        if view.held_at is None and is_steady(view.snapshot):
            self._painted_time_key = time_key

    def _paint_story(self) -> None:
        """Draw the next frame of a moving message. Once it has arrived, the usual ticks are enough."""
        assert self._frame_timer is not None
        frame = self._state.story_player.frame
        if frame is None or frame.progress >= 1 or not self._is_screen_ready or self._app.screen.is_modal:
            self._frame_timer.pause()
            return
        self._state.story_player.tick()
        self._screen.show(self._context.view())

    @property
    def _is_screen_ready(self) -> bool:
        """The timer may fire before mounting and during shutdown."""
        return self._screen.is_mounted and bool(self._app.screen_stack)

    def _flush_recording(self) -> None:
        try:
            self._state.recorder.flush()
        except RecordingError as error:
            self._app.notify(str(error), severity="error", title="Recording stopped")

    def _should_skip_for_flood(self) -> bool:
        """Count this tick if it brings a flood, and return whether to skip it. A short burst is not throttled."""
        if len(self._state.buffer) > FLOOD:
            self._flooded_ticks += 1
        else:  # After throttling, the count stays at the limit, so a new flood is throttled at once.
            self._flooded_ticks = FLOOD_TICKS if self._flooded_ticks > FLOOD_TICKS else 0
        return self._flooded_ticks > FLOOD_TICKS and self._flooded_ticks % FLOOD_TICKS != 0

    def _is_full_repaint_due(self) -> bool:
        state = self._state
        if self._paints_every_tick or state.dirty.anything_else or state.pending_commands:
            return True
        return self._ticks < self._input_tick + ACTIVE_TICKS or self._time_key() != self._painted_time_key

    def _time_key(self) -> object:
        """Return everything that the passing of time changes in a steady cluster: the second and the silent nodes."""
        now = self._state.now()
        return int(now), [node.condition(now) for node in self._state.model.nodes.values()]

    def _paint_raft_panes(self) -> None:
        """Repaint only the election timers, the messages and the log, if they have changed."""
        dirty = self._state.dirty
        log_grid = self._screen.log_grid
        panes: list[LineWidget] = []
        nodes = self._screen.nodes
        are_messages_moving = nodes.shows_messages and (dirty.steps or nodes.has_messages_in_flight)
        if are_messages_moving or (nodes.shows_timers and self._are_timers_moving()):
            panes.append(nodes)
        # The pane cannot show a new entry before it has been fetched, so it waits for the answer.
        is_log_changed = log_grid.display and (
            dirty.log_entries or (dirty.log_positions and not log_grid.missing_ranges())
        )
        if is_log_changed:
            panes.append(log_grid)
        if panes:
            self._screen.show_only(panes, self._context.view())
        if dirty.log_entries or dirty.log_positions:
            self._request_shown_entries()
            self._request_log_ends()
        dirty.clear()

    def _are_timers_moving(self) -> bool:
        """Whether an election timer has recently run for long enough to be seen moving."""
        now = self._state.now()
        for node in self._state.model.nodes.values():
            timer = node.election_timer(now) if node.condition(now).is_responding else None
            if timer is not None and timer[1] - timer[0] >= TIMER_VISIBLE_S:
                self._timer_tick = self._ticks
        return self._ticks < self._timer_tick + ACTIVE_TICKS

    def _request_shown_entries(self) -> None:
        if self._screen.log_grid.display:
            for node, first, last in self._screen.log_grid.missing_ranges():
                self._state.backend.fetch_log(node, first, last)

    def _request_log_ends(self) -> None:
        if self._ticks >= self._log_ends_tick + LOG_END_TICKS:
            self._log_ends_tick = self._ticks
            # Send this after the log pane's request, because only the latest request to each node is kept.
            self._app.call_later(self._fetch_log_tails)

    def _fetch_log_tails(self) -> None:
        for node, first, last in log_tail_requests(self._state.model, self._state.now()):
            self._state.backend.fetch_log(node, first, last)
