"""Picks the line of a task's standard error that explains its failure.

That is the last line, unless a runtime prints a stack trace or a footer after its message.
"""

from __future__ import annotations

import re

# Pairs of patterns: the last line of a trace or footer, and the message before it. Compiled only when a task exits.
_ENDINGS = (
    (
        r"Node\.js v\d|\s+at \S.*(:\d+|\))$|\s+\.\.\. \d+ (more|common)",
        r"(Caused by: )?[\w.$]*(Error|Exception)\b",
    ),  # Node.js and Java
    (r"npm (error|ERR!) A complete log", r"npm (error|ERR!) (Missing script|code )"),
    (r"\s+\^$|(DETAIL|HINT|CONTEXT): |\s+Is the server running", r"(?i).*\b(error|fatal): "),  # psql
    (r"\s+\S+\.go:\d+|exit status 2$", r"panic: |fatal error: "),  # Go
    (r"\s+from \S.*:\d+", r"\S.*:\d+:in "),  # Ruby
    (r"note: run with `RUST_BACKTRACE", r""),
)


def error_line(lines: list[str]) -> str:
    """Return the line that best explains a failure, or "". `lines` are the last non-blank lines, oldest first."""
    *before, last = lines or [""]
    for ending, message in _ENDINGS if before else ():
        if re.match(ending, last):
            return next((line for line in reversed(before) if re.match(message, line)), last).strip()
    return last.strip()
