"""Runs a sequence with real processes or containers."""

import sys
from collections.abc import Sequence
from pathlib import Path

import trio

from tests.support.real_engine.container_engine import OwnEngine
from tests.system.sequences.checks import Checker
from tests.system.sequences.comparison import COMPOSE, State, compare, observe
from tests.system.sequences.driver import Finding
from tests.system.sequences.generator import generate
from tests.system.sequences.outcome import Outcome
from tests.system.sequences.projects import Variant
from tests.system.sequences.real_driver import driving
from tests.system.sequences.sequence import Step

ROOT = Path(__file__).parents[3]
THIS_CHECKOUT = ("env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "swarmtui")


def run_seed(seed: int, variant: Variant, engine: OwnEngine | None, command: Sequence[str] = THIS_CHECKOUT) -> Outcome:
    return trio.run(run_steps, generate(seed, variant), seed, variant, engine, command)


async def run_steps(
    steps: list[Step], seed: int, variant: Variant, engine: OwnEngine | None, command: Sequence[str]
) -> Outcome:
    outcome = Outcome(seed, variant)
    seen: list[tuple[list[int], State]] = []
    with driving(command, None if variant is Variant.PROCESSES else engine) as driver:
        checker = Checker(driver)
        try:
            for step in steps:
                outcome.steps.append(step)
                outcome.codes = await checker.take(step)
                seen.append((outcome.codes, observe(driver, step)))
        except Finding as finding:
            outcome.record(finding, driver)
            return outcome
    if variant is Variant.COMPARED:
        with driving(COMPOSE, engine) as driver:
            try:
                for index, step in enumerate(steps):
                    if not await compare(driver, steps[index - 1], step, *seen[index]):
                        break
            except Finding as finding:
                outcome.steps = steps[: index + 1]
                outcome.record(finding, driver)
    return outcome
