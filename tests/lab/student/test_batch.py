"""A file's verdict does not depend on how many cores test its stages."""

import os

import pytest

from swarmtui.lab.student.batch import examine_files
from swarmtui.lab.student.records import Examine
from tests.lab.student.mistakes import MISTAKES, edited_solution, stage_of

FIRST_WITH_WRITES = next(edits for name, edits in MISTAKES.items() if stage_of(name).name == "replication")
EXITS_AT_A_WRITE = "\n\nimport os\nRaft.on_client_command = lambda self, command: os._exit(0)\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "last_stage", "statuses"),
    [
        pytest.param(edited_solution([]), "elections", ["passed", "not run", "not run"], id="ends early"),
        pytest.param(edited_solution(FIRST_WITH_WRITES), None, ["passed", "failed", "not run"], id="fails"),
        pytest.param(edited_solution([]) + EXITS_AT_A_WRITE, None, ["passed", "failed", "not run"], id="exits"),
    ],
)
def test_three_cores_give_the_verdict_of_one(tmp_path, monkeypatch, source, last_stage, statuses):
    path = tmp_path / "my_raft.py"
    path.write_text(source)
    verdicts = []
    for cores in (1, 3):
        monkeypatch.setattr(os, "process_cpu_count", lambda cores=cores: cores)
        *_, (_, verdict) = examine_files([path], Examine(seed=1, seconds=None, last_stage=last_stage))
        verdicts.append(verdict)
    assert [stage.status for stage in verdicts[0].stages] == statuses
    assert verdicts[0] == verdicts[1]
