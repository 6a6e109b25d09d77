"""Loads students' files into the test's own process, which is faster than starting one for each."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from swarmtui.lab.student.examination import Examination
from swarmtui.lab.student.failures import Failure
from swarmtui.lab.student.program import Program
from swarmtui.lab.student.records import Examine, StageStatus, Verdict
from swarmtui.lab.student.runs import Outcome
from swarmtui.lab.student.stages import STAGES, Stage
from swarmtui.lab.student.supervision import Supervisor


@contextmanager
def loaded(source: str) -> Iterator[Program]:
    with TemporaryDirectory() as directory:
        path = Path(directory, "my_raft.py")
        path.write_text(source)
        supervisor = Supervisor(str(path))
        with supervisor.watching():
            yield Program(supervisor)


def examine(source: str, stages: Sequence[Stage] = STAGES, *, seed: int = 1, seconds: float | None = None) -> Verdict:
    """Test the code as `lab test` does, in these stages."""
    with loaded(source) as program:
        return Examination(program, Examine(seed, seconds), lambda progress: None, stages).verdict()


def search(source: str, stage: Stage, *, seed: int = 1) -> Outcome | Failure | StageStatus:
    """Play the runs that `lab test` plays in this stage, and do not shorten one that fails."""
    with loaded(source) as program:
        return Examination(program, Examine(seed, None), lambda progress: None, [stage]).search(stage)


def short_stages(runs: int) -> list[Stage]:
    return [stage._replace(runs=runs) for stage in STAGES]
