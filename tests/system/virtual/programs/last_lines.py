"""Checks that a waiting command's last line agrees with the next `status`. It imports no code of the product."""

import re

from tests.system.virtual.commands import Result


def last_line(line: str, result: Result) -> str:
    """`up` ends on standard output, and the other commands on standard error."""
    text = result.out if line.startswith("up") and not result.code else result.error
    return text.strip().rpartition("\n")[2]


def check_last_line(line: str, result: Result, status: dict, service: str) -> None:
    """`up` and a deploy speak of the whole cluster, and the other commands of their `service`."""
    last = last_line(line, result)
    problems = status["problems"]
    if not line.startswith(("up", "stack")):
        problems = [problem for problem in problems if problem["subject"] == service]
    contradiction = f"`{line}` ended with `{last}`, but status lists {problems}"
    if result.code:
        # A rollback removes the problem. A job that never ran leaves none, nor does one that fails too slowly to crash.
        has_no_problem = re.search("rolled back|no task ran|keeps failing and will be retried", result.error)
        assert problems or has_no_problem, contradiction
    elif problems:
        assert "but not healthy" in last, contradiction
        assert problems[0]["word"] in last, contradiction
    else:
        assert "healthy" not in last, contradiction
