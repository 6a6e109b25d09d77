"""Handles the keys that open a page about the selection: its details or an explanation."""

from collections.abc import Sequence

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.details import detail_lines
from swarmtui.console.explaining import Subject, explain_subject, list_subjects
from swarmtui.console.modals.text import TextPage
from swarmtui.console.modals.why import WhyPage

DETAIL_LINES = 10  # output lines on a task's detail page


class PageKeys:
    def __init__(self, context: KeyContext) -> None:
        self._app = context.app
        self._screen = context.screen
        self._state = context.state
        self._view = context.view

    def show_details(self) -> None:
        if self._screen.current_pane in (self._screen.log_grid, self._screen.event_stream):
            self._screen.current_list.ensure_cursor()
            self.show_explanation()  # the explanation already has every detail of an entry or an event
            return
        target = self._screen.target or self._screen.selected_output
        if target is None:
            self._app.notify(self._screen.why_no_target)
            return
        last_lines: list[str] = []
        is_shared = self._app.share is not None
        page = TextPage(
            f"{target.kind} {target.name}" if self._screen.target else target.name,
            lambda: detail_lines(target, self._view().snapshot, utc=self._state.utc, is_shared=is_shared) + last_lines,
            ascii_only=self._state.ascii_only,
        )

        async def add_last_lines() -> None:
            answer = await self._state.backend.run(("logs", "--raw", "--tail", str(DETAIL_LINES), target.id))
            if answer.lines and page.is_attached:
                last_lines.extend(["", "last lines", *(f"  {line}" for line in answer.lines)])
                page.call_later(page.reload)

        self._app.push_screen(page)
        is_past = self._state.held_view and self._state.held_view.is_past
        if target.kind == "task" and not is_past and not is_shared:  # `logs` hides no credentials
            self._app.run_worker(add_last_lines())

    def show_explanation(self) -> None:
        self.explain(list_subjects(self._screen, self._view()))

    def explain(self, subjects: Sequence[Subject]) -> None:
        view = self._view()
        explanations = [explain_subject(subject, view) for subject in subjects]
        self._app.push_screen(WhyPage(explanations, self._app.size.width, ascii_only=self._state.ascii_only))
