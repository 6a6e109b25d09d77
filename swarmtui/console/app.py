"""Defines the Textual application, which routes keys and typed commands to the handlers in `actions/`.

Handlers import their own dependencies lazily, so that these do not delay the first frame.
"""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from rich.console import RenderableType
from textual import events, on
from textual.binding import Binding, BindingType
from textual.message import Message
from textual.widgets import Input

from swarmtui.client.recording_file import RecordingError
from swarmtui.console.actions import view_keys
from swarmtui.console.actions.change_keys import ChangeKeys
from swarmtui.console.actions.colour_keys import ColourKeys
from swarmtui.console.actions.command_sequence import CommandSequence
from swarmtui.console.actions.console_commands import names_recording, run_console_command, shows_its_arguments
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.developer_keys import DeveloperKeys
from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.actions.history_keys import HistoryKeys
from swarmtui.console.actions.input_line import InputLine
from swarmtui.console.actions.page_keys import PageKeys
from swarmtui.console.actions.step_keys import StepKeys
from swarmtui.console.actions.text_keys import SEARCH, TextKeys
from swarmtui.console.backend import Backend
from swarmtui.console.cluster_screen import ClusterScreen
from swarmtui.console.drawing.ink import one_line, shorten, to_ascii
from swarmtui.console.help_text import help_lines
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import (
    ALIASES,
    CHANGING_ACTIONS,
    KEY_BY_ID,
    KEYS,
    STEP_KEYS,
    TEXT_PANE_ACTIONS,
    unavailable_actions,
)
from swarmtui.console.keys.user_keys import key_hints, load_custom_keys
from swarmtui.console.layouts import ScreenLayout, initial_layout
from swarmtui.console.modals.stop_or_leave import StopOrLeave
from swarmtui.console.modals.text import TextPage
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.painter import Painter
from swarmtui.console.panes.bars.command_line import CommandLine
from swarmtui.console.share.app import ShareableApp
from swarmtui.console.share.private_commands import PROMPT_REFUSAL, RECORD_REFUSAL, WRITE_REFUSAL
from swarmtui.console.state import ConsoleState
from swarmtui.console.terminal.hangup import leave_on_signals
from swarmtui.console.terminal.screen_diff import ScreenDiff
from swarmtui.console.terminal.textual_internals import Action, rebind
from swarmtui.console.theme_switcher import ThemeSwitcher
from swarmtui.console.theming import VARIABLE_DEFAULTS
from swarmtui.console.view import View
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.grammar import UsageProblem
from swarmtui.objects.manifest import Manifest
lazy from swarmtui.interpreter.typed_line import TypedCommand, split_commands

PAINT_INTERVAL_S = 0.1
FIRST_FRAME_S = 0.5  # the first frame is assumed to be on screen this long after mounting
TOAST_TITLE_LETTERS_MAX = 70
TOAST_LETTERS_MAX = 400
# These actions are disabled while a dialog or the input line is open.
MAIN_SCREEN_ACTIONS = frozenset(
    {
        "dev_key", "custom_key", "submit", "pace", "partition", "show_pane", "show_details", "toggle_hold", "filter",
        "show_output", "show_all", "command", "escape", "step_to_event", "to_landmark", "go_to_time", "set_marker",
        "record", "sort", "text_key", "help", "leave", "theme", "explain", "election", "replay_election",
        "replay_change", "turn_story", "write_colour", "raft_key",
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
        Binding("pagedown,right,down", "turn_story(1)", show=False, priority=True),
        Binding("pageup,left,up", "turn_story(-1)", show=False, priority=True),
        *(Binding(keys, action, show=False, priority=True) for keys, action in STEP_KEYS),
        Binding("ctrl+c", "interrupt", "quit", show=False, priority=True),
        Binding("ctrl+l", "redraw", show=False, priority=True),
        Binding("0", "show_pane(0)", "the nodes", id="pane.nodes", show=False, priority=True),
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
        state = self.STATE_CLASS(manifest, backend, **options)
        self.state = state
        layout = (
            initial_layout(manifest, state.directory) if state.model.capabilities.shows_raft else ScreenLayout.SWARM
        )
        self.custom_keys, self._key_problems = load_custom_keys()
        self.key_hint = key_hints(self.custom_keys)
        self.main_screen = ClusterScreen(
            layout,
            self.custom_keys,
            shows_hint=not (self.IS_LESSON or self.IS_REPLAY),
            opened_at=0.0 if self.IS_REPLAY else state.now(),
        )
        self.theme_switcher = ThemeSwitcher(self)
        self.screen_diff = ScreenDiff()
        self._paint_interval_s = paint_interval_s
        self._on_first_frame = on_first_frame
        self._restore_signal_handlers: Callable[[], None] = lambda: None
        self._last_notification = Answer(0)
        self.offers_stop = False  # whether Ctrl-C offers to stop the project
        self.should_stop = False  # whether the user has accepted that offer

        context = KeyContext(
            self, self.main_screen, state, self.screen_diff, self.view, self.paint, self.echo_command, self.key_hint
        )
        self._key_context = context
        self._painter = Painter(context, self.choose_default_output, paints_every_tick=self.IS_LESSON)
        self._input_line = InputLine(context, self.theme_switcher)
        self.dispatcher = self.make_dispatcher(context)
        self._page_keys = PageKeys(context)
        self._step_keys = StepKeys(context)
        self._history_keys = HistoryKeys(context, self._input_line.open_with_prompt, self._page_keys.explain)
        self._text_keys = TextKeys(context, self._input_line.open_with_prompt)
        self._colour_keys = ColourKeys(context, self.dispatcher)
        self._change_keys = ChangeKeys(context, self.dispatcher, self._colour_keys, opens_messages=not self.IS_LESSON)
        self.developer_keys = DeveloperKeys(
            context,
            self.dispatcher,
            prompt=self.action_command,
            run_typed=self.run_typed_command,
            show_output=self.show_output,
        )
        for number, custom in enumerate(self.custom_keys):
            rebind(self, custom.key, f"custom_key({number})")

    def make_dispatcher(self, context: KeyContext) -> CommandDispatcher:
        return CommandDispatcher(context)

    # ---------------------------------------------------------------------------------------------------- lifecycle

    def get_theme_variable_defaults(self) -> dict[str, str]:
        return dict(VARIABLE_DEFAULTS)

    def get_default_screen(self) -> ClusterScreen:
        self.main_screen.set_initial_view(self.view())
        return self.main_screen

    def on_load(self) -> None:
        self.theme_switcher.apply_initial_theme()

    def on_mount(self) -> None:
        self.theme_switcher.warn_of_bad_files()
        self.set_class(self.state.ascii_only, "-ascii")
        loop = asyncio.get_running_loop()
        self._restore_signal_handlers = leave_on_signals(
            lambda number: loop.call_soon_threadsafe(self._leave_on_signal, number)
        )
        self.app_resume_signal.subscribe(self, lambda _: self.action_redraw())
        self.call_after_refresh(self.state.backend.start, self.state.observe)
        self.set_timer(FIRST_FRAME_S, self._on_first_frame)
        if self._paint_interval_s is not None:
            self._painter.start(self._paint_interval_s)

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
        self.exit(return_code=128 + number)  # as a shell reports a process that a signal has ended

    async def on_unmount(self) -> None:
        self.state.drain_buffer()
        with contextlib.suppress(RecordingError):  # a recording is readable even if its end is missing
            self.state.recorder.stop()
        await self.state.backend.stop()
        self._restore_signal_handlers()

    # ----------------------------------------------------------------------------------------------------- painting

    def paint(self) -> None:
        self._painter.paint()

    def intercept_input(self, event: events.Event) -> bool:
        self._painter.on_input()
        if isinstance(event, events.Paste) and not event.is_forwarded:
            self._open_line_for_paste(event)
        return False

    def _open_line_for_paste(self, paste: events.Paste) -> None:
        """Hints show a command with its `:`. A pasted `:` opens the input line, as a typed one does."""
        text = paste.text.lstrip()
        is_ready = bool(self.screen_stack) and self.screen.is_mounted
        if text.startswith(":") and is_ready and self.check_action("command", ()):
            self.action_command()
            paste.text = text.removeprefix(":")

    def choose_default_output(self) -> None:
        """Show the output of the row selected among the services. Elsewhere, keep what is shown, or show all."""
        shown_targets = self.state.output_follower.targets
        selected = self.main_screen.selected_output
        if selected is None and not shown_targets:
            selected = EVERYTHING
        if selected is not None and (selected,) != shown_targets and self.main_screen.output_view.display:
            self.open_output(selected)

    def filter_update(self, update: RenderableType) -> RenderableType:
        return self.screen_diff.strip_unchanged(update)

    def view(self) -> View:
        """Return the view to draw. A lesson overrides this."""
        return self.state.view()

    def notify(self, message: str, **options: Any) -> None:
        """Replace the current notification. The text is untrusted, so it is shortened and never parsed as markup."""
        title = shorten(options.get("title", ""), TOAST_TITLE_LETTERS_MAX)
        text = "\n".join(map(one_line, shorten(message, TOAST_LETTERS_MAX).splitlines()))
        if self.state.ascii_only:
            title = to_ascii(title)
            text = to_ascii(text)
        is_problem = options.get("severity") in ("warning", "error")
        self._last_notification = Answer(1, error=text) if is_problem else Answer(0, (text,))
        self.clear_notifications()
        super().notify(text, **{**options, "title": title, "markup": False})

    def echo_command(self, line: str, ink: str = "echo") -> None:
        """Show the text of a command in the frame of the bottom pane."""
        self.state.set_echoed_command(line, ink)
        self.paint()

    # ----------------------------------------------------------------------------------------------------- commands

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in MAIN_SCREEN_ACTIONS and (self.screen is not self.main_screen or isinstance(self.focused, Input)):
            return False  # an open dialog or the input line gets the key instead
        if action == "turn_story":
            return self.state.story_player.frame is not None
        if action == "raft_key":
            return self._is_on_raft_screen
        if action == "interrupt":  # ctrl+c also cancels the input line, answers its own dialog and copies
            is_typing = self.main_screen.command_line.display
            return not (is_typing or isinstance(self.screen, StopOrLeave) or self.screen.get_selected_text())
        return super().check_action(action, parameters)

    @property
    def _is_on_raft_screen(self) -> bool:
        return self.main_screen.facts.shows_messages and self.state.story_player.frame is None

    async def run_action(self, action: Action, *args: Any, **options: Any) -> bool:
        """Run an action, or refuse it if this kind of cluster lacks it. Aliases and custom keys also pass here."""
        # `check_action("submit")` is false while a dialog or the input line is open, which then gets the key.
        if action in unavailable_actions(self.state.model.capabilities) and self.check_action("submit", ()):
            self.notify(
                "this key is not available on a Docker swarm" + self.key_hint("app.help", "; {} lists the keys")
            )
            return True
        if action in TEXT_PANE_ACTIONS and self.check_action("raft_key", ()):
            if action == KEY_BY_ID["output.wrap"].action:
                self.notify(self.key_hint("key.write", "{} writes a colour") or "this key wraps a pane's text")
            return True
        if action in CHANGING_ACTIONS and self.check_action("submit", ()) and self.refuse_if_too_small():
            return True
        return await super().run_action(action, *args, **options)

    def refuse_if_too_small(self) -> bool:
        """Return whether the window is too small to show what a key would act on and, if so, notify the user."""
        if self.main_screen.is_too_small:
            self.notify("key ignored: the window is too small")
        return self.main_screen.is_too_small

    def action_submit(self, command_name: str) -> None:
        self._change_keys.run_key_command(command_name, self.open_output)

    def action_dev_key(self, name: str) -> None:
        self.developer_keys.handlers[name]()

    def action_text_key(self, name: str) -> None:
        self._text_keys.handlers[name]()

    async def action_custom_key(self, number: int) -> None:
        key = self.custom_keys[number]
        if key.built_in is not None or not self.refuse_if_too_small():
            await self.developer_keys.run_custom_key(key)

    def action_pace(self, slower_steps: int) -> None:
        self._change_keys.change_slow_motion(slower_steps)

    def action_write_colour(self) -> None:
        self._colour_keys.write()

    def action_partition(self) -> None:
        self._change_keys.open_partition_dialog()

    # ------------------------------------------------------------------------------------------------------- view

    def action_show_pane(self, number: int) -> None:
        self.state.story_player.close()
        self.paint()  # the pane's selection must be based on current data
        self.main_screen.show_pane(number)

    def action_show_output(self) -> None:
        self.show_output(self.main_screen.selected_output or self.main_screen.target)

    def show_output(self, target: KeyTarget | None, *more: KeyTarget) -> None:
        """Show and focus the output of these targets. If `target` is None, tell the user to select something."""
        if target is None:
            self.notify(self.main_screen.why_no_target)
            return
        if more or target != self.main_screen.selected_output or (target,) != self.state.output_follower.targets:
            self.open_output(target, *more)  # otherwise keep the position that the user has paged to
        self.state.story_player.close()
        self.main_screen.enter_output()

    def open_output(self, target: KeyTarget, *more: KeyTarget) -> None:
        """Start following the output of these targets from its newest line, without moving the focus."""
        # If the output of several targets is shown, keys such as K have no target.
        self.main_screen.output_view.switch_target(None if more or target == EVERYTHING else target)
        snapshot = self.view().snapshot if self.state.held_view else self.state.live_snapshot()
        self.state.output_follower.follow(target, snapshot, *more)
        self.state.travel.unfreeze_output(self.state.model.output)

    def action_show_details(self) -> None:
        self._page_keys.show_details()

    def action_explain(self) -> None:
        self._page_keys.show_explanation()

    def action_election(self) -> None:
        self._history_keys.replay_selected_election()

    def action_show_all(self) -> None:
        if self.main_screen.current_pane is self.main_screen.output_view:
            self.show_output(EVERYTHING)
        else:
            self.main_screen.task_list.toggle_past_attempts()

    def action_sort(self, step: int) -> None:
        view_keys.sort_current_list(self._key_context, step)

    def action_save(self, name: str = "") -> None:
        view_keys.save_screenshot(self._key_context, name)

    def before_hiding(self) -> None:
        super().before_hiding()
        self.main_screen.command_line.keep_history_apart()

    def before_showing(self) -> None:
        super().before_showing()
        self.main_screen.command_line.forget_hidden_lines()

    def action_theme(self) -> None:
        self.theme_switcher.switch_to_next()

    def action_help(self) -> None:
        lines = help_lines(
            read_only=self.state.read_only,
            replay=self.IS_REPLAY,
            lesson=self.IS_LESSON,
            capabilities=self.state.model.capabilities,
            shows_raft=self.main_screen.facts.shows_raft,
            shows_raft_layout=self.main_screen.facts.shows_raft_layout,
            shows_raft_screen=self.main_screen.facts.shows_messages and not self.IS_LESSON,
            custom_keys=self.custom_keys,
        )
        self.push_screen(TextPage("Keys and symbols", lines, ascii_only=self.state.ascii_only))

    def action_leave(self) -> None:
        self.exit(0)

    def action_interrupt(self) -> None:
        """Handle Ctrl-C: copy the selection, offer to stop the project, or else say how to quit."""
        if self.screen is self.main_screen and self.main_screen.current_list.selected_rows():
            self._text_keys.copy()
        elif self.offers_stop and self._may_be_running:
            self.push_screen(StopOrLeave(self.state.model.manifest.name), self._stop_or_leave)
        else:
            self.action_show_quit_hint()

    @property
    def _may_be_running(self) -> bool:
        snapshot = self.state.live_snapshot()
        return snapshot.connection is not ConnectionState.DOWN and not snapshot.gone_reason

    def _stop_or_leave(self, should_stop: bool | None) -> None:
        if should_stop is not None:
            self.should_stop = should_stop and self._may_be_running
            self.action_leave()

    @property
    def how_to_quit(self) -> str:
        return self.key_hint("app.leave", "press {} to quit") or "type :q to quit"

    def action_show_quit_hint(self) -> None:
        if self._may_be_running:
            self.notify(f"{self.how_to_quit}; the cluster keeps running")
        else:
            self.notify(self.how_to_quit)

    def action_escape(self) -> None:
        view_keys.handle_escape(self._key_context, keeps_chips=self.IS_LESSON)

    # ------------------------------------------------------------------------------------------------------- history

    def action_toggle_hold(self) -> None:
        self._history_keys.toggle_hold()

    def action_step_to_event(self, direction: int) -> None:
        self._history_keys.step_to_event(direction)

    def action_to_landmark(self, direction: int) -> None:
        if self._is_on_raft_screen:
            self._step_keys.to_landmark(direction)
        else:
            self._history_keys.jump_to_landmark(direction)

    def action_raft_key(self, name: str, direction: int) -> None:
        self._step_keys.handlers[name](direction)

    def action_replay_election(self) -> None:
        self._history_keys.replay_election()

    def action_replay_change(self) -> None:
        self._history_keys.replay_change()

    def action_turn_story(self, steps: int) -> None:
        self.clear_notifications()  # a notification would cover the step's sentence
        self.state.story_player.turn(steps)
        self.paint()

    def action_go_to_time(self) -> None:
        self._history_keys.prompt_for_time()

    def action_set_marker(self) -> None:
        self._history_keys.prompt_for_marker()

    def action_record(self, name: str = "") -> None:
        self._history_keys.toggle_recording(name)

    # -------------------------------------------------------------------------------------------------------- typing

    def action_command(self, text: str = "") -> None:
        self._input_line.open_for_command(text)

    def action_filter(self) -> None:
        self.state.story_player.close()
        self._input_line.open_for_filter()

    def on_descendant_focus(self) -> None:
        self._input_line.close_after_click()

    @on(CommandLine.Typed)
    @on(CommandLine.Filtered)
    @on(CommandLine.Left)
    def _pass_to_input_line(self, message: Message) -> None:
        self._input_line.handle_message(message)

    def on_command_line_entered(self, message: CommandLine.Entered) -> None:
        if message.is_private and message.sign != ":":
            self.notify(PROMPT_REFUSAL, severity="warning")
            return
        if message.sign == SEARCH:
            self._text_keys.handle_input(message.text)
            return
        if message.sign != ":":
            self._history_keys.handle_input(message.sign, message.text)
            return
        try:
            commands = split_commands(message.text)
            if message.is_private and any(self.dispatcher.writes_key(command.words) for command in commands):
                self.notify(WRITE_REFUSAL, severity="warning")
                return
            if message.is_private and any(names_recording(command.words) for command in commands):
                self.notify(RECORD_REFUSAL, severity="warning")
                return
            for command in commands:
                self.dispatcher.note_typed(command.words, is_private=message.is_private)
            self.run_typed_line(commands)
        except UsageProblem as problem:
            if message.is_private and not self.is_hidden_from_viewers:
                self.dispatcher.show_concealed_outcome(has_failed=True)
            else:
                self.notify(f"{message.text}: {problem}", severity="error")

    def run_typed_line(self, commands: Sequence[TypedCommand]) -> None:
        if len(commands) == 1:
            self.run_typed_command(list(commands[0].words))
        else:
            sequence = CommandSequence(self._key_context, self.dispatcher, self._console_command_answer)
            self.run_worker(sequence.run(commands), group="commands", exit_on_error=False)

    def run_typed_command(self, words: list[str]) -> None:
        if self._would_show_private_words(words):
            self.dispatcher.show_concealed_outcome(has_failed=True)
        elif words and not run_console_command(self, self._key_context, words):
            self.dispatcher.submit(self.dispatcher.typed_invocation(words), typed=True)

    def _would_show_private_words(self, words: Sequence[str]) -> bool:
        """Whether a command that was typed while the screen was hidden gets its turn only now that it is shown."""
        return shows_its_arguments(words) and self.dispatcher.must_conceal(self.dispatcher.typed_invocation(words))

    async def _console_command_answer(self, words: Sequence[str]) -> Answer | None:
        """Run the command if the console implements it itself. Such a command answers with a notification."""
        self._last_notification = Answer(0)
        if self._would_show_private_words(words):
            return Answer(1)
        if not run_console_command(self, self._key_context, words):
            return None
        refreshed = asyncio.Event()
        self.call_after_refresh(refreshed.set)  # `save` runs only then
        await refreshed.wait()
        return self._last_notification
