"""Checks many cases in one process, and prints each failure with the command that repeats it."""

import gc
import itertools
import os
import signal
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial

from tests.support.garbage import YOUNG_OBJECTS_MAX

CASE_CPU_S_MAX = 120
CASES_PER_REPORT = 50


def seeds_for(minutes: float, first_seed: int) -> Iterator[int]:
    deadline = time.monotonic() + 60 * minutes
    for seed in itertools.count(first_seed):
        if time.monotonic() > deadline:
            return
        yield seed


def _report(command: str, problem: str) -> None:
    print(f"{problem}\n    {command}", flush=True)


def _give_up(command: str, *_: object) -> None:
    """End the process, because a busy loop stops virtual time, and so outlasts every timeout."""
    _report(command, f"no end after {CASE_CPU_S_MAX} CPU seconds")
    os._exit(1)


def check_all[Case](cases: Iterable[Case], check: Callable[[Case], None], program: str) -> int:
    """Check each case and return an exit code. `program`, followed by a case's text, must repeat that case."""
    gc.set_threshold(YOUNG_OBJECTS_MAX)
    gc.freeze()
    count = failed = 0
    for count, case in enumerate(cases, 1):
        command = f"{program} {case}"
        signal.signal(signal.SIGPROF, partial(_give_up, command))
        signal.setitimer(signal.ITIMER_PROF, CASE_CPU_S_MAX)
        try:
            check(case)
        except Exception as error:
            failed += 1
            _report(command, f"{type(error).__name__}: {error}")
        gc.collect()
        if count % CASES_PER_REPORT == 0:
            print(f"{count} cases so far", flush=True)
    print(f"{failed} of {count} cases failed, in {time.process_time():.0f} CPU seconds")
    return 1 if failed else 0
