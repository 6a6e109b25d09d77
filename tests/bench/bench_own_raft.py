"""How fast `lab test` finds each mistake, and passes the solution: `python -m tests.bench.bench_own_raft`.

Each mistake is searched for in the stage that must find it, without the stages before. Times are CPU time.
"""

import argparse
import itertools
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from swarmtui.lab.student.runs import Outcome
from tests.lab.student.mistakes import HARMLESS, MISTAKES, edited_solution, fitting_pairs, planted, stage_of
from tests.lab.student.programs import examine, search

CLASS_RUNS = 3
WHOLE_SOLUTION = Path(__file__).parents[1] / "lab/student/whole_solution.py"


def summary(values: Sequence[float], digits: int) -> str:
    return f"median {statistics.median(values):.{digits}f}, most {max(values):.{digits}f}"


def measure_searches(seeds: range) -> None:
    seconds: list[float] = []
    found = 0
    for name, edits in MISTAKES.items():
        found_before = found
        for seed in seeds:
            began = time.process_time()
            found += isinstance(search(edited_solution(edits), stage_of(name), seed=seed), Outcome)
            seconds.append(time.process_time() - began)
        times = summary(seconds[-len(seeds) :], 2)
        print(f"{name:32} found {found - found_before} of {len(seeds)}; seconds: {times}", flush=True)
    print(f"found {found} of {len(seconds)}; seconds until a run fails: {summary(seconds, 2)}")


def measure_pairs(seeds: range, count: int) -> None:
    """Plant every mistake into every right solution that it fits, and try `count` of the seeds on each, in turn."""
    seconds = []
    found = 0
    turns = itertools.cycle(seeds)
    for variant, mistake in fitting_pairs():
        if (variant, mistake) in HARMLESS:
            continue
        for seed in itertools.islice(turns, count):
            began = time.process_time()
            is_found = isinstance(search(planted(variant, mistake), stage_of(mistake), seed=seed), Outcome)
            seconds.append(time.process_time() - began)
            found += is_found
            print(
                f"{'found' if is_found else 'MISSED'} {mistake} in {variant}, seed {seed}: {seconds[-1]:.2f} s",
                flush=True,
            )
    print(f"found {found} of {len(seconds)}; seconds until a run fails: {summary(seconds, 2)}")


def measure_reports(seed: int) -> None:
    seconds = []
    moves = []
    for name, edits in MISTAKES.items():
        began = time.process_time()
        verdict = examine(edited_solution(edits), [stage_of(name)], seed=seed)
        seconds.append(time.process_time() - began)
        moves.append(len(verdict.played) - 1)
        print(f"{name:32} {moves[-1]} moves in {seconds[-1]:.1f} s", flush=True)
    print(f"moves: {summary(moves, 0)}; seconds until the shortened run: {summary(seconds, 1)}")


def measure_solution(seed: int) -> None:
    began = time.process_time()
    verdict = examine(edited_solution([]), seed=seed)
    assert verdict.failure is None
    print(
        f"the solution passes {sum(stage.runs for stage in verdict.stages)} runs in {time.process_time() - began:.1f} s"
    )


def measure_class(count: int) -> None:
    """Run the command itself on this many files, each with another mistake."""
    seconds = []
    with tempfile.TemporaryDirectory() as directory:
        files = [Path(directory, f"student{number}.py") for number in range(count)]
        for file, edits in zip(files, MISTAKES.values(), strict=False):
            file.write_text(edited_solution(edits))
        command = [sys.executable, "-m", "swarmtui", "lab", "test", "--format", "json", *files]
        for _ in range(CLASS_RUNS):
            before = os.times()
            done = subprocess.run(command, capture_output=True, check=False)
            after = os.times()
            assert (done.returncode, len(done.stdout.splitlines())) == (1, count), done.stderr
            cpu_s = after.children_user + after.children_system - before.children_user - before.children_system
            seconds.append((after.elapsed - before.elapsed, cpu_s))
    wall_s, cpu_s = map(statistics.median, zip(*seconds, strict=True))
    print(f"lab test of {count} files: {wall_s:.1f} s, with {cpu_s:.1f} s of CPU time", flush=True)


def measure_five_stages(count: int) -> None:
    """Run the command itself on this many copies of the whole solution."""
    seconds = []
    with tempfile.TemporaryDirectory() as directory:
        files = [shutil.copy(WHOLE_SOLUTION, Path(directory, f"student{number}.py")) for number in range(count)]
        for _ in range(CLASS_RUNS):
            began = time.monotonic()
            subprocess.run([sys.executable, "-m", "swarmtui", "lab", "test", *files], capture_output=True, check=True)
            seconds.append(time.monotonic() - began)
    print(f"lab test of {count} right files with five stages: {statistics.median(seconds):.1f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--files", type=int, nargs="+", metavar="COUNT", help="time only the tests of several files")
    parser.add_argument("--pairs", type=int, metavar="SEEDS", help="search only each mistake in each right solution")
    parser.add_argument("--right", type=int, nargs="+", metavar="COUNT", help="time only copies of the whole solution")
    options = parser.parse_args()
    if options.right:
        for count in options.right:
            measure_five_stages(count)
        return
    if options.pairs:
        measure_pairs(range(1, options.seeds + 1), options.pairs)
        return
    if options.files:
        for count in options.files:
            measure_class(count)
        return
    measure_searches(range(1, options.seeds + 1))
    measure_reports(seed=1)
    measure_solution(seed=1)


if __name__ == "__main__":
    main()
