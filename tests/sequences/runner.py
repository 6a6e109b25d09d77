"""Runs the sequence of one seed, and reports a finding as a script that repeats it."""

from __future__ import annotations

import sys
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass

from tests.container_engine import OwnEngine
from tests.sequences.checks import Checker
from tests.sequences.driver import Finding, driving
from tests.sequences.generator import Step, generate
from tests.sequences.projects import Variant

THIS_CHECKOUT = (sys.executable, "-m", "swarmtui")
PREAMBLE = """\
set -m; exec </dev/null; checkout=$PWD; cd "$(mktemp -d)"
mkdir shared; touch shared/journal; cp "$checkout/tests/sequences/program.sh" shared"""
SHOWN_LINES = 15


@dataclass(frozen=True)
class Outcome:
    seed: int
    variant: Variant
    steps: list[Step]  # those that were taken
    finding: str = ""
    evidence: str = ""

    def __str__(self) -> str:
        title = f"seed {self.seed} ({self.variant.value})"
        if not self.finding:
            return f"{title}: {len(self.steps)} steps passed"
        return f"{title}, step {len(self.steps)} ({self.steps[-1].kind}): {self.finding}"

    def report(self) -> str:
        again = f"python -m tests.sequences --variant {self.variant.value} --first-seed {self.seed} --seeds 1"
        return f"{self}\n{self.evidence}\nRepeat it with `{again}`, or in bash:\n{script(self.steps)}\n"


def script(steps: list[Step]) -> str:
    return "\n".join((PREAMBLE, *map(str, steps)))


def run_seed(seed: int, variant: Variant, engine: OwnEngine | None, command: Sequence[str] = THIS_CHECKOUT) -> Outcome:
    steps = generate(seed, variant)
    with driving(command, None if variant is Variant.PROCESSES else engine) as driver:
        checker = Checker(driver)
        for count, step in enumerate(steps, 1):
            try:
                checker.take(step)
            except Finding as finding:
                journal = [" ".join(entry[:4]) for entry in driver.journal()]
                evidence = _quote("The last command printed", driver.last_output.splitlines())
                return Outcome(
                    seed, variant, steps[:count], str(finding), evidence + _quote("The journal ends", journal)
                )
    return Outcome(seed, variant, steps)


def _quote(heading: str, lines: list[str]) -> str:
    return f"{heading}:\n" + textwrap.indent("\n".join(lines[-SHOWN_LINES:]), "    ") + "\n"
