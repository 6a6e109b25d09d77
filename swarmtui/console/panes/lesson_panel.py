"""Draws the current lesson page: its client, text, answer field and keys."""

from __future__ import annotations

import textwrap

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.widgets import Input

from swarmtui.commands.teaching.player import Player
from swarmtui.console.drawing.ink import Line, Pen, one_line, rule
from swarmtui.console.layouts import TALL
from swarmtui.console.panes.client_rows import client_rows
from swarmtui.console.panes.line_widget import LineWidget
from swarmtui.console.view import View
from swarmtui.lessons.course import Course

TEXT_ROWS = 3  # at least, so that the cluster above does not jump from page to page
TEXT_WIDTH_MAX = 110
ANSWER_LETTERS_MAX = 40


class _Lines(LineWidget):
    """As high as what it is given."""

    def put(self, lines: list[Line], view: View) -> None:
        self._given = lines
        self.styles.height = len(lines)
        self.show(view)

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        return self._given


class LessonPanel(Vertical):
    """`is_busy`: the newest page's step is being played. `is_automatic`: pages turn by themselves."""

    def __init__(self, course: Course, player: Player, *, notes: bool) -> None:
        super().__init__()
        self.is_busy = self.is_automatic = False
        self.text, self.keys = _Lines(), _Lines(id="lesson-keys")
        self.answer = Input(compact=True, max_length=ANSWER_LETTERS_MAX)
        self.answer.display = self.answer.cursor_blink = False
        self._course, self._player, self._notes = course, player, notes

    def compose(self) -> ComposeResult:
        yield from (self.text, self.answer, self.keys)

    def show(self, view: View) -> None:
        if width := self.size.width:
            requests, managers = list(self._player.request_log.requests), [node.name for node in view.picture.managers]
            client = client_rows(requests, self._player.values, managers, width, is_tall=self.app.size.height >= TALL)
            self.text.put([*client, *self._text_lines(width)], view)
            self.keys.put([self._keys_line(width)], view)

    def _text_lines(self, width: int) -> list[Line]:
        lesson, page = self._course.lesson, self._course.page
        title = f"Lesson {lesson.number}: {lesson.title}" if lesson.number else lesson.title
        lines = [rule([(f" {title} ", "key")], width, [(f" {page.place} ", "quiet")])]
        lines += _paragraph(page.verdict, "good" if page.is_good else "warn", page.text, width)
        if page.plays is not None and page.plays.run and page.plays is not lesson.reset:
            lines += _paragraph("runs:", "quiet", page.commands, width, "key")
        lines += [()] * (1 + TEXT_ROWS - len(lines) - self.answer.display)
        if self._notes and page.notes:
            lines += _paragraph("notes:", "title", page.notes, width, "quiet")
        return lines

    def _keys_line(self, width: int) -> Line:
        page, pen = self._course.page, Pen(width)
        if self.is_automatic:
            return pen.spans([(" any key ", "key"), ("take over ", "quiet"), (" q ", "key"), ("leave", "quiet")]).line()
        if self.is_busy:
            return pen.write(f" {one_line(self._player.doing)} …", "quiet").line()
        runs = self._course.is_at_newest and page.plays is not None and page.plays.run
        onward = "next" if not runs else "reset" if page.plays is self._course.lesson.reset else "run it"
        keys = [("pgup", "back"), ("- +", "speed"), ("t", "theme"), ("?", "help"), ("q", "leave")]
        if self.answer.has_focus:
            keys = [("enter", "answer"), ("pgdn", "skip"), ("pgup", "back"), ("esc", "look around first")]
        elif page.is_off_course:
            keys.insert(0, ("pgdn or .", "restart"))
        elif not page.is_last:
            keys.insert(0, ("pgdn or .", "answer" if self.answer.display else onward))
        for shown, word in keys:
            pen.write(f" {shown} ", "key").write(word, "quiet").skip()
        return pen.line()


def _paragraph(lead: str, lead_ink: str, text: str, width: int, ink: str = "") -> list[Line]:
    lines, left = [], len(lead)
    for row in textwrap.wrap(one_line(f"{lead} {text}").strip(), max(1, min(width - 2, TEXT_WIDTH_MAX))):
        lines.append(Pen(width).skip().write(row[:left], lead_ink).write(row[left:], ink).line())
        left = max(0, left - len(row) - 1)
    return lines
