"""Runs the sequence of one seed, and reports a finding as a script that repeats it."""

from __future__ import annotations

import sys
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.container_engine import OwnEngine
from tests.sequences.checks import Checker
from tests.sequences.comparison import COMPOSE, State, compare, observe
from tests.sequences.driver import Driver, Finding, driving
from tests.sequences.generator import Step, generate
from tests.sequences.projects import Variant

ROOT = Path(__file__).parents[2]
THIS_CHECKOUT = ("env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "swarmtui")
PREAMBLE = """\
set -m; exec </dev/null; checkout=$PWD; cd "$(mktemp -d)"
mkdir shared; touch shared/journal; cp "$checkout/tests/sequences/program.sh" shared"""
SHOWN_LINES = 15


@dataclass(frozen=True)
class Outcome:
    seed: int
    variant: Variant
    steps: list[Step]  # the steps that were performed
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
    seen: list[tuple[list[int], State]] = []
    with driving(command, None if variant is Variant.PROCESSES else engine) as driver:
        checker = Checker(driver)
        for index, step in enumerate(steps):
            try:
                seen.append((checker.take(step), observe(driver, step)))
            except Finding as finding:
                return Outcome(seed, variant, steps[: index + 1], str(finding), _evidence(driver))
    if variant is Variant.COMPARED:
        with driving(COMPOSE, engine) as driver:
            for index, step in enumerate(steps):
                try:
                    if not compare(driver, steps[index - 1], step, *seen[index]):
                        break
                except Finding as finding:
                    return Outcome(seed, variant, steps[: index + 1], str(finding), _evidence(driver))
    return Outcome(seed, variant, steps)


def _evidence(driver: Driver) -> str:
    journal = [" ".join(entry[:4]) for entry in driver.journal()]
    return _quote("The last command printed", driver.last_output.splitlines()) + _quote("The journal ends", journal)


def _quote(heading: str, lines: list[str]) -> str:
    return f"{heading}:\n" + textwrap.indent("\n".join(lines[-SHOWN_LINES:]), "    ") + "\n"
