"""Remembers how far a task's output was read, so that a new connection neither repeats nor skips lines.

A timestamp is not enough, because lines with the same timestamp may arrive in several responses.
"""

from collections.abc import Sequence

import attrs

from swarmtui.wire.task_calls import OutputLine


@attrs.define
class ReadPosition:
    """A position in a task's output: the time of the last line read, and the number of lines read with that time."""

    time: float
    count: int = 0
    _to_skip: int = 0  # repeated lines that remain to be skipped after a reconnect

    def expect_repeated_lines(self) -> None:
        self._to_skip = self.count

    def has_gap_before(self, lines: Sequence[OutputLine]) -> bool:
        """Whether a new connection begins after the last line that was read, so that the node no longer has it."""
        return bool(self._to_skip and lines) and lines[0].time > self.time

    def advance(self, lines: Sequence[OutputLine]) -> list[OutputLine]:
        """Advance the position and return the lines that were not read before."""
        new_lines = []
        for line in lines:
            if self._to_skip and line.time == self.time:
                self._to_skip -= 1
                continue
            self._to_skip = 0
            self.count = self.count + 1 if line.time == self.time else 1
            self.time = line.time
            new_lines.append(line)
        return new_lines
