"""Picks the line of a task's standard error that explains its failure. Part of the launcher: standard library only.

It is the last one, except where a runtime prints a stack trace or a footer after its message.
"""

from __future__ import annotations

import re

# How such an ending begins its last line, and how the message before it begins. Compiled only when a task ends.
_ENDINGS = (
    (
        r"Node\.js v\d|\s+at \S.*(:\d+|\))$|\s+\.\.\. \d+ (more|common)",
        r"(Caused by: )?[\w.$]*(Error|Exception)\b",
    ),  # Java too
    (r"npm (error|ERR!) A complete log", r"npm (error|ERR!) (Missing script|code )"),
    (r"\s+\^$|(DETAIL|HINT|CONTEXT): |\s+Is the server running", r"(?i).*\b(error|fatal): "),  # psql
    (r"\s+\S+\.go:\d+|exit status 2$", r"panic: |fatal error: "),  # Go
    (r"\s+from \S.*:\d+", r"\S.*:\d+:in "),  # Ruby
    (r"note: run with `RUST_BACKTRACE", r""),
)


def error_line(lines: list[str]) -> str:
    """Of the last lines that are not blank, the oldest first; "" of none."""
    *before, last = lines or [""]
    for ending, message in _ENDINGS if before else ():
        if re.match(ending, last):
            return next((line for line in reversed(before) if re.match(message, line)), last).strip()
    return last.strip()
