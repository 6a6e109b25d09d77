"""Defines the Textual application, which repaints the screen on a timer and routes keys to the handlers in `actions/`.

Handlers import their own dependencies lazily, so that these do not delay the first frame.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar

from rich.console import RenderableType
from textual.actions import ActionParseResult
from textual.binding import Binding, BindingType
from textual.widgets import Input

from swarmtui.client.recording_file import RecordingError
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.developer_keys import DeveloperKeys
from swarmtui.console.actions.dispatch import ON_TERMINAL, CommandDispatcher
from swarmtui.console.actions.history_keys import HistoryKeys
from swarmtui.console.actions.pace_keys import PaceKeys
from swarmtui.console.actions.page_keys import PageKeys
from swarmtui.console.actions.text_keys import PATTERN_HINT, SEARCH, TextKeys
from swarmtui.console.backend import Backend
from swarmtui.console.cluster_screen import ClusterScreen
from swarmtui.console.drawing.ink import one_line, shorten, to_ascii
from swarmtui.console.help_text import help_lines
from swarmtui.console.history.recorder import log_tail_requests
from swarmtui.console.keys.commands import Invocation, NotApplicable, Target, expand_short_form, invocation_for
from swarmtui.console.keys.table import ALIASES, KEY_BY_ID, KEYS, unavailable_actions
from swarmtui.console.keys.user_keys import load_custom_keys
from swarmtui.console.layouts import OUTPUT, Layout, initial_layout
from swarmtui.console.modals.text import TextPage
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.panes.command_line import CommandLine
from swarmtui.console.panes.list_pane import ListPane
from swarmtui.console.panes.node_strip import NodeStrip
from swarmtui.console.share.app import ShareableApp
from swarmtui.console.state import ConsoleState
from swarmtui.console.terminal.hangup import leave_on_signals
from swarmtui.console.terminal.screen_diff import ScreenDiff
from swarmtui.console.terminal.screen_files import save_screen, unused_paths
from swarmtui.console.terminal.textual_internals import has_notifications, rebind, wait_until_mounted
from swarmtui.console.theme_switcher import ThemeSwitcher
from swarmtui.console.theming import VARIABLE_DEFAULTS
from swarmtui.console.view import View
from swarmtui.objects.manifest import Manifest

PAINT_INTERVAL_S = 0.1
FIRST_FRAME_S = 0.5  # the first frame is assumed to be on screen this long after mounting
MODAL_TICKS = 10  # ticks between repaints while a dialog is open
OUTPUT_UPDATE_TICKS = 5  # ticks between checks for new tasks whose output should be followed
FLOOD = 50  # with more observations than this in a tick, paint only one tick in FLOOD_TICKS
FLOOD_TICKS = 5
LOG_END_TICKS = 3
TOAST_TITLE_LETTERS_MAX, TOAST_LETTERS_MAX = 70, 400
# These actions are disabled while a dialog or the input line is open.
MAIN_SCREEN_ACTIONS = frozenset(
    {
        "work", "own", "order", "pace", "partition", "pane", "detail", "hold", "output", "past", "filter", "command",
        "step_back", "step", "leap", "go_to", "marker", "record", "sort", "text", "help", "leave", "theme", "explain",
        "election",
    }
)  # fmt: skip


class ConsoleApp(ShareableApp):
    """The console for one cluster. `options` are passed to `ConsoleState`.

    If `paint_interval_s` is None, only an explicit `paint()` repaints.
    """

    CSS_PATH = "console.tcss"
    TITLE = "swarmtui"
    ENABLE_COMMAND_PALETTE = False
    VERTICAL_BREAKPOINTS = [(0, "-low"), (22, "-high")]  # noqa: RUF012
    STATE_CLASS: ClassVar[type[ConsoleState]] = ConsoleState
    IS_REPLAY: ClassVar[bool] = False
    IS_LESSON: ClassVar[bool] = False
    BINDINGS: ClassVar[list[BindingType]] = [
        # A priority binding is handled before the next key is routed. Without priority, a burst of keys would all go to
        # the widget that has the focus now, and text typed after `:` would trigger actions.
        *(
            Binding(key.key, key.action, key.help, id=key.id, show=False, priority=True)
            for key in KEYS
            if key.key != "tab"
        ),
        *(Binding(key, KEY_BY_ID[id].action, show=False, priority=True) for key, id in ALIASES.items()),
        Binding("ctrl+c", "copy_or_hint", "quit", show=False, system=True),
        Binding("ctrl+l", "redraw", show=False, priority=True),
        Binding("0", "pane(0)", "the nodes", id="pane.nodes", show=False, priority=True),
    ]

    def __init__(
        self,
        manifest: Manifest,
        backend: Backend,
        *,
        paint_interval_s: float | None = PAINT_INTERVAL_S,
        on_first_frame: Callable[[], object] = lambda: None,
        **options: Any,
    ) -> None:
        super().__init__()
        state = self.state = self.STATE_CLASS(manifest, backend, **options)
        layout = initial_layout(manifest, state.directory) if state.model.can.shows_raft else Layout.SWARM
        self.main_screen = ClusterScreen(layout)
        self.main_screen.shows_hint = not (self.IS_LESSON or self.IS_REPLAY)
        self.theme_switcher = ThemeSwitcher(self, self.echo)
        self.screen_diff = ScreenDiff()
        self._paint_interval_s = paint_interval_s
        self._on_first_frame = on_first_frame
        self._tick = 0
        self._flooded_ticks = 0
        self._forget_signals: Callable[[], None] = lambda: None
        self._typed_from: ListPane | NodeStrip = self.main_screen.nodes

        context = KeyContext(self, self.main_screen, state, self.screen_diff, self.view, self.paint, self.echo)
        self.dispatcher = self.make_dispatcher(context)
        self._history_keys = HistoryKeys(context, self._prompt)
        self._text_keys = TextKeys(context, self._prompt)
        self._page_keys = PageKeys(context)
        self._pace_keys = PaceKeys(context, self.dispatcher)
        self.developer_keys = DeveloperKeys(
            context, self.dispatcher, prompt=self.action_command, run_typed=self.run_typed, show_output=self.show_output
        )
        self.custom_keys, self._key_problems = load_custom_keys()
        self.main_screen.key_bar.custom_keys = self.custom_keys
        for number, custom in enumerate(self.custom_keys):
            rebind(self, custom.key, f"own({number})")

    def make_dispatcher(self, context: KeyContext) -> CommandDispatcher:
        return CommandDispatcher(context)

    # ---------------------------------------------------------------------------------------------------- lifecycle

    def get_theme_variable_defaults(self) -> dict[str, str]:
        return dict(VARIABLE_DEFAULTS)

    def get_default_screen(self) -> ClusterScreen:
        self.main_screen.set_initial_view(self.view())
        return self.main_screen

    def on_load(self) -> None:
        self.theme_switcher.open()

    def on_mount(self) -> None:
        self.theme_switcher.warn_of_bad_files()
        self.set_class(self.state.ascii_only, "-ascii")
        loop = asyncio.get_running_loop()
        self._forget_signals = leave_on_signals(lambda number: loop.call_soon_threadsafe(self._leave_on_signal, number))
        self.app_resume_signal.subscribe(self, lambda _: self.action_redraw())
        self.call_after_refresh(self.state.backend.start, self.state.observe)
        self.set_timer(FIRST_FRAME_S, self._on_first_frame)
        if self._paint_interval_s is not None:
            self.set_interval(self._paint_interval_s, self._paint_unless_flooded)

    def on_ready(self) -> None:
        if self._key_problems:
            self.notify("\n".join(self._key_problems), severity="warning", title="Ignored key bindings", timeout=15)

    def action_redraw(self) -> None:
        """Repaint everything, for example after another program has cleared or overwritten the terminal."""
        self.screen_diff.invalidate()
        if self.screen_stack:
            self.screen.refresh()

    def on_resize(self) -> None:
        """Always redraw. Textual ignores a resize that ends at the old size, but the terminal may have been cropped."""
        self.action_redraw()

    def _leave_on_signal(self, number: int) -> None:
        self.exit(return_code=128 + number)

    async def on_unmount(self) -> None:
        self.state.drain()
        with contextlib.suppress(RecordingError):  # a recording is readable even if its end is missing
            self.state.recorder.stop()
        await self.state.backend.stop()
        self._forget_signals()

    # ----------------------------------------------------------------------------------------------------- painting

    def _fetch_log_tails(self) -> None:
        for node, first, last in log_tail_requests(self.state.model, self.state.now()):
            self.state.backend.fetch_log(node, first, last)

    def _paint_unless_flooded(self) -> None:
        if len(self.state.buffer) > FLOOD:
            self._flooded_ticks += 1
        else:  # paint now, but throttle again at once if the next tick is flooded
            self._flooded_ticks = FLOOD_TICKS if self._flooded_ticks > FLOOD_TICKS else 0
        if self._flooded_ticks > FLOOD_TICKS and self._flooded_ticks % FLOOD_TICKS:  # a short burst is not throttled
            self.state.drain()
        else:
            self.paint()

    def paint(self) -> None:
        """Run one tick: apply the buffered observations, update the screen and request missing log entries."""
        if not self.main_screen.is_mounted or not self.screen_stack:
            return  # the timer may fire before mounting and during shutdown
        self.state.drain()
        self.state.travel.tick()
        self._tick += 1
        try:
            self.state.recorder.flush()
        except RecordingError as error:
            self.notify(str(error), severity="error", title="Recording stopped")
        if self._tick % LOG_END_TICKS == 0:
            # Send this after the log pane's request, because only the latest request to each node is kept.
            self.call_later(self._fetch_log_tails)
        self.choose_default_output()
        if self._tick % OUTPUT_UPDATE_TICKS == 0 and self.state.output_follower.target is not None:
            self.state.output_follower.update(self.state.held.picture if self.state.held else self.state.live_picture())
        if self.screen.is_modal and self._tick % MODAL_TICKS:
            return  # skip the repaint, because dimming the screen below a dialog is expensive
        self.main_screen.show(self.view())
        if self.main_screen.log_grid.display:
            for node, first, last in self.main_screen.log_grid.missing_ranges():
                self.state.backend.fetch_log(node, first, last)

    def choose_default_output(self) -> None:
        """Choose what the Output pane shows until the user selects something."""
        if self.state.output_follower.target is None and self.main_screen.output_view.display:
            self.state.output_follower.follow(EVERYTHING, self.state.live_picture())
            self.state.travel.output = self.state.model.output

    def filter_update(self, update: RenderableType) -> RenderableType:
        return self.screen_diff.reduce(update)

    def view(self) -> View:
        """Return the view to draw. A lesson overrides this."""
        return self.state.view()

    def notify(self, message: str, **options: Any) -> None:
        """Replace the current notification. The text is untrusted, so it is shortened and never parsed as markup."""
        title = shorten(options.get("title", ""), TOAST_TITLE_LETTERS_MAX)
        text = "\n".join(map(one_line, shorten(message, TOAST_LETTERS_MAX).splitlines()))
        if self.state.ascii_only:
            title, text = to_ascii(title), to_ascii(text)
        self.clear_notifications()
        super().notify(text, **{**options, "title": title, "markup": False})

    def echo(self, line: str, ink: str = "echo") -> None:
        """Show the text of a command in the frame of the bottom pane."""
        self.state.set_echo(line, ink)
        self.paint()

    # ----------------------------------------------------------------------------------------------------- commands

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in MAIN_SCREEN_ACTIONS and (self.screen is not self.main_screen or isinstance(self.focused, Input)):
            return False  # an open dialog or the input line gets the key instead
        return super().check_action(action, parameters)

    async def run_action(self, action: str | ActionParseResult, *args: Any, **options: Any) -> bool:
        """Run a key's action, unless this kind of cluster does not support it. This covers aliases and custom keys."""
        await wait_until_mounted(self.main_screen)  # mounting sets the focus
        if action in unavailable_actions(self.state.model.can) and self.check_action("order", ()):
            self.notify("this key is not available on a Docker swarm; ? lists the keys")
            return True
        return await super().run_action(action, *args, **options)

    def action_order(self, action: str) -> None:
        """Run the command for a key that changes the cluster, such as K or R."""
        if self.dispatcher.refuse_if_read_only(action):
            return
        target = self.main_screen.target
        if target is not None and target.kind == "node":
            self.main_screen.nodes.choose(target.name)
        invocation = invocation_for(action, target, self.state.live_picture())
        if isinstance(invocation, NotApplicable):
            self.notify(invocation.reason or self.main_screen.why_no_target)
            return
        self.dispatcher.submit(invocation)
        is_followed = target == self.main_screen.output_target
        task = self.state.live_picture().task(target.id) if target is not None and is_followed else None
        if action == "restart" and task is not None:  # a new task will replace this one, so follow the service
            self.open_output(Target("service", task.service))

    def action_work(self, name: str) -> None:
        self.developer_keys.handlers[name]()

    def action_text(self, name: str) -> None:
        self._text_keys.handlers[name]()

    async def action_own(self, number: int) -> None:
        await self.developer_keys.run_custom(self.custom_keys[number])

    def action_pace(self, steps: int) -> None:
        self._pace_keys.step(steps)

    def action_partition(self) -> None:
        from swarmtui.console.modals.partition import Partition

        if self.dispatcher.refuse_if_read_only("partition"):
            return
        target = self.main_screen.target
        if target is None:
            self.notify(self.main_screen.why_no_target)
            return

        def cut(invocation: Invocation | None) -> None:
            if invocation is not None:
                self.dispatcher.submit(invocation)

        self.push_screen(Partition(self.state.live_picture(), target), cut)

    # ------------------------------------------------------------------------------------------------------- view

    def action_pane(self, number: int) -> None:
        self.paint()  # the pane's selection must be based on current data
        self.main_screen.show_pane(number)

    def action_output(self) -> None:
        """Show the output of the selected node, service or task."""
        self.show_output(self.main_screen.target)

    def show_output(self, target: Target | None, *more: Target) -> None:
        if target is None:
            self.notify(self.main_screen.why_no_target)
            return
        self.open_output(target, *more)
        self.main_screen.show_pane(OUTPUT)

    def open_output(self, target: Target, *more: Target) -> None:
        # If the output of several targets is shown, keys such as K have no target.
        self.main_screen.output_target = None if more or target == EVERYTHING else target
        picture = self.view().picture if self.state.held else self.state.live_picture()
        self.state.output_follower.follow(target, picture, *more)
        self.main_screen.output_view.following = True
        self.state.travel.output = self.state.model.output

    def _show_named_output(self, words: list[str]) -> None:
        from swarmtui.console.actions.risk import resolve_log_targets

        try:
            self.show_output(*resolve_log_targets(words, self.state.model, self.state.live_picture()) or [EVERYTHING])
        except CommandFailed as error:
            self.notify(str(error), severity="error")

    def action_detail(self) -> None:
        self._page_keys.detail()

    def action_explain(self) -> None:
        self._page_keys.explain()

    def action_election(self) -> None:
        self._page_keys.election()

    def action_past(self) -> None:
        if self.main_screen.current_pane is self.main_screen.output_view:
            self.show_output(EVERYTHING)
        else:
            self.main_screen.task_list.toggle_past()

    def action_sort(self, step: int) -> None:
        pane = self.main_screen.active_pane
        if pane.SORTS and pane.has_header:
            pane.sort_by_next(step)
        else:
            self.notify("only the tables of services and tasks can be sorted; f shows the services as a table")

    def action_save(self, name: str = "") -> None:
        """Save the screen to `name`, or by default to an SVG file and a text file named after the cluster."""
        try:
            cluster_name = self.state.model.manifest.name
            paths = [Path(os.path.expanduser(name))] if name else unused_paths(cluster_name, self.view().now)
            for path in paths:
                save_screen(self, path)
        except OSError as error:
            self.notify(f"cannot write {error.filename or 'the file'}: {error.strerror}", severity="error")
        else:
            self.notify(f"saved {' and '.join(path.name for path in paths)} in {paths[0].absolute().parent}")

    def action_theme(self) -> None:
        self.theme_switcher.next()

    def action_help(self) -> None:
        self.push_screen(
            TextPage(
                "Keys and symbols",
                help_lines(
                    watch=self.state.read_only,
                    replay=self.IS_REPLAY,
                    lesson=self.IS_LESSON,
                    can=self.state.model.can,
                    shows_raft=self.main_screen.status.shows_raft,
                    custom_keys=self.custom_keys,
                ),
                ascii_only=self.state.ascii_only,
            )
        )

    def action_leave(self) -> None:
        self.exit(0)

    def action_copy_or_hint(self) -> None:
        if self.screen is self.main_screen and self.main_screen.active_pane.selection():
            self._text_keys.copy()
        else:
            self.action_leave_hint()

    def action_leave_hint(self) -> None:
        self.notify("press q to quit; the cluster keeps running")

    def action_step_back(self) -> None:
        """Handle Esc: clear the notification. Also end the first of: selection, search, filter, full screen, banner."""
        pane = self.main_screen.active_pane
        if pane.selection_start is not None:
            pane.selection_start = None
        elif pane.search:
            pane.search = ""
        elif pane.filter:
            pane.set_filter("")
        elif self.main_screen.is_full:
            self.developer_keys.toggle_full_screen()
        elif not has_notifications(self):
            self.main_screen.story.dismiss()
        self.clear_notifications()
        self.paint()

    # ------------------------------------------------------------------------------------------------------- history

    def action_hold(self) -> None:
        self._history_keys.hold()

    def action_step(self, direction: int) -> None:
        self._history_keys.step(direction)

    def action_leap(self, direction: int) -> None:
        self._history_keys.jump_to_landmark(direction)

    def action_go_to(self) -> None:
        self._history_keys.go_to()

    def action_marker(self) -> None:
        self._history_keys.prompt_for_marker()

    def action_record(self, name: str = "") -> None:
        self._history_keys.record(name)

    # -------------------------------------------------------------------------------------------------------- typing

    def _prompt(self, sign: str, hint: str) -> None:
        self._typed_from = self.main_screen.current_pane
        self.main_screen.command_line.open(sign, "", hint)

    def action_command(self, text: str = "") -> None:
        from swarmtui.console.actions.completion import Completer, command_summaries

        self._typed_from = self.main_screen.current_pane
        local = ("up", *ON_TERMINAL) if self.state.model.can.is_local else ()
        own = dict.fromkeys((*local, "save", "record", "help", "quit"), ())
        completer = Completer(
            self.state.backend, self.state.live_picture(), {**own, "theme": self.theme_switcher.names}
        )
        self.main_screen.menu.commands = command_summaries(
            [*self.state.backend.command_names(), *own], is_read_only=self.state.read_only
        )
        self.main_screen.menu.narrow_to(text)
        self.main_screen.command_line.open(":", text, "type a command", completer)

    def action_filter(self) -> None:
        self._typed_from = self.main_screen.current_pane
        self.main_screen.command_line.open("/", self.main_screen.active_pane.filter, f"filter by {PATTERN_HINT}")

    def on_descendant_focus(self) -> None:
        """Close the input line after a click on a pane, because keys now trigger actions again."""
        if isinstance(self.main_screen.focused, ListPane | NodeStrip) and self.main_screen.command_line.display:
            self._typed_from = self.main_screen.focused
            self.main_screen.command_line.close()

    def on_command_line_typed(self, message: CommandLine.Typed) -> None:
        if self.main_screen.command_line.display:
            self.main_screen.menu.narrow_to(message.text)

    def on_command_line_filtered(self, message: CommandLine.Filtered) -> None:
        self.main_screen.panes[self.main_screen.active].set_filter(message.words)

    def on_command_line_left(self, message: CommandLine.Left) -> None:
        self.main_screen.menu.narrow_to(None)
        if message.sign == "/" and message.done:  # focus the filtered rows
            self.main_screen.set_focus(self.main_screen.panes[self.main_screen.active])
        elif not isinstance(self.main_screen.focused, ListPane):  # restore the focus unless the command moved it
            self.main_screen.set_focus(self._typed_from)
        self.paint()

    def on_command_line_entered(self, message: CommandLine.Entered) -> None:
        from swarmtui.interpreter.grammar import UsageProblem, split_line

        if message.sign == SEARCH:
            self._text_keys.handle_input(message.text)
            return
        if message.sign != ":":
            self._history_keys.handle_input(message.sign, message.text)
            return
        try:
            words = split_line(message.text)
        except UsageProblem as problem:
            self.notify(f"{message.text}: {problem}", severity="error")
            return
        self.run_typed(words)

    def run_typed(self, words: list[str]) -> None:
        """Run a command that was typed after `:`."""
        if words and not self._run_console_command(words):
            self.dispatcher.submit(Invocation(expand_short_form(words)), typed=True)

    def _run_console_command(self, words: list[str]) -> bool:
        """Run the command if the console implements it itself, and return whether it did."""
        match words:
            case ["q" | "quit" | "exit" | "leave"]:
                self.action_leave()
            case ["theme", name]:
                self.theme_switcher.use(name)
            case ["theme"]:
                self.action_theme()
            case ["save" | "sd", *names] if len(names) <= 1:
                self.call_after_refresh(self.action_save, *names)  # wait until the input line is gone
            case ["record", *names] if len(names) <= 1 and not "".join(names).startswith("-"):
                self.action_record(*names)
            case ["help"]:
                self.action_help()
            case ["events"]:
                self.main_screen.show_pane(5)
            case ["logs" | "log", *rest] if all(word in ("-f", "--follow") for word in rest if word.startswith("-")):
                self._show_named_output([word for word in rest if not word.startswith("-")])
            case _:
                return False
        return True
