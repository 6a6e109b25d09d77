"""Runs a sequence on the virtual cluster."""

import gc
import signal
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

import trio

from tests.system.sequences.actions import Kill
from tests.system.sequences.checks import Checker
from tests.system.sequences.driver import Finding
from tests.system.sequences.outcome import Outcome
from tests.system.sequences.projects import Variant
from tests.system.sequences.sequence import KILLED, Step, next_step
from tests.system.sequences.shrink import shrink
from tests.system.sequences.virtual_driver import VirtualDriver
from tests.system.virtual.world import World, simulate

QUIET_S = 6.0  # how long nothing may happen after the last step; longer than the default restart delay
WRITES_MAX = 40
ALLOCATIONS_PER_COLLECTION = 20_000


def run_virtually(steps: list[Step], seed: int) -> Outcome:
    """Perform and check the steps. The seed decides the timing."""
    outcome = Outcome(seed, Variant.VIRTUAL)

    async def scenario(world: World) -> None:
        driver = VirtualDriver(world)
        checker = Checker(driver)
        try:
            for step in steps:
                outcome.steps.append(step)
                outcome.codes = await checker.take(step)
            await trio.sleep(QUIET_S)
            await checker.take(steps[-1].idle())
        except Finding as finding:
            outcome.record(finding, driver)

    try:
        with _interrupts_deferred(), _collecting_rarely():
            simulate(scenario, seed)
    except Exception as error:
        outcome.finding = f"a process raised {type(error).__name__}"
        outcome.evidence = "".join(traceback.format_exception(error))
    return outcome


@contextmanager
def _interrupts_deferred() -> Iterator[None]:
    """Raise KeyboardInterrupt only after the simulation, whose processes could take it for their own and go on.

    A second signal interrupts at once.
    """
    numbers = [one for one in (signal.SIGINT, signal.SIGTERM) if signal.getsignal(one) is signal.default_int_handler]
    received = []

    def defer(number: int, _frame: object) -> None:
        received.append(number)
        signal.signal(number, signal.default_int_handler)

    for number in numbers:
        signal.signal(number, defer)
    try:
        yield
    finally:
        for number in numbers:
            signal.signal(number, signal.default_int_handler)
        if received:
            raise KeyboardInterrupt


@contextmanager
def _collecting_rarely() -> Iterator[None]:
    """Save the time of most garbage collections, as real nodes and commands do."""
    thresholds = gc.get_threshold()
    gc.set_threshold(ALLOCATIONS_PER_COLLECTION)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)


def shrunk(failure: Outcome) -> Outcome:
    """Return the outcome of a shorter sequence that has the same finding."""
    steps = shrink(failure.steps, lambda candidate: run_virtually(candidate, failure.seed).finding == failure.finding)
    return run_virtually(steps, failure.seed)


def kill_after_each_write(steps: list[Step], seed: int, pause_s: float) -> Iterator[Outcome]:
    """Run the sequence once for each write of its last command, which is killed there and repeated after the pause."""
    *earlier, last = steps
    for writes in range(1, WRITES_MAX):
        killed = next_step(earlier[-1], replace(last.move, kill=Kill(writes, pause_s)))
        outcome = run_virtually([*earlier, killed], seed)
        yield outcome
        if outcome.finding or KILLED not in outcome.codes:
            return
    raise AssertionError(f"the command does not stop writing: {last}")
