"""How fast `lab test` finds each mistake, and passes the solution: `python -m tests.bench.bench_own_raft`.

Each mistake is searched for in the stage that must find it, without the stages before. Times are CPU time.
"""

import argparse
import statistics
import time
from collections.abc import Sequence

from swarmtui.lab.student.runs import Outcome
from tests.lab.student.mistakes import MISTAKES, edited_solution, stage_of
from tests.lab.student.programs import examine, search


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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=10)
    options = parser.parse_args()
    measure_searches(range(1, options.seeds + 1))
    measure_reports(seed=1)
    measure_solution(seed=1)


if __name__ == "__main__":
    main()
