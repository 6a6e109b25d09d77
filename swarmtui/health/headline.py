"""Sums up a list of problems in a word or two."""

from collections.abc import Sequence

from msgspec import Struct

from swarmtui.health.problems import Problem, ProblemKind


class Headline(Struct, frozen=True):
    """A summary such as `web CRASHING` or `2 SERVICES INCOMPLETE`. `kind` is None for `HEALTHY`."""

    kind: ProblemKind | None
    word: str
    subject: str = ""

    def __str__(self) -> str:
        return f"{self.subject} {self.word}".lstrip()


def headline(problems: Sequence[Problem]) -> Headline:
    """Name the first and worst problem, or count the problems that are like it."""
    if not problems:
        return Headline(None, "HEALTHY")
    worst = problems[0]
    kind = worst.kind
    of_same_kind = [problem for problem in problems if problem.kind is kind]
    if kind is ProblemKind.FAULT and len(of_same_kind) > 1:
        return Headline(kind, f"{len(of_same_kind)} FAULTS")
    if kind is ProblemKind.MISSING_TASKS and len(of_same_kind) > 1:
        return Headline(kind, "INCOMPLETE", f"{len(of_same_kind)} SERVICES")
    subjects = {problem.subject for problem in of_same_kind if problem.word == worst.word}
    if len(subjects) > 1:
        noun = "NODES" if kind is ProblemKind.NODE else "SERVICES"
        return Headline(kind, worst.word, f"{len(subjects)} {noun}")
    return Headline(kind, worst.word, worst.subject)
