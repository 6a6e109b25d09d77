"""Merges task output into one bounded stream, labelling each line with its task.

Rows are sorted by `order`, which differs from their time only if the clock was set back. It is never in the future,
and never decreases within a task's stream, so new lines still appear at the end.
"""

import copy
import math
from bisect import bisect_right
from collections import deque

import attrs

from swarmtui.console.model.exit_marks import ExitMark
from swarmtui.util.screen_text import one_line, sanitize_for_terminal
from swarmtui.wire.task_calls import OutputLines

OUTPUT_LINES_MAX = 3000
LINE_CHARACTERS_MAX = 64 * 1024  # partial lines are joined up to this length
LABELS_MAX = 1000  # tasks whose labels are remembered, for lines that arrive late
CLOCK_STEP_MIN_S = 1.0  # observations may be out of order by less than this


@attrs.frozen
class OutputRow:
    time: float
    label: str  # such as web.2@n3
    ink: int
    text: str  # without colours and other escape sequences
    error: bool  # whether it came from standard error
    coloured: str = ""  # the text with its colour sequences, if it has any
    mark_ink: str = ""  # the style of a line that marks an exit or restart; "" for the task's own lines
    has_time: bool = True  # False if `time` only orders the row
    order: float = attrs.field(kw_only=True)


class OutputBuffer:
    """The merged output of the followed tasks, in time order."""

    def __init__(self) -> None:
        self.rows: deque[OutputRow] = deque(maxlen=OUTPUT_LINES_MAX)
        self.target = ""
        self.left_out = 0  # the number of the target's tasks that are not followed
        self.skipped = 0  # the number of lines that came too fast to be shown
        self.label_width = 0
        self.missing: dict[str, str] = {}  # why a task's output is unavailable, by label
        self._labels: dict[str, tuple[str, int]] = {}  # (label, colour number) by task ID
        self._partial_lines: dict[tuple[str, str], tuple[OutputRow, str]] = {}  # partial lines, by (task ID, stream)
        self._added_marks: set[tuple[str, bool]] = set()  # (task ID, whether the mark is its start)
        self._start_rows: dict[str, OutputRow] = {}  # the restart marks of tasks that have no line yet, by task ID
        self._cleared_until: dict[str, float] = {}  # by task ID; outlives `reset`, after which lines are read again
        self._last_orders: dict[tuple[str, str], float] = {}  # by (task ID, stream)
        self._now: float | None = None

    def set_left_out(self, count: int) -> None:
        self.left_out = count

    def observe_clock(self, now: float) -> None:
        """Record the current time. If the clock was set back, move everything so far back with it."""
        step_s = 0.0 if self._now is None else self._now - now
        self._now = now
        if step_s < CLOCK_STEP_MIN_S:
            return
        self.rows = deque((attrs.evolve(row, order=row.order - step_s) for row in self.rows), OUTPUT_LINES_MAX)
        self._last_orders = {key: order - step_s for key, order in self._last_orders.items()}
        self._cleared_until = {task_id: time - step_s for task_id, time in self._cleared_until.items()}

    def _at_most_now(self, time: float) -> float:
        return time if self._now is None else min(time, self._now)

    def reset(self, target: str) -> None:
        """Clear the output for a new `target`, which is the name of a node, task or service."""
        self.rows.clear()
        self.missing.clear()
        self._labels.clear()
        self._partial_lines.clear()
        self._added_marks.clear()
        self._start_rows.clear()
        self._last_orders.clear()
        self.target = target
        self.skipped = 0
        self.label_width = 0

    def clear(self) -> None:
        """Hide everything that the followed tasks have printed so far, also when they are followed again."""
        if self.rows:
            cleared = {**self._cleared_until, **dict.fromkeys(self._labels, self.rows[-1].order)}
            self._cleared_until = dict(list(cleared.items())[-LABELS_MAX:])
        self.rows.clear()
        self._partial_lines.clear()
        self.skipped = 0

    def set_label(self, task_id: str, label: str, ink: int) -> None:
        self._labels.pop(task_id, None)
        self._labels[task_id] = (label, ink)
        self.label_width = max(self.label_width, len(label))
        if len(self._labels) > LABELS_MAX:
            oldest = next(iter(self._labels))
            del self._labels[oldest]
            self._added_marks -= {(oldest, True), (oldest, False)}
            self._start_rows.pop(oldest, None)
            for stream in ("stdout", "stderr"):
                self._last_orders.pop((oldest, stream), None)

    def add_mark(self, mark: ExitMark) -> None:
        """Add the line for an exit or restart, unless it was added before."""
        if (mark.task_id, mark.is_start) in self._added_marks or self._is_cleared(mark.task_id, mark.time):
            return
        self._added_marks.add((mark.task_id, mark.is_start))
        label, ink = self._label_of(mark.task_id)
        row = OutputRow(
            mark.time,
            label,
            ink,
            one_line(mark.text),
            False,
            mark_ink=mark.ink,
            has_time=mark.has_time,
            order=self._at_most_now(mark.time),
        )
        if mark.is_start:
            self._start_rows[mark.task_id] = row
        self._insert(row)

    def _label_of(self, task_id: str) -> tuple[str, int]:
        return self._labels.get(task_id, (task_id[:8], 0))

    def _is_cleared(self, task_id: str, time: float) -> bool:
        return time <= self._cleared_until.get(task_id, -math.inf)

    def _keep_start_above(self, task_id: str, first_line_time: float) -> None:
        """Move a task's restart mark above its first line of output.

        The mark has the time at which the task was reported as running, but a task can print before that.
        """
        start = self._start_rows.pop(task_id, None)
        if start is None or start.time <= first_line_time:
            return
        position = self._position_of(start)
        if position is not None:
            del self.rows[position]
            if not self._is_cleared(task_id, first_line_time):
                self._insert(attrs.evolve(start, time=first_line_time, order=self._at_most_now(first_line_time)))

    def add(self, lines: OutputLines) -> None:
        label, ink = self._label_of(lines.task_id)
        if lines.missing:
            self.missing[label] = lines.missing
        if lines.lines:
            self._keep_start_above(lines.task_id, lines.lines[0].time)
        if lines.skipped:
            self.skipped += lines.skipped
            for stream in ("stdout", "stderr"):  # the rest of an unfinished line may be among those skipped
                self._partial_lines.pop((lines.task_id, stream), None)
        for line in lines.lines:
            if self._is_cleared(lines.task_id, line.time):
                continue
            partial_row, text = self._partial_lines.pop((lines.task_id, line.stream), (None, ""))
            text = text + line.text
            position = self._position_of(partial_row) if partial_row else None
            safe = sanitize_for_terminal(text).replace("\t", "    ")
            shown = one_line(safe) + ("…" if line.partial else "")
            order = max(self._at_most_now(line.time), self._last_orders.get((lines.task_id, line.stream), -math.inf))
            self._last_orders[lines.task_id, line.stream] = order
            row = OutputRow(
                line.time if position is None else self.rows[position].time,
                label,
                ink,
                shown,
                line.stream == "stderr",
                safe if "\x1b" in safe else "",
                order=order if position is None else self.rows[position].order,
            )
            if line.partial and len(text) < LINE_CHARACTERS_MAX:
                self._partial_lines[lines.task_id, line.stream] = row, text
            if position is not None:
                self.rows[position] = row
            elif self.rows and row.order < self.rows[-1].order:
                self._insert(row)
            else:
                self.rows.append(row)

    def _position_of(self, wanted_row: OutputRow) -> int | None:
        """Return the row's position as a negative index, or None if it has left the buffer."""
        return next((-distance for distance, row in enumerate(reversed(self.rows), 1) if row is wanted_row), None)

    def _insert(self, row: OutputRow) -> None:
        position = bisect_right(self.rows, row.order, key=lambda other: other.order)
        if len(self.rows) == OUTPUT_LINES_MAX:
            if not position:
                return  # it is older than every line in the full buffer
            self.rows.popleft()
            position -= 1
        self.rows.insert(position, row)

    def copy(self) -> OutputBuffer:
        duplicate = copy.copy(self)
        duplicate.rows = deque(self.rows, maxlen=OUTPUT_LINES_MAX)
        duplicate.missing = dict(self.missing)
        duplicate._labels = dict(self._labels)
        duplicate._partial_lines = {}
        duplicate._added_marks = set(self._added_marks)
        duplicate._start_rows = {}
        duplicate._last_orders = dict(self._last_orders)
        return duplicate
