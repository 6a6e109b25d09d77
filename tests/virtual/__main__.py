"""Checks faults on the virtual cluster, and prints each failure with the command that repeats it.

python -m tests.virtual                             every pair of faults
python -m tests.virtual --minutes 10                random cases, from the given seed on
python -m tests.virtual 'cut L W1' 'wait 2' 'kill F1'   one case, with its events
"""

from __future__ import annotations

import argparse
import gc
import itertools
import os
import signal
import sys
import time
from collections.abc import Iterable, Iterator
from functools import partial

from swarmtui.project.timing_profiles import PROFILES
from tests.conftest import YOUNG_OBJECTS_MAX
from tests.virtual.faults.cases import Case, pair_cases, random_case
from tests.virtual.faults.progress import check

CASE_CPU_S_MAX = 120
CASES_PER_REPORT = 50


def random_cases(first_seed: int, minutes: float) -> Iterator[Case]:
    deadline = time.monotonic() + 60 * minutes
    for seed in itertools.count(first_seed):
        if time.monotonic() > deadline:
            return
        yield random_case(seed)


def report(case: Case, problem: str) -> None:
    print(f"{problem}\n    python -m tests.virtual {case}", flush=True)


def give_up(case: Case, *_: object) -> None:
    """End the process, because a busy loop stops virtual time, and so outlasts every timeout."""
    report(case, f"no end after {CASE_CPU_S_MAX} CPU seconds")
    os._exit(1)


def check_all(cases: Iterable[Case]) -> int:
    count = failed = 0
    for count, case in enumerate(cases, 1):
        signal.signal(signal.SIGPROF, partial(give_up, case))
        signal.setitimer(signal.ITIMER_PROF, CASE_CPU_S_MAX)
        try:
            check(case)
        except Exception as error:
            failed += 1
            report(case, f"{type(error).__name__}: {error}")
        gc.collect()
        if count % CASES_PER_REPORT == 0:
            print(f"{count} cases so far", flush=True)
    print(f"{failed} of {count} cases failed, in {time.process_time():.0f} CPU seconds")
    return 1 if failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("steps", nargs="*")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--minutes", type=float)
    parser.add_argument("--timing", choices=PROFILES, default="fast")
    parser.add_argument("--managers", type=int, default=5, help="for one case")
    parser.add_argument("--workers", type=int, default=2, help="for one case")
    parser.add_argument("--first", default="", help="for one case: a command that runs before the steps")
    given = parser.parse_args()
    gc.set_threshold(YOUNG_OBJECTS_MAX)
    gc.freeze()
    if given.minutes:
        return check_all(random_cases(given.seed, given.minutes))
    if not given.steps:
        return check_all(pair_cases(given.seed, given.timing))
    case = Case(tuple(given.steps), given.managers, given.workers, given.timing, given.first, given.seed)
    check(case, show=lambda world: print(*world.trace(), sep="\n"))
    return 0


if __name__ == "__main__":
    sys.exit(main())
