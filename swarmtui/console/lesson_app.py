"""Runs the console with a lesson panel. Page Down, Page Up and `.` turn pages, so a presentation remote works."""

from __future__ import annotations

import signal
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Self

import attrs
import trio
from textual import on
from textual.binding import Binding, BindingType
from textual.events import Ready
from textual.widgets import Input

from swarmtui.client import Cluster
from swarmtui.client.discovery import read_manifest
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.teaching.player import Player
from swarmtui.console.app import ConsoleApp
from swarmtui.console.backend import NOT_CONNECTED, Backend
from swarmtui.console.layouts import RAFT, ScreenLayout
from swarmtui.console.lesson_view import (
    arrange_lesson,
    hide_earlier_votes,
    hide_health_warnings,
    show_timers_to_scale,
)
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.console.live.trio_host import TrioStopped
from swarmtui.console.panes.lesson_panel import LessonPanel
from swarmtui.console.terminal.running import run_on_terminal
from swarmtui.console.view import View
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.captured_run import run_captured
from swarmtui.lessons.course import Course, Turn
from swarmtui.lessons.lesson import PANES, Lesson, LessonStep
from swarmtui.objects.manifest import Manifest

if TYPE_CHECKING:
    from swarmtui.console.share.presenter import Share


class LessonLink(ClusterLink):
    """The link to a lesson's cluster. The lesson's steps and the student's commands share one client."""

    def __init__(self, directory: Path, player: Player) -> None:
        super().__init__(directory)
        self._player = player

    async def play(self, step: LessonStep) -> None:
        if self._cluster is None:
            raise CommandFailed(self._failure or NOT_CONNECTED)
        await self._trio.call(partial(self._player.play, step, self._cluster))

    async def _on_connected(self, cluster: Cluster, nursery: trio.Nursery) -> None:
        await nursery.start(self._player.run_client, cluster)
        await super()._on_connected(cluster, nursery)

    async def _run_command(self, cluster: Cluster, words: Sequence[str]) -> Answer:
        return await run_captured(cluster, words, request_log=self._player.request_log)


class LessonApp(ConsoleApp):
    """The console with a lesson's pages. `play` runs one step on the cluster, and raises CommandFailed.

    With `notes`, each page also shows its notes for the presenter.
    """

    IS_LESSON: ClassVar[bool] = True
    CSS_PATH = ["console.tcss", "lesson.tcss"]  # type: ignore[assignment]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("pagedown,full_stop", "turn_page(1)", show=False, priority=True),
        Binding("pageup", "turn_page(-1)", show=False, priority=True),
    ]

    def __init__(
        self,
        manifest: Manifest,
        backend: Backend,
        lesson: Lesson,
        player: Player,
        play: Callable[[LessonStep], Awaitable[None]],
        *,
        notes: bool = False,
        **options: Any,
    ) -> None:
        super().__init__(manifest, backend, **options)
        self.course = Course(lesson, player.variables)
        self.panel = LessonPanel(self.course, player, notes=notes)
        self.wants_restart = False
        self._pane = RAFT  # the pane that the lesson selected last
        self._is_filtered = False
        self.main_screen.hides_services = not lesson.cluster.services
        if not lesson.cluster.services:  # a single manager would otherwise open on the empty list of services
            self.main_screen.pane_layout = ScreenLayout.RAFT
        self._player = player
        self._play = play
        self._hide_distractions()

    @classmethod
    def for_cluster(cls, directory: Path, lesson: Lesson, player: Player, **options: Any) -> Self:
        link = LessonLink(directory, player)
        return cls(read_manifest(directory), link, lesson, player, link.play, directory=directory, **options)

    @on(Ready)
    async def _begin_lesson(self) -> None:
        await self.main_screen.mount(self.panel, after=self.main_screen.status)
        await self.main_screen.mount(self.panel.client, self.panel.keys)
        self._show_pane()
        self._update_answer_field()

    def paint(self) -> None:
        super().paint()
        view = self.main_screen.status.view
        if self.screen_stack and self.panel.keys.is_mounted and view is not None:
            self.panel.show(view)

    def view(self) -> View:
        view = super().view()
        snapshot = show_timers_to_scale(view.snapshot)
        if not self.main_screen.status.shows_health:
            snapshot = hide_earlier_votes(hide_health_warnings(snapshot), self.state.model.incident_tracker.opened_at)
        return attrs.evolve(view, snapshot=snapshot)

    def _hide_distractions(self) -> None:
        """Hide what is irrelevant to the lesson, until its last page invites the student to experiment."""
        is_over = self.course.page.is_last
        shows_alarms = self.course.lesson.alarms or is_over
        self.main_screen.status.shows_health = shows_alarms
        self.main_screen.use_arrangement(partial(arrange_lesson, shows_what_happened=shows_alarms), shows_tabs=is_over)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("turn_page", "escape") and self.focused is self.panel.answer:
            return True
        # Turning a page is allowed whenever `show_pane` is: not while a dialog or the input line is open.
        return super().check_action("show_pane" if action == "turn_page" else action, parameters)

    def action_escape(self) -> None:
        if self.focused is self.panel.answer:
            self.main_screen.show_pane(0)
        else:
            super().action_escape()

    def action_show_quit_hint(self) -> None:
        self.main_screen.show_pane(0)
        self.notify(f"{self.how_to_quit} and delete the lesson's cluster")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if event.input is self.panel.answer:
            self.action_turn_page(1)

    def restart(self) -> None:
        """Exit, so that the lesson starts again on a new cluster."""
        self.wants_restart = True
        self.exit()

    def action_turn_page(self, pages: int) -> None:
        course = self.course
        panel = self.panel
        if self.state.held_view is not None:  # the lesson is hidden while the view is held, so go live first
            self.action_toggle_hold()
        elif pages < 0 or not course.is_at_newest:
            course.browse(pages)
        elif self.refuse_if_too_small():
            pass
        elif course.page.is_failure:
            self.restart()
        elif panel.is_busy or course.page.is_last:
            pass
        elif self._expects_answer and self.focused is not panel.answer:
            pass  # this key press only returns the focus to the answer field, below
        elif not course.page.steps:
            self._turn_page()
        else:
            panel.is_busy = True
            self.run_worker(self._run_steps_and_turn_page(course.page.steps))
        self._update_answer_field()

    @property
    def _expects_answer(self) -> bool:
        return bool(self.course.page.prompt) and not self.panel.is_automatic

    async def _run_steps_and_turn_page(self, steps: list[LessonStep]) -> None:
        try:
            for step in steps:
                if step.commands:
                    self.panel.mark_results_as_old()
                await self._play(step)
            self._turn_page()
        except (CommandFailed, TrioStopped) as error:
            self._turn_page(str(error))
        self.panel.is_busy = False
        self._update_answer_field()

    def _turn_page(self, failure: str = "") -> None:
        self.course.turn_page(Turn(self._player.variables, self.panel.answer.value.strip(" ."), failure))
        self.panel.answer.value = ""
        self._hide_distractions()
        self._show_pane()

    def _show_pane(self) -> None:
        page = self.course.page
        if self._is_filtered:
            self.main_screen.panes[self._pane].set_filter("")
        if page.pane:
            self._pane = PANES.index(page.pane) + 1
            self.main_screen.show_pane(self._pane, focus=False)
        self._is_filtered = bool(page.filter)
        if self._is_filtered:
            self.main_screen.panes[self._pane].set_filter(page.filter)

    def _update_answer_field(self) -> None:
        page = self.course.page
        answer = self.panel.answer
        answer.display = self._expects_answer and self.course.is_at_newest and not self.panel.is_busy
        answer.placeholder = f"type {page.prompt} here"
        if answer.display and self.state.held_view is None and not self.main_screen.command_line.display:
            self.main_screen.set_focus(answer)
        elif self.main_screen.focused is answer:
            self.main_screen.show_pane(0)
        self.paint()


def show_lesson(app: LessonApp, share: Share | None) -> int | None:
    """Run the application and return its exit code, or None if the lesson should restart."""
    app.share = share
    run_on_terminal(app)
    signal.alarm(0)  # cancel the forced exit, because the cluster must still be deleted
    return None if app.wants_restart else app.return_code or 0
