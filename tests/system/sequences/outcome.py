"""The result of a sequence, and the report of a finding with a script that repeats it."""

import textwrap
from dataclasses import dataclass, field

from tests.system.sequences.driver import Driver
from tests.system.sequences.projects import Variant
from tests.system.sequences.sequence import Step, script

SHOWN_LINES = 15


@dataclass
class Outcome:
    seed: int
    variant: Variant
    steps: list[Step] = field(default_factory=list)  # the steps that were begun
    codes: list[int] = field(default_factory=list)  # the exit codes in the last step that passed
    finding: str = ""
    evidence: str = ""

    def record(self, finding: Exception, driver: Driver) -> None:
        journal = [" ".join((entry.time, *entry[:4])) for entry in driver.journal()]
        self.finding = str(finding)
        self.evidence = _quote("The last command printed", driver.last_output.splitlines())
        self.evidence += _quote("The journal ends", journal)

    def __str__(self) -> str:
        title = f"seed {self.seed} ({self.variant.value})"
        if not self.finding:
            return f"{title}: {len(self.steps)} steps passed"
        return f"{title}, step {len(self.steps)} ({self.steps[-1].kind}): {self.finding}"

    def report(self) -> str:
        return f"{self}\n{self.evidence}\nRepeat it in bash:\n{script(self.steps)}\n"

    def report_with_command(self) -> str:
        """Return the report of a sequence that was generated from its seed."""
        again = f"python -m tests.system.sequences --variant {self.variant.value} --first-seed {self.seed} --seeds 1"
        return f"{self.report()}Or run: {again}\n"


def _quote(heading: str, lines: list[str]) -> str:
    return f"{heading}:\n" + textwrap.indent("\n".join(lines[-SHOWN_LINES:]), "    ") + "\n"
