"""Tests students' files, each in a process of its own, and as many at a time as there are cores.

A single file gets a process for each stage instead. Each stage has its own seed, so the verdict is the same.
"""

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from multiprocessing.connection import wait
from pathlib import Path

from swarmtui.lab.student.failures import Failure, FailureKind
from swarmtui.lab.student.process import StudentProcess
from swarmtui.lab.student.records import Examine, Progress, StageResult, StageStatus, Verdict
from swarmtui.lab.student.stages import FIRST_STAGE_NAMES, with_remaining_stages


def examine_files(paths: Sequence[Path], request: Examine) -> Iterator[tuple[int, Progress | Verdict]]:
    """Yield the progress and finally the verdict of each file, with its position in `paths`."""
    cores = os.process_cpu_count() or 1
    if len(paths) == 1 and cores > 1 and request.seconds is None:  # the stages share a time limit in their order
        return ((0, answer) for answer in _examine_stages(paths[0], request, cores))
    return _examine_whole_files(paths, request, cores)


def _examine_whole_files(
    paths: Sequence[Path], request: Examine, cores: int
) -> Iterator[tuple[int, Progress | Verdict]]:
    waiting = list(enumerate(paths))
    running: dict[int, StudentProcess] = {}
    progress = dict.fromkeys(range(len(paths)), Progress(FIRST_STAGE_NAMES, (), 0, 0))
    with ExitStack() as processes:
        while waiting or running:
            while waiting and len(running) < cores:
                position, path = waiting.pop(0)
                running[position] = processes.enter_context(StudentProcess(path))
                running[position].send(request)
            for position in _wait_for_answers(running):
                answer = running[position].receive()
                if isinstance(answer, Progress):
                    progress[position] = answer
                    yield position, answer
                    continue
                running.pop(position).close()
                assert isinstance(answer, Verdict | Failure)
                yield position, answer if isinstance(answer, Verdict) else _broken_off(progress[position], answer)


def _examine_stages(path: Path, request: Examine, cores: int) -> Iterator[Progress | Verdict]:
    """Test several stages at once, and yield what a test of one after the other would."""
    # These are keyed by the stage's position.
    running: dict[int, StudentProcess] = {}
    progress: dict[int, Progress] = {}
    verdicts: dict[int, Verdict] = {}
    finished: tuple[StageResult, ...] = ()
    names = FIRST_STAGE_NAMES
    stage_count = 1  # until the first process has loaded the file
    with ExitStack() as processes:
        while True:
            while (position := len(progress)) < stage_count and len(running) < cores:
                progress[position] = Progress(names, with_remaining_stages((), names[:position]), 0, 0)
                running[position] = processes.enter_context(StudentProcess(path))
                running[position].send(request._replace(only_stage=position))
            for position in _wait_for_answers(running):
                answer = running[position].receive()
                if isinstance(answer, Progress):
                    progress[position] = answer
                    names = answer.stages
                    stage_count = names.index(request.last_stage) + 1 if request.last_stage else len(names)
                    continue
                running.pop(position).close()
                assert isinstance(answer, Verdict | Failure)
                verdicts[position] = answer if isinstance(answer, Verdict) else _broken_off(progress[position], answer)
            while verdict := verdicts.get(len(finished)):
                results = (*finished, *verdict.stages[len(finished) :])
                finished = results[: len(finished) + 1]
                if verdict.failure is not None or len(finished) == stage_count:
                    yield verdict._replace(stages=results)
                    return
            if (current := progress.get(len(finished))) and current.planned_runs:
                yield current._replace(finished=finished)


def _wait_for_answers(running: dict[int, StudentProcess]) -> list[int]:
    """Return the positions of the processes that have answered, or have been silent for too long."""
    first_deadline = min(process.deadline for process in running.values())
    ready = wait([process.connection for process in running.values()], max(0.0, first_deadline - time.monotonic()))
    now = time.monotonic()
    return [position for position, process in running.items() if process.connection in ready or process.deadline <= now]


def _broken_off(progress: Progress, failure: Failure) -> Verdict:
    """Return the verdict of a test that could not begin or go on."""
    if failure.kind is FailureKind.DOES_NOT_LOAD:
        return Verdict(with_remaining_stages((), progress.stages), failure)
    current = StageResult(progress.stages[len(progress.finished)], StageStatus.FAILED, progress.runs)
    return Verdict(with_remaining_stages((*progress.finished, current), progress.stages), failure)
