"""Runs random sequences of commands, reports each finding, and goes on with the next seed.

    python -m tests.system.sequences --minutes 30

Each seed gives a project, a nested and a sibling project, and steps such as an edit, a rename, `up --no-deps`, a bad
update, a restore or a power cut, also during a command. `model.py` says what the manual promises for each step, and
imports no product code. After each step, the right versions must run on the right data, no dependent may have started
early, and nothing else may have started, stopped or run again. Seeds take turns at four values of `--variant`:

    virtual      40 steps on the virtual cluster; it also kills commands after a random write, and repeats them
    processes    18 steps with real processes; `--command` tests another installation
    containers   18 steps with real containers; needs root
    compared     the same, and then again with `docker-compose`; needs root

A finding is printed at once, with its seed and a bash script. A virtual one is then shortened, and `--confirm` repeats
it with real processes. `test_directed.py` has chosen sequences, and kills commands after each of their writes in turn.
A write is a proposal or a request to shut down.

A new step is a method in `steps.py`, its effect in `model.py`, its random arguments in `choices.py` and a weight in
`generator.py`. This changes the sequence of every seed, so add a finding to `test_directed.py`. A difference from
Compose is allowed only by a row in `differences.py`, which must quote the manual.
"""

import argparse
import itertools
import shlex
import signal
import sys
import time
from contextlib import nullcontext

import trio

from tests.support.real_engine.container_engine import OwnEngine, own_engine, why_unavailable
from tests.system.sequences.generator import generate
from tests.system.sequences.outcome import Outcome
from tests.system.sequences.projects import Variant
from tests.system.sequences.runner import THIS_CHECKOUT, run_seed, run_steps
from tests.system.sequences.sequence import script


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.system.sequences", description=__doc__)
    parser.add_argument(
        "--command", type=shlex.split, default=THIS_CHECKOUT, help="for real processes (default: this checkout)"
    )
    parser.add_argument("--minutes", type=float, default=5.0, help="start no seed after this time (default: 5)")
    parser.add_argument("--first-seed", type=int, default=int(time.time()), help="default: a new one")
    parser.add_argument("--seeds", type=int, help="stop after this many seeds")
    names = [variant.value for variant in Variant]
    parser.add_argument("--variant", action="append", choices=names, help="repeat for several (default: all in turn)")
    parser.add_argument("--print", action="store_true", help="print the first seed's sequence instead of running it")
    parser.add_argument("--confirm", action="store_true", help="repeat each virtual finding with real processes")
    return parser.parse_args()


def run(seed: int, variant: Variant, engine: OwnEngine | None, arguments: argparse.Namespace) -> Outcome:
    if variant is not Variant.VIRTUAL:
        return run_seed(seed, variant, engine, arguments.command)
    from tests.system.sequences.virtual_runner import run_virtually  # The other variants load no product code.

    return run_virtually(generate(seed, variant), seed)


def shorten_and_report(failure: Outcome, arguments: argparse.Namespace) -> None:
    from tests.system.sequences.virtual_runner import shrunk

    print("Shortening it, which can take minutes.", flush=True)
    short = shrunk(failure)
    print(f"Shortened: {short.report_with_command()}", flush=True)
    if arguments.confirm:
        real = trio.run(run_steps, short.steps, failure.seed, Variant.PROCESSES, None, arguments.command)
        print(f"With real processes: {real.finding or 'no finding'}", flush=True)


def main() -> int:
    arguments = parse_arguments()
    variants = [Variant(name) for name in arguments.variant or Variant]
    seeds = itertools.islice(itertools.count(arguments.first_seed), arguments.seeds)
    plan = ((seed, variants[seed % len(variants)]) for seed in seeds)
    if arguments.print:
        print(script(generate(*next(plan))))
        return 0
    needs_engine = Variant.CONTAINERS in variants or Variant.COMPARED in variants
    if needs_engine and (reason := why_unavailable()):
        sys.exit(f"{reason}; use --variant processes")
    # Both signals clean up. A background job starts with SIGINT ignored, which the commands would inherit.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    deadline = time.monotonic() + 60 * arguments.minutes
    lengths: list[int] = []
    findings: list[str] = []
    try:
        with own_engine() if needs_engine else nullcontext() as engine:
            for seed, variant in itertools.takewhile(lambda _: time.monotonic() < deadline, plan):
                outcome = run(seed, variant, engine, arguments)
                print(outcome.report_with_command() if outcome.finding else outcome, flush=True)
                lengths.append(len(outcome.steps))
                if outcome.finding:
                    findings.append(str(outcome))
                    if variant is Variant.VIRTUAL:
                        shorten_and_report(outcome, arguments)
    except KeyboardInterrupt:
        print("Interrupted.")
        return 1
    finally:
        print(f"\n{len(lengths)} seeds, {sum(lengths)} steps, {len(findings)} findings", *findings, sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
