"""Remembers how far a task's output was read, so that a new connection neither repeats nor skips lines.

A time alone is not enough: the lines of one burst share theirs, and may arrive in several answers.
"""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.wire.task_calls import OutputLine


@attrs.define
class Place:
    """How far the output of one task was told: the time of its last line, and how many were written at that time."""

    time: float  # also from where on it is wanted
    told: int = 0
    _passed: int = 0  # of those that come again

    def begin_again(self) -> None:
        self._passed = self.told

    def pass_over(self, lines: Sequence[OutputLine]) -> list[OutputLine]:
        """Without those that were told before."""
        fresh = []
        for line in lines:
            if self._passed and line.time == self.time:
                self._passed -= 1
                continue
            self._passed = 0
            self.told = self.told + 1 if line.time == self.time else 1
            self.time = line.time
            fresh.append(line)
        return fresh
