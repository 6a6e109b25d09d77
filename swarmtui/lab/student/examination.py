"""Tests a student's code stage by stage, and stops at the first failure.

The number of runs is fixed, so a seed gives the same verdict on any machine. A time limit can only cut a stage short.
It counts CPU time, so that it does not depend on what else the machine is doing.
"""

import math
import time
from collections.abc import Callable, Sequence

from swarmtui.lab.student.failures import Failure, FailureKind
from swarmtui.lab.student.program import Program
from swarmtui.lab.student.records import Examine, Progress, StageResult, StageStatus, Verdict
from swarmtui.lab.student.repetition import NOT_REPEATABLE, check_repetition
from swarmtui.lab.student.runs import Outcome
from swarmtui.lab.student.scripted import play_as_script
from swarmtui.lab.student.search import Search
from swarmtui.lab.student.shrinking import shortest
from swarmtui.lab.student.stages import STAGES, Stage, with_remaining_stages

RUNS_FACTOR_WITH_LEADS = 4  # right code rarely shows a sign, so the longer search rarely costs it time
SHRINKING_S_MIN = 5.0  # even after the time limit, because a long run explains little
FIRST_REPEATED_RUNS = 20
REPEATED_RUN_INTERVAL = 100


class Examination:
    """One test of a program. `on_progress` is called after every run."""

    def __init__(
        self,
        program: Program,
        request: Examine,
        on_progress: Callable[[Progress], None],
        stages: Sequence[Stage] = STAGES,
    ) -> None:
        self._program = program
        self._seed = request.seed
        self._end = time.process_time() + (math.inf if request.seconds is None else request.seconds)
        self._on_progress = on_progress
        own_count = sum(issubclass(program.raft, stage.base) for stage in stages)
        names = [stage.name for stage in stages]
        count = names.index(request.last_stage) + 1 if request.last_stage else own_count
        self._stages = stages[:count]
        self._names = tuple(names[: max(count, own_count)])
        self._finished: tuple[StageResult, ...] = ()
        if request.only_stage is not None:
            self._stages = stages[: request.only_stage + 1]
            self._finished = tuple(StageResult(name, StageStatus.PASSED) for name in names[: request.only_stage])
        self._runs = 0  # of the current stage

    def verdict(self) -> Verdict:
        for stage in self._stages[len(self._finished) :]:
            found = self.search(stage) if issubclass(self._program.raft, stage.base) else self._missing(stage)
            if isinstance(found, Outcome):
                return self._shortened(stage, found)
            if isinstance(found, Failure):
                return Verdict(self._results_with_failure(stage), found)
            self._finished += (StageResult(stage.name, found, self._runs),)
        return Verdict(with_remaining_stages(self._finished, self._names))

    def _missing(self, stage: Stage) -> Failure:
        self._runs = 0
        return Failure(FailureKind.NOT_WRITTEN, f"The stage {stage.name} needs: class Raft({stage.base.__name__})")

    def search(self, stage: Stage) -> Outcome | Failure | StageStatus:
        """Return a run that fails, a failure that no single run shows, or how the stage has ended without either."""
        search = Search(self._program, stage, f"{self._seed} {stage.name}")
        deadline = self._deadline(stage)
        planned_runs = stage.runs
        self._runs = 0
        self._on_progress(Progress(self._names, self._finished, 0, planned_runs))
        while self._runs < planned_runs:
            outcome = search.play_next_run()
            self._runs += 1
            is_sample = self._runs <= FIRST_REPEATED_RUNS or self._runs % REPEATED_RUN_INTERVAL == 0
            if (outcome.failure or is_sample) and (failure := check_repetition(self._program, outcome)):
                return failure
            if outcome.failure:
                return outcome
            if search.has_leads:
                planned_runs = stage.runs * RUNS_FACTOR_WITH_LEADS
            self._on_progress(Progress(self._names, self._finished, self._runs, planned_runs))
            if time.process_time() > deadline:
                return StageStatus.CUT_SHORT
        return StageStatus.PASSED

    def _deadline(self, stage: Stage) -> float:
        """Share the time that is left among the stages that are left, so that each of them is tried."""
        now = time.process_time()
        remaining_runs = sum(later.runs for later in self._stages[len(self._finished) :])
        return now + (self._end - now) * stage.runs / remaining_runs

    def _shortened(self, stage: Stage, found: Outcome) -> Verdict:
        progress = Progress(self._names, self._finished, self._runs, self._runs, is_shortening=True)
        deadline = max(self._end, time.process_time() + SHRINKING_S_MIN)

        def has_time() -> bool:
            self._on_progress(progress)
            return time.process_time() < deadline

        best = shortest(self._program, stage, found, f"{self._seed} shorter", has_time)
        results = self._results_with_failure(stage)
        for outcome in (best, found):
            if check_repetition(self._program, outcome):  # shrinking may have found a run that depends on shared state
                continue
            played = play_as_script(self._program, outcome.run).played
            if played[-1].failure:
                return Verdict(results, played[-1].failure, tuple(played))
        return Verdict(results, check_repetition(self._program, found) or NOT_REPEATABLE)

    def _results_with_failure(self, stage: Stage) -> tuple[StageResult, ...]:
        return with_remaining_stages(
            (*self._finished, StageResult(stage.name, StageStatus.FAILED, self._runs)), self._names
        )
