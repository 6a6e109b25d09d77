"""Steps of the random sequences per minute with one manager, on the virtual cluster or with real processes.

python -m tests.bench.bench_sequences [--real] [--seeds 8] [--rounds 3]

Both run the same sequences. CPU time includes every process that they start. Needs Linux.
"""

import argparse
import ctypes
import itertools
import os
import statistics
import sys
import time
from collections.abc import Iterator
from contextlib import suppress

import trio

from tests.system.sequences.generator import generate
from tests.system.sequences.projects import Variant
from tests.system.sequences.runner import THIS_CHECKOUT, run_steps
from tests.system.sequences.sequence import MAIN
from tests.system.sequences.virtual_runner import run_virtually

PR_SET_CHILD_SUBREAPER = 36


def seeds_with_one_manager() -> Iterator[int]:
    for seed in itertools.count(1):
        if generate(seed, Variant.VIRTUAL)[0].projects[MAIN].files.managers == 1:
            yield seed


def cpu_s() -> float:
    """Return the CPU time of this process and of its descendants that have exited."""
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def measure(seeds: list[int], *, real: bool) -> tuple[float, float]:
    """Return the steps per CPU minute and per minute."""
    cpu_before_s = cpu_s()
    began = time.monotonic()
    count = 0
    for seed in seeds:
        steps = generate(seed, Variant.VIRTUAL)
        if real:
            outcome = trio.run(run_steps, steps, seed, Variant.PROCESSES, None, THIS_CHECKOUT)
        else:
            outcome = run_virtually(steps, seed)
        if outcome.finding:
            sys.exit(outcome.report())
        count += len(steps)
    return 60 * count / (cpu_s() - cpu_before_s), 60 * count / (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--real", action="store_true", help="use real processes")
    parser.add_argument("--seeds", type=int, default=8)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # A host outlives the command that starts it.
    seeds = list(itertools.islice(seeds_with_one_manager(), options.seeds))
    rounds = [measure(seeds, real=options.real) for _ in range(options.rounds)]
    for unit, rates in zip(("CPU minute", "minute"), zip(*rounds, strict=True), strict=True):
        each = ", ".join(f"{rate:.0f}" for rate in rates)
        print(f"{statistics.median(rates):.0f} steps per {unit} (rounds: {each})")


if __name__ == "__main__":
    main()
