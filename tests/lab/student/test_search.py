"""The search finds every planted mistake, says where it goes wrong, and blames no right solution."""

import pytest

from swarmtui.lab.student.failures import FailureKind
from swarmtui.lab.student.records import StageStatus
from swarmtui.lab.student.runs import Outcome
from swarmtui.lab.student.scripted import ScriptedRun
from swarmtui.lab.student.stages import STAGES
from swarmtui.lab.student.suspects import find_suspects
from tests.lab.student.mistakes import MISTAKES, VARIANTS, edited_solution, stage_of
from tests.lab.student.programs import examine, loaded, search, short_stages

ELECTIONS, REPLICATION, CRASHES = STAGES


@pytest.mark.slow
@pytest.mark.parametrize("name", MISTAKES)
def test_each_mistake_is_found(name):
    assert isinstance(search(edited_solution(MISTAKES[name]), stage_of(name)), Outcome)


@pytest.mark.release
@pytest.mark.parametrize("name", MISTAKES)
def test_each_mistake_is_found_on_ten_seeds(name):
    results = {seed: search(edited_solution(MISTAKES[name]), stage_of(name), seed=seed) for seed in range(1, 11)}
    assert [seed for seed, result in results.items() if not isinstance(result, Outcome)] == []


@pytest.mark.release
@pytest.mark.parametrize("name", MISTAKES)
def test_the_run_of_each_mistake_is_short_and_has_a_step_to_look_at(name):
    verdict = examine(edited_solution(MISTAKES[name]), [stage_of(name)])
    assert 0 < len(verdict.played) <= 45
    assert find_suspects(verdict.played) or verdict.failure.traceback


@pytest.mark.slow
@pytest.mark.parametrize("name", VARIANTS)
def test_a_right_solution_passes_a_short_test(name):
    assert examine(edited_solution(VARIANTS[name]), short_stages(50)).failure is None


@pytest.mark.release
@pytest.mark.parametrize("name", VARIANTS)
def test_a_right_solution_passes_the_whole_test(name):
    verdict = examine(edited_solution(VARIANTS[name]))
    assert [stage.status for stage in verdict.stages] == [StageStatus.PASSED] * 3


@pytest.mark.parametrize(
    ("name", "kind", "moves", "remark"),
    [
        ("votes-twice", FailureKind.ELECTION_SAFETY, 6, "in this term, and changes voted_for to"),
        ("refusal-counted-as-vote", FailureKind.ELECTION_SAFETY, 6, "becomes leader on a reply that refuses"),
        ("follower-takes-commands", FailureKind.LOG_MATCHING, 2, "although it is not the leader"),
        pytest.param("vote-not-saved", FailureKind.ELECTION_SAFETY, 8, "has not persisted it", marks=pytest.mark.slow),
    ],
)
def test_a_run_is_shortened_and_points_to_the_first_wrong_step(name, kind, moves, remark):
    verdict = examine(edited_solution(MISTAKES[name]), [stage_of(name)])
    assert verdict.failure.kind is kind
    assert len(verdict.played) - 1 == moves
    assert remark in find_suspects(verdict.played)[0].sentences[0]


def test_a_seed_gives_the_same_run_and_another_seed_another():
    source = edited_solution(MISTAKES["votes-twice"])
    first, again, other = (search(source, ELECTIONS, seed=seed).run for seed in (1, 1, 2))
    assert first == again
    assert first != other


def test_a_found_run_is_a_script_that_fails_with_the_mistake_and_not_without_it():
    source = edited_solution(MISTAKES["votes-twice"])
    verdict = examine(source, [ELECTIONS])
    for code, failure in ((source, verdict.failure), (edited_solution([]), None)):
        with loaded(code) as program:
            run = ScriptedRun(program, len(verdict.played[0].nodes))
            for played in verdict.played[1:]:
                run.play(played.move)
        assert run.played[-1].failure == failure


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "statuses"),
    [
        ("def on_client_command", "def unused", ["passed", "failed", "not run"]),
        ("class Raft(Node):", "class Raft(Node):\n    def persist(self): pass", ["passed", "passed", "failed"]),
    ],
)
def test_a_half_written_file_passes_the_stages_that_it_has_code_for(old, new, statuses):
    verdict = examine(edited_solution([(old, new)]), short_stages(25))
    assert [stage.status for stage in verdict.stages] == statuses
