"""Loads students' files into the test's own process, which is faster than starting one for each."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from swarmtui.lab.student.examination import Examination
from swarmtui.lab.student.program import Program
from swarmtui.lab.student.records import Examine, Verdict
from swarmtui.lab.student.stages import STAGES
from swarmtui.lab.student.supervision import Supervisor


@contextmanager
def loaded(source: str) -> Iterator[Program]:
    with TemporaryDirectory() as directory:
        path = Path(directory, "my_raft.py")
        path.write_text(source)
        supervisor = Supervisor(str(path))
        with supervisor.watching():
            yield Program(supervisor)


def examine(source: str, *, seed: int = 1, runs: int | None = None) -> Verdict:
    """Test the code as `lab test` does, or with only `runs` runs in each stage."""
    stages = [stage._replace(runs=runs or stage.runs) for stage in STAGES]
    with loaded(source) as program:
        return Examination(program, Examine(seed, None), lambda progress: None, stages).verdict()
