"""The result of a command whose output was captured."""

from __future__ import annotations

import attrs


@attrs.frozen
class Answer:
    """How a command ended: its exit code as on the command line, what it printed, and its one line of error.

    With a `question`, nothing was changed: the command must be confirmed first."""

    exit_code: int
    lines: tuple[str, ...] = ()
    error: str = ""
    question: str = ""
