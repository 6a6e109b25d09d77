"""Draws what a lesson adds to the console: the page above the cluster, and the client and the keys below it."""

import copy

import attrs
from textual import events
from textual.app import ComposeResult
from textual.containers import Vertical

from swarmtui.commands.framework.request_log import LoggedRequest, RequestState
from swarmtui.commands.local.teaching.player import Player
from swarmtui.commands.local.teaching.referee import Referee
from swarmtui.console.drawing.bars import KeyHint, clicked_key, key_row
from swarmtui.console.drawing.caption import CAPTION_ROWS_MIN, caption_frame, wrap_paragraph
from swarmtui.console.drawing.ink import Line, Span, line_width, one_line
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.exercise_keys import LAST_PAGE_KEYS, exercise_keys, offer_keys
from swarmtui.console.keys.table import KeyHints
from swarmtui.console.layouts import TALL
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.panes.teaching.client_rows import client_rows
from swarmtui.console.panes.teaching.exercise_rows import goal_rows, help_labels, help_rows
from swarmtui.console.share.text_field import TextField
from swarmtui.console.view import View
from swarmtui.lessons.course import Course
from swarmtui.lessons.lesson import Exercise
from swarmtui.lessons.syllabus import place_in_part
from swarmtui.util.prose import join_names

ANSWER_LETTERS_MAX = 40
FOOTER_MARGIN = 4
KEY_OF_SHOWN = {"PgDn": "pagedown", "PgUp": "pageup", "esc": "escape", "any key": "", "^t": "ctrl+t", "^n": "ctrl+n"}


@attrs.frozen
class ClientPicture:
    """What the client's rows show. The requests in `old` had ended before the latest step."""

    requests: list[LoggedRequest]
    old: list[LoggedRequest]


class _Lines(LineWidget):
    def set_lines(self, lines: list[Line], view: View) -> None:
        self._lines_to_draw = lines
        self.styles.height = len(lines)
        self.show(view)

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        return self._lines_to_draw


class _Keys(_Lines):
    def on_click(self, event: events.Click) -> None:
        shown = clicked_key(self.spans_before_click(event.x, event.y))
        if key := KEY_OF_SHOWN.get(shown, shown):
            self.app.simulate_key(key)


class _AnswerField(TextField):
    def on_paste(self, event: events.Paste) -> None:
        """Paste as much as fits. Textual would refuse all of it."""
        room = ANSWER_LETTERS_MAX - len(self.value) + len(self.selected_text)
        event.text = event.text[:room]


class LessonPanel(Vertical):
    """The lesson's current page. The application mounts its `client` and `keys` widgets below the cluster.

    `is_busy` is set while a step runs, and `is_automatic` while a tour turns the pages.
    """

    def __init__(self, course: Course, player: Player, referee: Referee, key_hint: KeyHints, *, notes: bool) -> None:
        super().__init__()
        self.is_busy = False
        self.is_automatic = False
        self.key_hint = key_hint
        self.text = _Lines()
        self.client = _Lines(id="lesson-client")
        self.keys = _Keys(id="lesson-keys")
        for part in (self, self.client, self.keys):
            part.add_class("lesson")
        self.answer = _AnswerField(compact=True, max_length=ANSWER_LETTERS_MAX)
        self.answer.display = False
        self.answer.cursor_blink = False
        self._course = course
        self._player = player
        self._referee = referee
        self._notes = notes
        self.help_position = 0  # in the exercise's `help_labels`
        self._old_requests: list[LoggedRequest] = []

    def compose(self) -> ComposeResult:
        yield from (self.text, self.answer)

    def set_automatic(self, is_automatic: bool) -> None:
        self.is_automatic = is_automatic

    def begin_steps(self) -> None:
        """Show the progress of the page's steps, until `reset_for_next_page`."""
        self.is_busy = True

    def reset_for_next_page(self) -> None:
        self.answer.value = ""
        self.is_busy = False
        self.help_position = 0

    @property
    def expects_answer(self) -> bool:
        return bool(self._course.page.prompt) and not self.is_automatic

    @property
    def typed_answer(self) -> str:
        return "" if self.answer.has_hidden_text else self.answer.value.strip(" .")

    def enter_answer(self, typed: str) -> None:
        self.answer.value = typed

    def update_answer_field(self) -> None:
        """Show the field only while the page can be answered."""
        self.answer.display = self.expects_answer and self._course.is_at_newest and not self.is_busy
        self.answer.placeholder = f"type {self._course.page.prompt} here"

    def mark_results_as_old(self) -> None:
        """Dim the client's results so far, so that they are not mistaken for those of the step that begins."""
        requests = list(self._player.request_log.requests)
        self._old_requests = [request for request in requests if request.state is not RequestState.PENDING]

    def client_picture(self) -> ClientPicture:
        """Return a copy of the client's present state."""
        requests, old = copy.deepcopy((list(self._player.request_log.requests), self._old_requests))
        return ClientPicture(requests, old)

    @property
    def turn(self) -> Exercise | None:
        """The exercise that the student is working on, if its page is shown."""
        return self._course.page.exercise if self._course.is_at_newest and not self.has_needs else None

    @property
    def has_needs(self) -> bool:
        return self._course.is_at_newest and bool(self._player.needs)

    @property
    def is_task_hidden(self) -> bool:
        """Whether a hint or the result of a test stands in place of the exercise's task."""
        return self.turn is not None and bool(self.help_position or self._referee.feedback)

    def show_task(self) -> None:
        self._referee.dismiss_feedback()
        self.help_position = 0

    def show_next_help(self) -> None:
        if self.turn is not None:
            self._referee.dismiss_feedback()
            self.help_position = (self.help_position + 1) % len(help_labels(self.turn))

    def show(self, view: View, picture: ClientPicture, target: KeyTarget | None) -> None:
        """Draw the page, the client and the keys, which act on `target`."""
        if width := self.size.width:
            is_tall = self.app.size.height >= TALL
            has_recovered = view.snapshot.quorum.health.takes_writes and not view.snapshot.connectivity.has_cuts
            client = client_rows(
                picture.requests,
                width,
                is_tall=is_tall,
                old=picture.old,
                has_recovered=has_recovered,
                shows_versions=self._course.lesson.uses_versions,
            )
            caption = self._caption(width)
            self.styles.height = len(caption)
            last_text_row = len(caption) - 2  # the one above the frame's bottom edge
            self.answer.styles.offset = (len("│ "), last_text_row)
            self.text.set_lines(caption, view)
            self.client.set_lines(client, view)
            self.keys.set_lines([key_row(self._key_hints(view, target), self._right_edge_hints(), width)], view)

    def _caption(self, width: int) -> list[Line]:
        lesson = self._course.lesson
        page = self._course.page
        rows = self._text_rows(width)
        if self.turn is not None:
            rows += goal_rows(self.turn, self._player.variables, self._referee.results, width)
        for command in page.docker:
            rows += wrap_paragraph(command, width, "key", ("$", "quiet"))
        footer = self._footer()
        if line_width(footer) + FOOTER_MARGIN > width and not self.is_busy:
            rows = rows + wrap_paragraph(page.commands, width, "key", ("runs:", "quiet"))
            footer = []
        if page.next_command and not lesson.next_name:
            rows += wrap_paragraph(page.next_command, width, "key", ("Continue with:", ""))
        if self._notes and page.notes:
            rows += wrap_paragraph(page.notes, width, "quiet", ("notes:", "title"))
        if self.answer.display:  # leave the last row free for the answer field
            rows += [()] * max(1, CAPTION_ROWS_MIN - len(rows))
        place = f"{place_in_part(lesson.name)} · {page.place}" if lesson.number else page.place
        return caption_frame(rows, width, lesson.title, [(f" {place} ", "quiet")], footer)

    def _text_rows(self, width: int) -> list[Line]:
        page = self._course.page
        if self.has_needs:
            needs = join_names(self._player.needs)
            text = f"The lesson goes on as soon as it has {needs}. Or Page Down returns here on a new cluster."
            return wrap_paragraph(text, width, prefix=("The cluster has changed.", "warn"))
        if self.turn is not None and self._referee.feedback:
            return wrap_paragraph(self._referee.feedback, width, prefix=("Not yet.", "warn"))
        if self.turn is not None and self.help_position:
            return help_rows(self.turn, self.help_position, self._player.variables, width)
        ink = "strong" if page.prompt else ""
        text = f"{page.text} On a Docker swarm:" if page.docker else page.text
        rows = wrap_paragraph(page.question, width, "strong")
        return rows + wrap_paragraph(text, width, ink, (page.verdict, "good" if page.is_good else "warn"))

    def _footer(self) -> list[Span]:
        """Return the footer: this page's commands or, while they run, their progress."""
        page = self._course.page
        if self.has_needs:
            return [(" waiting for you ", "warn")]
        if self.turn is not None and not self._referee.is_testing:
            skip = ", ^n skip" if self._course.lesson.next_name else ""
            return [(" your turn ", "good-fill"), (f" ← → select, ^t restart{skip} ", "quiet")]
        if self.is_busy and self._course.is_at_newest:
            return [(f" {one_line(self._player.activity)} … ", "quiet")]
        if not page.commands or page.step is self._course.lesson.reset:
            return []
        label = "next" if self._course.is_at_newest else "ran"
        return [(f" {label}: ", "quiet"), (f"{one_line(page.commands)} ", "key")]

    def _key_hints(self, view: View, target: KeyTarget | None) -> list[KeyHint]:
        course = self._course
        page = self._course.page
        if self.is_automatic:
            return [("any key", "take over")]
        if not course.is_at_newest:
            return [("PgDn", "forward"), ("PgUp", "back")]
        if self.has_needs:
            return [(":", "command"), ("PgDn", "return here on a new cluster"), ("PgUp", "back")]
        if self.turn is not None and not self._referee.is_testing:
            return self._turn_hints(self.turn, view, target)
        if self.is_busy:
            return []
        if self.answer.has_focus:
            return [("enter", "answer"), ("PgDn", "skip"), ("PgUp", "back"), ("esc", "look around first")]
        if page.is_failure:
            return [("PgDn", "restart"), ("PgUp", "back")]
        if page.is_last and course.lesson.next_name:
            return [("PgDn", f"begin {course.lesson.next_name}"), ("PgUp", "back"), ("^t", "again"), (":", "command")]
        if page.is_last:
            return [*offer_keys(LAST_PAGE_KEYS, view, target, self.key_hint), ("PgUp", "back")]
        next_label = "answer" if self.answer.display else "next"
        if page.commands:
            next_label = "reset" if page.step is course.lesson.reset else "run it"
        hints = [("PgDn", next_label), ("PgUp", "back")]
        if page.messages is not None and page.messages.index and (key := self.key_hint.shown["time.change"]):
            hints.append((key, "replay"))
        return hints

    def _turn_hints(self, exercise: Exercise, view: View, target: KeyTarget | None) -> list[KeyHint]:
        labels = help_labels(exercise)
        hints = [("PgDn", "test it")] if exercise.trials else []
        hints.append(("h", labels[(self.help_position + 1) % len(labels)]))
        if self.is_task_hidden:
            hints.append(("esc", "task"))
        hints += offer_keys(exercise_keys(self._course.lesson, exercise), view, target, self.key_hint)
        hints.append(("PgUp", "back"))
        hints.append(("^t", "restart"))
        if self._course.lesson.next_name:
            hints.append(("^n", "skip"))
        return hints

    def _right_edge_hints(self) -> list[KeyHint]:
        if self.answer.has_focus:
            return []
        return [("q", "quit")] if self.is_automatic else [("?", "help"), ("q", "quit")]
