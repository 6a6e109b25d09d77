"""Runs new seeds for a given time or count, in one process per core."""

import multiprocessing
import os
import queue
import random
import signal
import time
from collections.abc import Callable
from multiprocessing.queues import Queue

import attrs

from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.scenarios import ATTESTED_FROM

REPORT_EVERY_S = 10.0
POLL_INTERVAL_S = 0.5
FRESH_SEEDS = 125 * 10**7  # size of the range, starting at ATTESTED_FROM, from which new seeds are drawn

Log = Callable[[str], None]


@attrs.frozen
class SeedResult:
    """The result of one seed. `failure` is "" if it passed."""

    seed: int
    simulated_s: float
    failure: str = ""


@attrs.define
class SoakReport:
    """The totals of a soak. `simulated_s` is summed over all runs, and `real_s` is the elapsed wall time."""

    first: int  # the first seed
    ran: int = 0  # how many seeds have finished
    simulated_s: float = 0.0
    real_s: float = 0.0
    failures: list[SeedResult] = attrs.field(factory=list)

    def __str__(self) -> str:
        failed_seeds = " ".join(str(failure.seed) for failure in self.failures)
        duration = f"{self.real_s:.0f} s, {self.simulated_s / 60:.0f} cluster-minutes"
        outcome = f"failed: {failed_seeds}" if failed_seeds else "all passed"
        return f"{self.ran} seeds from {self.first} in {duration}, {outcome}"


def fresh_seed() -> int:
    return ATTESTED_FROM + random.SystemRandom().randrange(FRESH_SEEDS)


def soak(
    first: int, seconds: float, log: Log, jobs: int | None = None, failures_max: int = 5, runs: int | None = None
) -> SoakReport:
    """Run seeds from `first` on, until `seconds` have passed, `failures_max` have failed or `runs` have finished.

    Each failure is passed to `log` at once, with the command that replays it. `jobs` is the number of processes.
    """
    jobs = jobs or os.cpu_count() or 1
    began = time.monotonic()
    report = SoakReport(first)
    end = None if runs is None else first + runs
    spawning = multiprocessing.get_context("spawn")
    results: Queue[SeedResult] = spawning.Queue()
    workers = [
        spawning.Process(target=_run_worker, args=(first + job, end, jobs, seconds, results), daemon=True)
        for job in range(jobs)
    ]
    for worker in workers:
        worker.start()
    try:
        logged_at = began
        while any(worker.is_alive() for worker in workers) or not results.empty():
            _collect_result(results, report, log)
            now = time.monotonic()
            report.real_s = now - began
            if now - logged_at > REPORT_EVERY_S:
                logged_at = now
                log(str(report))
            if len(report.failures) >= failures_max:
                break
    finally:
        for worker in workers:
            worker.terminate()
            worker.join()
    bad_exit_codes = [worker.exitcode for worker in workers if worker.exitcode not in (0, -signal.SIGTERM)]
    if bad_exit_codes:
        raise RuntimeError(f"a simulator process exited with {bad_exit_codes}")
    return report


def _collect_result(results: Queue[SeedResult], report: SoakReport, log: Log) -> None:
    try:
        result = results.get(timeout=POLL_INTERVAL_S)
    except queue.Empty:
        return
    report.ran += 1
    report.simulated_s += result.simulated_s
    if result.failure:
        report.failures.append(result)
        log(f"{result.failure}\nagain: python -m swarmtui.sim --seed {result.seed}")


def _run_worker(seed: int, end_seed: int | None, stride: int, seconds: float, results: Queue[SeedResult]) -> None:
    """Run every `stride`-th seed from `seed` on, until `end_seed`, the end of the time, or the parent's exit."""
    ends_at = time.monotonic() + seconds
    parent = multiprocessing.parent_process()
    assert parent is not None
    while time.monotonic() < ends_at and (end_seed is None or seed < end_seed) and parent.is_alive():
        results.put(run_seed(seed))
        seed += stride


def run_seed(seed: int) -> SeedResult:
    cluster = SimulatedCluster(seed)
    try:
        return SeedResult(seed, cluster.run().simulated_s)
    except SimulationFailure as failure:
        return SeedResult(seed, cluster.now, str(failure))
