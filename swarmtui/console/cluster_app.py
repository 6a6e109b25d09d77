"""Feeds observations into the model and repaints the cluster screen on a timer."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar

from rich.console import RenderableType
from textual.binding import Binding, BindingType

from swarmtui.client.recording_file import RecordingError
from swarmtui.console.backend import Backend
from swarmtui.console.clock import Clock
from swarmtui.console.cluster_screen import ClusterScreen
from swarmtui.console.drawing.ink import needs_ascii, one_line, shorten, to_ascii
from swarmtui.console.feed import Buffer
from swarmtui.console.history.recorder import Recorder, log_tail_requests
from swarmtui.console.history.travel import Travel
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.layouts import Layout, first_layout
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import LogSeen, Observation
from swarmtui.console.model.picture import Picture
from swarmtui.console.output_follower import EVERYTHING, OutputFollower
from swarmtui.console.share.app import ShareableApp
from swarmtui.console.terminal.hangup import leave_on_signals
from swarmtui.console.terminal.screen_diff import ScreenDiff
from swarmtui.console.theme_switcher import ThemeSwitcher
from swarmtui.console.theming import VARIABLE_DEFAULTS
from swarmtui.console.view import HeldView, View, output_until
from swarmtui.objects.manifest import Manifest

PAINT_INTERVAL_S = 0.1
FIRST_FRAME_S = 0.5  # the first frame is assumed to be on screen this long after mounting
MODAL_TICKS = 10  # ticks between repaints while a dialog is open
OUTPUT_UPDATE_TICKS = 5  # ticks between checks for new tasks whose output should be followed
FLOOD = 50  # observations per tick above which only every FLOOD_TICKS-th tick is painted
FLOOD_TICKS = 5
LOG_END_TICKS = 3
ECHO_SECONDS = 8.0
TOAST_TITLE_LETTERS_MAX, TOAST_LETTERS_MAX = 70, 400


class ClusterApp(ShareableApp):
    """The display without its keys. Handlers in `actions/` depend on this class, so `ConsoleApp` can import them
    without a cycle.

    If `paint_interval_s` is None, only an explicit `paint()` repaints.
    """

    CSS_PATH = "console.tcss"
    TITLE = "swarmtui"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("ctrl+l", "redraw", show=False, priority=True)]
    ENABLE_COMMAND_PALETTE = False
    VERTICAL_BREAKPOINTS = [(0, "-low"), (22, "-high")]  # noqa: RUF012

    def __init__(
        self,
        manifest: Manifest,
        backend: Backend,
        *,
        directory: Path | None = None,
        watch: bool = False,
        now: Callable[[], float] | None = None,
        paint_interval_s: float | None = PAINT_INTERVAL_S,
        ascii_only: bool | None = None,
        utc: bool = False,
        on_first_frame: Callable[[], object] = lambda: None,
    ) -> None:
        super().__init__()
        self.theme_switcher = ThemeSwitcher(self, self.echo)
        self.now = now or Clock().now
        self.model = Model(manifest)
        self.backend = backend
        self.read_only = watch
        self.utc = utc
        self.ascii_only = ascii_only if ascii_only is not None else needs_ascii()
        self.buffer = Buffer()
        self.output_follower = OutputFollower(backend, self.model.output)
        self.main_screen = ClusterScreen(
            first_layout(manifest, directory) if self.model.can.shows_raft else Layout.SWARM
        )
        self.directory = directory  # the cluster's `.swarmtui/`; None for a replay or a Docker swarm
        self._paint_interval_s = paint_interval_s
        self._on_first_frame = on_first_frame
        self.travel = Travel(self.model, self.now, utc=utc)
        self.recorder = Recorder(self.model)
        self._echo: tuple[str, str, float] = ("", "echo", 0.0)
        self._tick = 0
        self._flooded_ticks = 0
        self.screen_diff = ScreenDiff()
        self.pending_commands: set[Invocation] = set()  # commands that are running or awaiting confirmation
        self._forget_signals: Callable[[], None] = lambda: None

    # ------------------------------------------------------------------------------------------------ coming, going

    def get_theme_variable_defaults(self) -> dict[str, str]:
        return dict(VARIABLE_DEFAULTS)

    def get_default_screen(self) -> ClusterScreen:
        self.main_screen.set_initial_view(self.view())
        return self.main_screen

    def on_load(self) -> None:
        self.theme_switcher.open()

    def on_mount(self) -> None:
        self.theme_switcher.warn_of_bad_files()
        self.set_class(self.ascii_only, "-ascii")
        loop = asyncio.get_running_loop()
        self._forget_signals = leave_on_signals(lambda number: loop.call_soon_threadsafe(self._leave_on_signal, number))
        self.app_resume_signal.subscribe(self, lambda _: self.action_redraw())
        self.call_after_refresh(self.backend.start, self.observe)
        self.set_timer(FIRST_FRAME_S, self._on_first_frame)
        if self._paint_interval_s is not None:
            self.set_interval(self._paint_interval_s, self._paint_unless_flooded)

    def action_redraw(self) -> None:
        """Repaint everything, for example after `fg` has cleared the terminal or `wall` has written over it."""
        self.screen_diff.invalidate()
        if self.screen_stack:
            self.screen.refresh()

    def on_resize(self) -> None:
        """Always redraw. Textual ignores a resize that ends at the old size, but the terminal may have been cropped."""
        self.action_redraw()

    def _leave_on_signal(self, number: int) -> None:
        self.exit(return_code=128 + number)

    async def on_unmount(self) -> None:
        self.drain()
        with contextlib.suppress(RecordingError):  # a recording is readable even if its end is missing
            self.recorder.stop()
        await self.backend.stop()
        self._forget_signals()

    # ----------------------------------------------------------------------------------------------------- painting

    @property
    def held(self) -> HeldView | None:
        return self.travel.held

    def drain(self) -> None:
        self.buffer.drain(self.model, self.travel.timeline.add, self.recorder.add)

    def _fetch_log_tails(self) -> None:
        for node, first, last in log_tail_requests(self.model, self.now()):
            self.backend.fetch_log(node, first, last)

    def observe(self, observation: Observation) -> None:
        """Buffer an observation until the next tick. This is the backend's sink."""
        self.buffer.put(observation, self.now())
        if self.held is not None and isinstance(observation, LogSeen):
            self.held.fill_in(observation.node, observation.lines)

    def _paint_unless_flooded(self) -> None:
        if len(self.buffer) > FLOOD:
            self._flooded_ticks += 1
        else:  # a single quiet tick, as after a key press, is painted but does not end a flood
            self._flooded_ticks = FLOOD_TICKS if self._flooded_ticks > FLOOD_TICKS else 0
        if self._flooded_ticks > FLOOD_TICKS and self._flooded_ticks % FLOOD_TICKS:  # a short burst is not throttled
            self.drain()
        else:
            self.paint()

    def paint(self) -> None:
        """Run one tick: fold the buffered observations, update the screen and request the log rows that it lacks."""
        if not self.main_screen.is_mounted or not self.screen_stack:
            return  # the timer may fire before mounting and during shutdown
        self.drain()
        self.travel.tick()
        self._tick += 1
        try:
            self.recorder.flush()
        except RecordingError as error:
            self.notify(str(error), severity="error", title="Recording stopped")
        if self._tick % LOG_END_TICKS == 0:
            # Deferred so that it replaces the request below: only the latest per node is sent.
            self.call_later(self._fetch_log_tails)
        self.choose_output()
        if self._tick % OUTPUT_UPDATE_TICKS == 0 and self.output_follower.target is not None:
            self.output_follower.update(self.held.picture if self.held else self.live_picture())
        if self.screen.is_modal and self._tick % MODAL_TICKS:
            return  # dimming the screen below a dialog is expensive, and it is not being read
        self.main_screen.show(self.view())
        for node, first, last in (
            self.main_screen.log_grid.missing_ranges() if self.main_screen.log_grid.display else ()
        ):
            self.backend.fetch_log(node, first, last)

    def choose_output(self) -> None:
        """Choose what the Output pane shows until the user selects something."""
        if self.output_follower.target is None and self.main_screen.output_view.display:
            self.output_follower.follow(EVERYTHING, self.live_picture())
            self.travel.output = self.model.output

    def filter_update(self, update: RenderableType) -> RenderableType:
        return self.screen_diff.reduce(update)

    def view(self) -> View:
        """Return the view to draw: the live state or the held one."""
        now = self.now()
        held = self.held
        echo, ink, since = self._echo
        if now - since > ECHO_SECONDS:  # keep the echo while a command is still running
            echo = f"{echo} …" if echo and self.pending_commands else ""
        if held is not None:
            picture, log, events, output = held.picture, held.log, held.model.events.events, self.travel.output
            if held.is_past:
                output = output_until(output, picture.now)
            behind, held_at = self.model.events.count - self.travel.count, held.picture.now
            answers = held.is_past or bool(self.model.situation(now).answering)
        else:
            model = self.model
            picture, log, events, output = model.picture(now), model.log, model.events.events, model.output
            behind, held_at, answers = 0, None, True
        return View(
            picture=picture,
            log=log,
            events=events,
            output=output,
            now=held_at if held_at is not None else now,
            held_at=held_at,
            time=None if held is None else self.travel.time_view(),
            is_recording=self.recorder.path is not None,
            behind=behind,
            dropped=self.buffer.dropped,
            answers=answers,
            watch=self.read_only,
            ascii=self.ascii_only,
            utc=self.utc,
            echo=echo,
            echo_ink=ink,
        )

    def live_picture(self) -> Picture:
        """Return the current picture even if the view is held. Commands are always checked against this one."""
        self.drain()
        return self.model.picture(self.now())

    def notify(self, message: str, **options: Any) -> None:
        """Replace the current notification. The text is shortened and never parsed as markup, as it may come from
        anywhere.
        """
        title = shorten(options.get("title", ""), TOAST_TITLE_LETTERS_MAX)
        text = "\n".join(map(one_line, shorten(message, TOAST_LETTERS_MAX).splitlines()))
        if self.ascii_only:
            title, text = to_ascii(title), to_ascii(text)
        self.clear_notifications()
        super().notify(text, **{**options, "title": title, "markup": False})

    def echo(self, line: str, ink: str = "echo") -> None:
        """Show a command line in the frame of the bottom pane."""
        self._echo = (line, ink, self.now())
        self.paint()
