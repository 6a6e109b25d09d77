"""How fast `lab test` finds each mistake, and passes the solution: `python -m tests.bench.bench_own_raft`.

Times are CPU time in one process, without its start. The search time includes the stages that pass.
"""

import argparse
import statistics
import time
from typing import NamedTuple

from swarmtui.lab.student.examination import Examination
from swarmtui.lab.student.records import Examine, Progress, Verdict
from tests.lab.student.mistakes import MISTAKES, VARIANTS, Edits, edited_solution
from tests.lab.student.programs import loaded


class Measurement(NamedTuple):
    verdict: Verdict
    search_s: float
    total_s: float


def measure(edits: Edits, seed: int) -> Measurement:
    shortening_began: list[float] = []

    def note_progress(progress: Progress) -> None:
        if progress.is_shortening and not shortening_began:
            shortening_began.append(time.process_time())

    with loaded(edited_solution(edits)) as program:
        began = time.process_time()
        verdict = Examination(program, Examine(seed, None), note_progress).verdict()
        ended = time.process_time()
    return Measurement(verdict, min([*shortening_began, ended]) - began, ended - began)


def summary(values: list[float], digits: int) -> str:
    return f"median {statistics.median(values):.{digits}f}, most {max(values):.{digits}f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="mistakes or variants; by default all mistakes and the solution")
    parser.add_argument("--seeds", type=int, default=10)
    parser.add_argument("--first-seed", type=int, default=1)
    options = parser.parse_args()
    seeds = range(options.first_seed, options.first_seed + options.seeds)
    mistakes: list[Measurement] = []
    for name in options.names or [*MISTAKES, "solution"]:
        results = [measure((MISTAKES | VARIANTS)[name], seed) for seed in seeds]
        found = [result for result in results if result.verdict.failure]
        times = summary([result.total_s for result in results], 1)
        runs = " ".join("+".join(str(stage.runs) for stage in result.verdict.stages) for result in results)
        print(f"{name:32} failed {len(found)} of {len(results)}; seconds: {times}; runs: {runs}", flush=True)
        if name in MISTAKES:
            mistakes += results
    found = [result for result in mistakes if result.verdict.failure]
    if found:
        print(f"found {len(found)} of {len(mistakes)}")
        print("seconds until a run fails:", summary([result.search_s for result in found], 2))
        print("seconds until the report:", summary([result.total_s for result in found], 2))
        print("moves:", summary([len(result.verdict.played) - 1 for result in found], 0))


if __name__ == "__main__":
    main()
