"""Binds the console's keys and typed commands to their handlers.

Handlers import what only they need, so that the first frame does not wait for it.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any, ClassVar

from textual.actions import ActionParseResult
from textual.binding import Binding, BindingType
from textual.widgets import Input

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.console.actions.developer_keys import DeveloperKeys
from swarmtui.console.actions.dispatch import ON_TERMINAL, CommandDispatcher
from swarmtui.console.actions.history_keys import HistoryKeys
from swarmtui.console.actions.pace_keys import PaceKeys
from swarmtui.console.actions.text_keys import PATTERN_HINT, SEARCH, TextKeys
from swarmtui.console.backend import Backend
from swarmtui.console.cluster_app import ClusterApp
from swarmtui.console.help_text import help_lines
from swarmtui.console.keys.commands import Invocation, NotApplicable, Target, expand_short_form, invocation_for
from swarmtui.console.keys.table import ALIASES, KEY_BY_ID, KEYS, unavailable_actions
from swarmtui.console.keys.user_keys import load_custom_keys
from swarmtui.console.layouts import OUTPUT
from swarmtui.console.modals.text import TextPage
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.panes.command_line import CommandLine
from swarmtui.console.panes.list_pane import ListPane
from swarmtui.console.panes.node_strip import NodeStrip
from swarmtui.console.terminal.screen_files import free_names, save_screen
from swarmtui.console.terminal.textual_internals import has_notifications, rebind, wait_until_mounted
from swarmtui.objects.manifest import Manifest

DETAIL_LINES = 10  # output lines on a task's detail page


class ConsoleApp(ClusterApp):
    """One cluster on one screen, with its keys."""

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
        Binding("0", "pane(0)", "the nodes", id="pane.nodes", show=False, priority=True),
    ]

    def __init__(self, manifest: Manifest, backend: Backend, **options: Any) -> None:
        super().__init__(manifest, backend, **options)
        self.dispatcher = self.make_dispatcher()
        self._history_keys = HistoryKeys(self, self._prompt)
        self._text_keys = TextKeys(self, self._prompt)
        self._pace_keys = PaceKeys(self, self.dispatcher)
        self._typed_from: ListPane | NodeStrip = self.main_screen.nodes
        self.developer_keys = DeveloperKeys(
            self, self.dispatcher, prompt=self.action_command, run_typed=self.run_typed, show_output=self.show_output
        )
        self.custom_keys, self._key_problems = load_custom_keys()
        self.main_screen.key_bar.custom_keys = self.custom_keys
        self.main_screen.shows_hint = not (self.IS_LESSON or self.IS_REPLAY)
        for number, custom in enumerate(self.custom_keys):
            rebind(self, custom.key, f"own({number})")

    def make_dispatcher(self) -> CommandDispatcher:
        return CommandDispatcher(self)

    def on_ready(self) -> None:
        if self._key_problems:
            self.notify("\n".join(self._key_problems), severity="warning", title="Ignored key bindings", timeout=15)

    # ------------------------------------------------------------------------------------------------------- orders

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in _CLUSTER_ACTIONS and (self.screen is not self.main_screen or isinstance(self.focused, Input)):
            return False  # an open dialog or the input line gets the key instead
        return super().check_action(action, parameters)

    async def run_action(self, action: str | ActionParseResult, *args: Any, **options: Any) -> bool:
        """Run a key's action unless this kind of cluster lacks it. Aliases and custom keys pass through here too."""
        await wait_until_mounted(self.main_screen)  # mounting sets the focus
        if action in unavailable_actions(self.model.can) and self.check_action("order", ()):
            self.notify("this key is not available on a Docker swarm; ? lists the keys")
            return True
        return await super().run_action(action, *args, **options)

    def action_order(self, action: str) -> None:
        """Run the command that a change key, such as K or R, stands for."""
        if self.dispatcher.refuse_if_read_only(action):
            return
        target = self.main_screen.target
        if target is not None and target.kind == "node":
            self.main_screen.nodes.choose(target.name)
        invocation = invocation_for(action, target, self.live_picture())
        if isinstance(invocation, NotApplicable):
            self.notify(invocation.reason or self.main_screen.why_no_target)
            return
        self.dispatcher.submit(invocation)
        task = (
            self.live_picture().task(target.id)
            if target is not None and target == self.main_screen.output_target
            else None
        )
        if action == "restart" and task is not None:  # a new task will replace this one, so follow the service
            self.open_output(Target("service", task.service))

    def action_work(self, name: str) -> None:
        getattr(self.developer_keys, name)()

    def action_text(self, name: str) -> None:
        getattr(self._text_keys, name)()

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

        self.push_screen(Partition(self.live_picture(), target), cut)

    # ---------------------------------------------------------------------------------------------------- looking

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
        self.main_screen.output_target = (
            None if more or target == EVERYTHING else target
        )  # keys can act on a single target only
        self.output_follower.follow(target, self.view().picture if self.held else self.live_picture(), *more)
        self.main_screen.output_view.following = True
        self.travel.output = self.model.output

    def _show_named_output(self, words: list[str]) -> None:
        from swarmtui.console.actions.risk import resolve_log_targets

        try:
            self.show_output(*resolve_log_targets(words, self.model, self.live_picture()) or [EVERYTHING])
        except CommandFailed as error:
            self.notify(str(error), severity="error")

    def action_detail(self) -> None:
        """Open the detail page of the selected node, service or task."""
        from swarmtui.console.details import detail_lines

        target = self.main_screen.target
        if target is None:
            self.notify(self.main_screen.why_no_target)
            return
        last_lines: list[str] = []
        page = TextPage(
            f"{target.kind} {target.name}",
            lambda: [
                *detail_lines(target, self.view().picture, utc=self.utc, is_shared=self.share is not None),
                *last_lines,
            ],
            ascii_only=self.ascii_only,
        )

        async def add_last_lines() -> None:
            answer = await self.backend.run(("logs", "--raw", "--tail", str(DETAIL_LINES), target.id))
            if answer.lines and page.is_attached:
                last_lines.extend(["", "last lines", *(f"  {line}" for line in answer.lines)])
                page.call_later(page.reload)

        self.push_screen(page)
        if target.kind == "task" and not (self.held and self.held.is_past):
            self.run_worker(add_last_lines())

    def action_explain(self) -> None:
        from swarmtui.console.explaining import explanation_of, subjects
        from swarmtui.console.modals.why import WhyPage

        view = self.view()
        explanations = [explanation_of(subject, view) for subject in subjects(self.main_screen, view)]
        self.push_screen(WhyPage(explanations, self.size.width, ascii_only=self.ascii_only))

    def action_election(self) -> None:
        from swarmtui.console.explaining import subjects
        from swarmtui.console.modals.election import ElectionPage
        from swarmtui.console.panes.election_rows import elections_in

        view = self.view()
        elections = elections_in(view.events)
        if not elections:
            self.notify("the events up to this time include no election")
            return
        selected = (term for one in subjects(self.main_screen, view) for term in elections if one in elections[term])
        self.push_screen(ElectionPage(elections, next(selected, max(elections)), view))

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
            paths = [Path(os.path.expanduser(name))] if name else free_names(self.model.manifest.name, self.view().now)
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
                    watch=self.read_only,
                    replay=self.IS_REPLAY,
                    lesson=self.IS_LESSON,
                    can=self.model.can,
                    shows_raft=self.main_screen.status.shows_raft,
                    custom_keys=self.custom_keys,
                ),
                ascii_only=self.ascii_only,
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
        """Handle Esc: clear the notification, and the selection, search, filter, full screen or banner, whichever comes
        first.
        """
        pane = self.main_screen.active_pane
        if pane.selection_start is not None:
            pane.selection_start = None
        elif pane.search:
            pane.search = ""
        elif pane.filter:
            pane.set_filter("")
        elif self.main_screen.is_full:
            self.developer_keys.full_screen()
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
        self._history_keys.leap(direction)

    def action_go_to(self) -> None:
        self._history_keys.go_to()

    def action_marker(self) -> None:
        self._history_keys.marker()

    def action_record(self, name: str = "") -> None:
        self._history_keys.record(name)

    # -------------------------------------------------------------------------------------------------------- typing

    def _prompt(self, sign: str, hint: str) -> None:
        self._typed_from = self.main_screen.current_pane
        self.main_screen.command_line.open(sign, "", hint)

    def action_command(self, text: str = "") -> None:
        from swarmtui.console.actions.completion import Completer, command_summaries

        self._typed_from = self.main_screen.current_pane
        local = ("up", *ON_TERMINAL) if self.model.can.is_local else ()
        own = dict.fromkeys((*local, "save", "record", "help", "quit"), ())
        completer = Completer(self.backend, self.live_picture(), {**own, "theme": self.theme_switcher.names})
        self.main_screen.menu.commands = command_summaries(
            [*self.backend.command_names(), *own], is_read_only=self.read_only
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


_CLUSTER_ACTIONS = frozenset(
    {
        "work", "own", "order", "pace", "partition", "pane", "detail", "hold", "output", "past", "filter", "command", "step_back",
        "step", "leap", "go_to", "marker", "record",
        "sort", "text", "help", "leave", "theme", "explain", "election",
    }
)  # fmt: skip
