"""The jobs that `run` executes before a job that depends on them. As in Compose, they run again every time."""

import os
import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager

from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.output import Note, Output
from swarmtui.commands.framework.signals import INTERRUPTING_SIGNALS, InterruptedExit
from swarmtui.commands.interactive.local_terminal import SIGNALED
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.selection import jobs_before, required_jobs
from swarmtui.util.errors import ExpectedError
from swarmtui.util.prose import join_names

STDIN = 0
STDOUT = 1
STDERR = 2

RunJob = Callable[[str], Awaitable[int]]
"""Runs the job with this name, and returns its exit code: an `InterruptedExit` if `run` itself got a signal."""


async def run_earlier_jobs(file: ClusterFile | None, name: str, run_job: RunJob, out: Output, *, no_deps: bool) -> bool:
    """Run the jobs that `name` depends on, and return whether it has any.

    Raises ExpectedError if `name` must not run. A job that it does not require may fail, and then gets only a warning.
    """
    if file is None or name not in file.jobs:
        return False
    earlier_jobs = [] if no_deps else jobs_before(file, name)
    required = required_jobs(file, name)
    for job in (name, *earlier_jobs):  # refuse before any job has changed something
        if job == name or job in required:
            _refuse_unrunnable_job(file, job, name)
    failed: set[str] = set()
    for job in earlier_jobs:
        if causes := sorted(failed & required_jobs(file, job)):
            out.show(Note(f"{job} did not run, because it depends on {join_names(causes)}"))
            continue
        try:
            _refuse_unrunnable_job(file, job)
            code = await run_job(job)
        except ExpectedError as error:
            if job in required or _is_interruption(error.exit_code):
                raise
            problem = f"{job} did not run: {error.problem}" if error.problem else f"{job} did not run"
        else:
            if not code:
                continue
            problem = f"{job} exited with {code}"
            if isinstance(code, InterruptedExit):
                raise FailedWith(f"{job} was interrupted, so {name} did not run", int(code))
            if job in required:
                raise CommandFailed(f"{problem}, and {name} depends on it")
        failed.add(job)
        out.show(Note(f"{problem}; continuing, because {name} does not require it"))
    return bool(earlier_jobs)


def _refuse_unrunnable_job(file: ClusterFile, job: str, dependent: str = "") -> None:
    """Raise CommandFailed if the job may not be run by hand, or lacks a file or a profile."""
    if not file.jobs[job].allows_run:
        problem = f"{job} has manual: false"
        if dependent not in ("", job):
            problem += f", and {dependent} depends on it"
        raise CommandFailed(f"{problem}; to run it by hand, remove that from its triggers")
    if error := file.job_errors.get(job):
        raise CommandFailed(error)


def _is_interruption(exit_code: int) -> bool:
    return exit_code - SIGNALED in INTERRUPTING_SIGNALS


@contextmanager
def keeping_input_and_output() -> Iterator[None]:
    """Give the programs of this block no input, and send their output to stderr. Both belong to the requested job."""
    sys.stdout.flush()
    saved_input = os.dup(STDIN)
    saved_output = os.dup(STDOUT)
    try:
        with open(os.devnull, "rb") as nothing:
            os.dup2(nothing.fileno(), STDIN)
        os.dup2(STDERR, STDOUT)
        yield
    finally:
        sys.stdout.flush()
        os.dup2(saved_input, STDIN)
        os.dup2(saved_output, STDOUT)
        os.close(saved_input)
        os.close(saved_output)
