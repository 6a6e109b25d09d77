"""Draws the student's turn in an exercise: the task or a hint, the goals with their marks, and the rules."""

from collections.abc import Mapping

from swarmtui.console.drawing.caption import wrap_paragraph
from swarmtui.console.drawing.frame import PADDED_FRAME_CELLS
from swarmtui.console.drawing.ink import PLAIN, Line, Span, line_width
from swarmtui.lessons.lesson import Exercise, Trial
from swarmtui.lessons.variables import Variables, fill_placeholders

GOAL_MARKS = {True: ("✓", "good"), False: ("✗", "bad")}
TRIAL_MARKS = {True: ("✓ passed:", "good"), False: ("✗ last test:", "bad"), None: ("○ test:", "warn")}
GAP: Span = ("  ", "")


def help_labels(exercise: Exercise) -> list[str]:
    """Return the names of the texts that the hint key steps through."""
    count = len(exercise.hints)
    return ["task", *(f"hint {number}/{count}" for number in range(1, count + 1)), "solution"]


def help_rows(exercise: Exercise, position: int, variables: Variables, width: int) -> list[Line]:
    """Draw the hint or the solution that has this position in `help_labels`."""
    if position > len(exercise.hints):
        return _solution_rows(exercise, variables, width)
    hint = fill_placeholders(exercise.hints[position - 1], variables)
    return wrap_paragraph(hint, width, prefix=(f"Hint {position}:", "title"))


def _solution_rows(exercise: Exercise, variables: Variables, width: int) -> list[Line]:
    """Highlight only what the student types. A command stays on one row if it fits, so that it can be copied."""
    paragraphs = [wrap_paragraph("A solution, from the start:", width, "title")]
    arrow = ""
    for move, text in zip(exercise.solution, exercise.move_texts, strict=True):
        ink = "key" if move.run else PLAIN
        paragraphs.append(wrap_paragraph(fill_placeholders(text, variables), width, ink, (arrow, "quiet")))
        arrow = "→"
    return _share_rows(paragraphs, width)


def goal_rows(exercise: Exercise, variables: Variables, results: Mapping[Trial, bool], width: int) -> list[Line]:
    """Draw the goals, the trials and the rules. Short ones share a row."""
    items = [(GOAL_MARKS[goal.holds(variables)], goal.text) for goal in exercise.goals]
    items += [(TRIAL_MARKS[results.get(trial)], trial.step.text) for trial in exercise.trials]
    items += [(("Rule:", "title"), rule.text) for rule in exercise.rules]
    paragraphs = [wrap_paragraph(fill_placeholders(text, variables), width, "strong", mark) for mark, text in items]
    return _share_rows(paragraphs, width, gap=(GAP,))


def _share_rows(paragraphs: list[list[Line]], width: int, gap: Line = ()) -> list[Line]:
    """Return the rows of the paragraphs. One that fits on the previous row goes there, after `gap`."""
    rows: list[Line] = []
    for lines in paragraphs:
        if rows and len(lines) == 1 and line_width([*rows[-1], *gap, *lines[0]]) <= width - PADDED_FRAME_CELLS:
            rows[-1] = (*rows[-1], *gap, *lines[0])
        else:
            rows += lines
    return rows
