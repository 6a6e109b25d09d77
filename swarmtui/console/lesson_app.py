"""Runs the console with a lesson panel. Page Down, Page Up and `.` turn pages, so a presentation remote works."""

import asyncio
import enum
import signal
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, ClassVar, Self

import attrs
import trio
from textual import on
from textual.binding import Binding, BindingType
from textual.events import Ready
from textual.widgets import Input

from swarmtui.client import Cluster
from swarmtui.client.discovery import read_manifest
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.request_log import latest_for_a_key
from swarmtui.commands.local.teaching.player import Player, RuleBroken
from swarmtui.commands.local.teaching.referee import Referee
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import ERROR_SECONDS
from swarmtui.console.actions.lesson_commands import LessonDispatcher, has_solution_notation, second_terminal_advice
from swarmtui.console.actions.used_key import key_used_by
from swarmtui.console.app import ConsoleApp
from swarmtui.console.arrangement import NODES
from swarmtui.console.backend import NOT_CONNECTED, Backend
from swarmtui.console.keys.table import CHANGING_ACTIONS
from swarmtui.console.layouts import RAFT
from swarmtui.console.lesson_paging import LessonState, PageAction, page_action
from swarmtui.console.lesson_view import (
    arrange_lesson,
    as_earlier_page,
    hide_earlier_votes,
    hide_health_warnings,
    passage_finder,
    show_timers_to_scale,
)
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.console.live.trio_host import TrioStopped
from swarmtui.console.modals.text import TextPage
from swarmtui.console.panes.teaching.lesson_panel import ClientPicture, LessonPanel
from swarmtui.console.share.app import HIDE_KEY_BYTE
from swarmtui.console.share.private_commands import PROMPT_REFUSAL, PrivateCommands
from swarmtui.console.terminal.running import run_on_terminal
from swarmtui.console.terminal.textual_internals import Action
from swarmtui.console.terminal.typed_ahead import take_typed_keys
from swarmtui.console.view import View
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.captured_run import run_captured
from swarmtui.interpreter.typed_line import TypedCommand
from swarmtui.lessons.course import Course, Page, Turn
from swarmtui.lessons.lesson import LIVE_PANE, PANES, Lesson, LessonStep, split_client
from swarmtui.lessons.progress import mark_finished
from swarmtui.objects.manifest import Manifest
lazy from swarmtui.console.share.presenter import Share

CONNECT_TIMEOUT_S = 10.0
SETTLE_S = 0.5  # for the console to catch up with the cluster, before a page that is turned by itself keeps its picture


class Sequel(enum.Enum):
    """What follows on a new cluster when the application has ended."""

    FIRST_PAGE = enum.auto()
    SAME_PAGE = enum.auto()
    NEXT_LESSON = enum.auto()


@attrs.frozen
class PagePicture:
    view: View
    client: ClientPicture


class LessonLink(ClusterLink):
    """The link to a lesson's cluster. The lesson's steps and the student's commands share one client."""

    def __init__(self, directory: Path, player: Player) -> None:
        super().__init__(directory)
        self.referee = Referee(player)
        self._player = player
        self._connected = asyncio.Event()
        self._private_commands = PrivateCommands()

    def keep_from_panel(self, commands: PrivateCommands) -> None:
        self._private_commands = commands

    async def play(self, step: LessonStep) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._connected.wait(), CONNECT_TIMEOUT_S)
        if self._cluster is None:
            raise CommandFailed(self._failure or NOT_CONNECTED)
        await self._trio.call(partial(self.referee.play, step, self._cluster))

    async def _on_connected(self, cluster: Cluster, nursery: trio.Nursery) -> None:
        await nursery.start(self._player.run_client, cluster)
        await super()._on_connected(cluster, nursery)
        self._player.call_before_commands(self._follow_used_key)
        if request := latest_for_a_key(self._player.request_log.requests):  # of the lesson's setup
            await self.follow_key_in_trio(request.key)
        self._connected.set()

    async def _follow_used_key(self, words: Sequence[str]) -> None:
        if key := key_used_by(words):
            await self.follow_key_in_trio(key)

    async def _run_command(self, cluster: Cluster, words: Sequence[str]) -> Answer:
        client, command = split_client(list(words))
        if command in self._private_commands:  # the lesson's panel lists the requests
            return await run_captured(cluster, command)
        return await run_captured(cluster, command, request_log=attrs.evolve(self._player.request_log, client=client))


class LessonApp(ConsoleApp):
    """The console with a lesson's pages. `play` runs one step on the cluster, and raises CommandFailed.

    With `notes`, each page also shows its notes for the presenter. It first turns a page for each of `answers`.
    """

    IS_LESSON: ClassVar[bool] = True
    CSS_PATH = ["console.tcss", "lesson.tcss"]  # type: ignore[assignment]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("pagedown,full_stop", "turn_page(1)", show=False, priority=True),
        Binding("pageup", "turn_page(-1)", show=False, priority=True),
        Binding("h", "hint", show=False, priority=True),
        Binding("ctrl+t", "restart", show=False, priority=True),
        Binding("ctrl+n", "next_lesson", show=False, priority=True),
    ]

    def __init__(
        self,
        manifest: Manifest,
        backend: Backend,
        lesson: Lesson,
        player: Player,
        play: Callable[[LessonStep], Awaitable[None]],
        *,
        referee: Referee | None = None,
        answers: Sequence[str] = (),
        notes: bool = False,
        **options: Any,
    ) -> None:
        self.course = Course(lesson, player.variables)
        super().__init__(manifest, backend, **options)
        self._referee = referee or Referee(player)
        self.panel = LessonPanel(self.course, player, self._referee, self.key_hint, notes=notes)
        self.sequel: Sequel | None = None
        self._earlier_answers = answers
        self._pictures: dict[int, PagePicture] = {}  # as each page was when it was turned, by its index
        self._pane = RAFT  # the pane that the lesson selected last
        self._is_filtered = False
        self._shows_steps = False  # whether the last page opened the Raft screen
        if not lesson.cluster.services:  # a single manager would otherwise open on the empty list of services
            self.main_screen.hide_services()
        self._player = player
        self._play = play
        self._hide_distractions()

    @classmethod
    def for_cluster(cls, directory: Path, lesson: Lesson, player: Player, **options: Any) -> Self:
        link = LessonLink(directory, player)
        app = cls(
            read_manifest(directory),
            link,
            lesson,
            player,
            link.play,
            referee=link.referee,
            directory=directory,
            **options,
        )
        link.keep_from_panel(app.state.private_commands)
        return app

    def make_dispatcher(self, context: KeyContext) -> LessonDispatcher:
        # A question such as "Quorum will be lost" would give an exercise's answer away.
        return LessonDispatcher(context, asks_first=not self.course.lesson.is_exercise)

    @on(Ready)
    async def _begin_lesson(self) -> None:
        await self.main_screen.mount(self.panel, after=self.main_screen.status)
        await self.main_screen.mount(self.panel.client, self.panel.keys)
        self._show_page()
        if self._earlier_answers:
            self.panel.begin_steps()
            self.run_worker(self._return_to_page())
        self._update_answer_field()

    async def _return_to_page(self) -> None:
        """Play the pages that were turned on the last cluster, up to one that needs the student."""
        for typed in self._earlier_answers:
            if self.course.page.is_last or self.course.page.exercise:
                return
            self.panel.begin_steps()
            await asyncio.sleep(SETTLE_S)
            self._browse_to_newest()
            self.panel.enter_answer(typed)
            self._keep_picture()
            await self._run_steps_and_turn_page(self.course.page)

    def paint(self) -> None:
        super().paint()
        view = self.main_screen.status.view
        if self.screen_stack and self.panel.keys.is_mounted and view is not None and view.story is None:
            picture = self._earlier_picture
            client = picture.client if picture else self.panel.client_picture()
            self.panel.show(view, client, self.main_screen.target)

    @property
    def _earlier_picture(self) -> PagePicture | None:
        if self.course.is_at_newest or self.state.held_view is not None:
            return None
        return self._pictures[self.course.page_index]

    def _keep_picture(self) -> None:
        self._pictures[self.course.page_index] = PagePicture(as_earlier_page(self.view()), self.panel.client_picture())

    def view(self) -> View:
        if (picture := self._earlier_picture) is not None:
            return picture.view
        view = super().view()
        snapshot = show_timers_to_scale(view.snapshot, self.state.model.manifest.raft.election_timeout_s)
        if not self.main_screen.status.shows_health:
            snapshot = hide_earlier_votes(hide_health_warnings(snapshot), self.state.model.incident_tracker.opened_at)
        return attrs.evolve(view, snapshot=snapshot)

    def _hide_distractions(self) -> None:
        """Hide what is irrelevant to the lesson, until its last page invites the student to experiment."""
        is_over = self.course.page.is_last
        shows_alarms = self.course.lesson.alarms or is_over
        self.main_screen.status.set_shows_health(shows_alarms)
        messages = self.course.page.messages
        self.main_screen.nodes.show_only_topic(passage_finder(messages) if messages else None)
        place_panes = partial(
            arrange_lesson,
            shows_what_happened=shows_alarms,
            puts_nodes_first=self._page_pane == NODES,
        )
        self.main_screen.arranger.use_arrangement(place_panes, shows_tabs=is_over or self.course.lesson.is_exercise)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("turn_page", "escape") and self.focused is self.panel.answer:
            return True
        # The lesson's keys are allowed whenever `show_pane` is: not while a dialog or the input line is open.
        is_own = action in ("turn_page", "hint", "restart", "next_lesson")
        return super().check_action("show_pane" if is_own else action, parameters)

    async def run_action(self, action: Action, *args: Any, **options: Any) -> bool:
        if action in CHANGING_ACTIONS and self.check_action("submit", ()):
            self._browse_to_newest()  # the student must see the effect
        return await super().run_action(action, *args, **options)

    def run_typed_line(self, commands: Sequence[TypedCommand]) -> None:
        if any(has_solution_notation(command.words) for command in commands):
            self.notify(
                'Nothing was run. Enter one command at a time, without the arrows. At "wait until", watch the screen.',
                severity="warning",
                timeout=ERROR_SECONDS,
            )
        elif advice := second_terminal_advice(commands, self.state.model.manifest.name):
            self.push_screen(TextPage("How to run this", advice, ascii_only=self.state.ascii_only))
        else:
            self._browse_to_newest()
            super().run_typed_line(commands)

    def run_typed_command(self, words: list[str]) -> None:
        self._browse_to_newest()
        super().run_typed_command(words)

    def action_escape(self) -> None:
        if self.focused is self.panel.answer:
            self.main_screen.show_pane(0)
        elif self.panel.is_task_hidden:
            self.panel.show_task()
            self.paint()
        else:
            super().action_escape()

    def action_show_quit_hint(self) -> None:
        self.main_screen.show_pane(0)
        self.notify(f"{self.how_to_quit} and delete the lesson's cluster")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if event.input is self.panel.answer:
            self.action_turn_page(1)

    def _end_with(self, sequel: Sequel) -> None:
        self.sequel = sequel
        self.exit()

    def action_restart(self) -> None:
        self._end_with(Sequel.FIRST_PAGE)

    def action_next_lesson(self) -> None:
        if self.course.lesson.next_name:
            self._end_with(Sequel.NEXT_LESSON)

    @property
    def page_entry(self) -> int:
        """The index of the entry whose messages the page draws, or 0."""
        messages = self.course.page.messages
        return int(messages.index) if messages is not None and messages.index.isdecimal() else 0

    def action_replay_change(self) -> None:
        self._history_keys.replay_change(self.page_entry)

    def action_hint(self) -> None:
        if not self.course.lesson.is_exercise:
            self.developer_keys.show_heal_hint()
            return
        self.panel.show_next_help()
        self.paint()

    def action_turn_page(self, pages: int) -> None:
        match page_action(self._lesson_state(), pages):
            case PageAction.TURN_STORY:
                self.action_turn_story(pages)
            case PageAction.GO_LIVE:
                self.action_toggle_hold()
            case PageAction.BROWSE:
                self.course.browse(pages)
                self._show_page()
            case PageAction.REFUSE:
                self.refuse_if_too_small()
            case PageAction.RETURN_ON_NEW_CLUSTER:
                self._end_with(Sequel.SAME_PAGE)
            case PageAction.NEXT_LESSON:
                self.action_next_lesson()
            case PageAction.TEST_EXERCISE:
                self.clear_notifications()
                self.panel.mark_results_as_old()
                self._referee.request_test()
            case PageAction.EXPLAIN_EXERCISE:
                self.notify("the exercise goes on by itself once every goal has a ✓; h gives a hint")
            case PageAction.PLAY if self.panel.answer.has_hidden_text:
                self.notify(PROMPT_REFUSAL, severity="warning")
            case PageAction.PLAY:
                self._play_page()
            case PageAction.STAY:
                pass
        self._update_answer_field()  # this also returns the focus to an answer field that the student has left

    def _lesson_state(self) -> LessonState:
        return LessonState(
            self.course.page,
            is_at_newest=self.course.is_at_newest,
            shows_story=self.state.story_player.frame is not None,
            is_held=self.state.held_view is not None,
            is_too_small=self.main_screen.is_too_small,
            has_needs=self.panel.has_needs,
            is_busy=self.panel.is_busy,
            has_left_answer=self.panel.expects_answer and self.focused is not self.panel.answer,
        )

    def _browse_to_newest(self) -> None:
        if not self.course.is_at_newest:
            self.course.browse_to_newest()
            self._show_page()
            self.paint()

    def _play_page(self) -> None:
        self._keep_picture()
        if self.course.page.steps:
            self.panel.begin_steps()
            self.run_worker(self._run_steps_and_turn_page(self.course.page))
        else:
            self._turn_page()

    async def _run_steps_and_turn_page(self, page: Page) -> None:
        self._player.set_patient(not self.panel.is_automatic)
        try:
            for step in page.steps:
                if step.commands or step.exercise:
                    self.panel.mark_results_as_old()
                await self._play(step)
            self._turn_page()
        except RuleBroken as error:
            self._turn_page(broken_rule=error.rule)
        except (CommandFailed, TrioStopped) as error:
            self._turn_page(failure=str(error))
        self._update_answer_field()

    def _turn_page(self, failure: str = "", broken_rule: str = "") -> None:
        self.course.turn_page(Turn(self._player.variables, self.panel.typed_answer, failure, broken_rule))
        self.panel.reset_for_next_page()
        self._show_page()
        page = self.course.page
        if page.exercise:  # the student's turn begins without a further key
            self._play_page()
        elif self.course.is_finished and self.course.lesson.number:
            self._record_progress()

    def _record_progress(self) -> None:
        try:
            mark_finished(self.course.lesson.name)
        except OSError as error:
            self.notify(f"cannot record that this lesson is done: {error.strerror}", severity="warning")

    @property
    def _page_pane(self) -> int:
        return NODES if self.course.pane == LIVE_PANE else PANES.index(self.course.pane)

    def _show_page(self) -> None:
        self._hide_distractions()
        page = self.course.page
        if self._is_filtered:
            self.main_screen.panes[self._pane].set_filter("")
        shows_steps = page.messages is not None or self.course.pane == LIVE_PANE
        if self._shows_steps and not shows_steps:
            self.main_screen.show_pane(NODES)  # which ends the full screen
        self._shows_steps = shows_steps
        pane = self._page_pane
        if pane == NODES:
            pane = RAFT  # it stays below the nodes if there is room
            if self.main_screen.current_pane is self.main_screen.log_grid:
                self.main_screen.show_pane(NODES)
        if page.pane or pane != self._pane:
            self._pane = pane
            self.main_screen.show_pane(self._pane, focus=False)
        if shows_steps:
            self.main_screen.open_messages()
        self._is_filtered = bool(page.filter)
        if self._is_filtered:
            self.main_screen.panes[self._pane].set_filter(page.filter)

    def _update_answer_field(self) -> None:
        self.panel.update_answer_field()
        answer = self.panel.answer
        if answer.display and self.state.held_view is None and not self.main_screen.command_line.display:
            self.main_screen.set_focus(answer)
        elif self.main_screen.focused is answer:
            self.main_screen.show_pane(0)
        self.paint()


def show_lesson(app: LessonApp, share: Share | None) -> int:
    """Run the application and return its exit code."""
    typed = take_typed_keys()  # keys that were pressed while the cluster started must not turn its first pages
    if share is not None and HIDE_KEY_BYTE in typed:
        share.hide()  # it never shows the lesson, because without a screen the presenter cannot see the state
    app.share = share
    run_on_terminal(app)
    signal.alarm(0)  # cancel the forced exit, because the cluster must still be deleted
    return app.return_code or 0
