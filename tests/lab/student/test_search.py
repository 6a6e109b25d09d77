"""The search finds every planted mistake, says where it goes wrong, and blames no right solution."""

import difflib
import random

import pytest

from swarmtui.lab.student.failures import FailureKind
from swarmtui.lab.student.records import Evidence, StageStatus
from swarmtui.lab.student.report import report_text
from swarmtui.lab.student.runs import Outcome
from swarmtui.lab.student.scripted import ScriptedRun, play_as_script
from swarmtui.lab.student.search import Search
from swarmtui.lab.student.stages import STAGES
from swarmtui.lab.student.suspects import find_suspects
from tests.lab.student.later_mistakes import LATER_VARIANTS, edited_whole_solution
from tests.lab.student.mistakes import HARMLESS, MISTAKES, VARIANTS, edited_solution, fitting_pairs, planted, stage_of
from tests.lab.student.programs import examine, loaded, search, short_stages

ELECTIONS, REPLICATION, CRASHES = STAGES[:3]
HARMFUL_PAIRS = [pair for pair in fitting_pairs() if pair not in HARMLESS]


@pytest.mark.slow
@pytest.mark.parametrize("name", MISTAKES)
def test_each_mistake_is_found(name):
    assert isinstance(search(edited_solution(MISTAKES[name]), stage_of(name)), Outcome)


@pytest.mark.slow
@pytest.mark.parametrize(("variant", "mistake"), random.Random(1).sample(HARMFUL_PAIRS, 20))
def test_a_mistake_is_found_in_another_style(variant, mistake):
    assert isinstance(search(planted(variant, mistake), stage_of(mistake)), Outcome)


@pytest.mark.parametrize(
    ("variant", "mistake"),
    [
        ("retries-only-with-heartbeats", "commits-old-terms"),
        ("solution", "half-is-a-majority"),
        ("solution", "refused-vote-resets-timer"),
        ("solution", "old-leader-resets-timer"),
    ],
)
def test_the_search_has_slow_retries_four_nodes_and_repeated_requests(variant, mistake):
    assert isinstance(search(planted(variant, mistake), stage_of(mistake)), Outcome)


def test_a_report_that_knows_only_a_symptom_names_no_lines():
    verdict = examine(edited_solution(MISTAKES["own-copy-not-counted"]), [REPLICATION])
    report = report_text("my_raft.py", 1, verdict)
    assert "has not committed" in report
    assert "That is only a symptom" in report
    assert "lines that ran" not in report


def changed_functions(source: str) -> set[str]:
    """Return the names of the functions in which the source differs from the solution."""
    changed = set()
    function = ""
    for line in difflib.ndiff(edited_solution([]).splitlines(), source.splitlines()):
        if " def " in line:
            function = line.split("def ")[1].partition("(")[0]
        if line.startswith(("+", "-")):
            changed.add(function)
    return changed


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
    suspects = find_suspects(verdict.played)
    assert suspects or verdict.failure.traceback
    if suspects and suspects[0].is_cause:
        assert suspects[0].step.lines.keys() & changed_functions(edited_solution(MISTAKES[name]))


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


@pytest.mark.slow
@pytest.mark.parametrize("name", [*VARIANTS, *(f"whole-{name}" for name in LATER_VARIANTS)])
def test_no_step_of_a_right_solution_counts_as_a_cause(name):
    is_whole = name not in VARIANTS
    source = (
        edited_whole_solution(LATER_VARIANTS[name.removeprefix("whole-")])
        if is_whole
        else edited_solution(VARIANTS[name])
    )
    with loaded(source) as program:
        runs = Search(program, STAGES[-1] if is_whole else CRASHES, "1")
        played = [move for _ in range(3) for move in play_as_script(program, runs.play_next_run().run).played]
    remarks = [remark for move in played for step in move.steps for remark in step.remarks]
    assert [remark.sentence for remark in remarks if remark.evidence is Evidence.CAUSE] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("variant", "mistake"),
    [("empty-heartbeats", "candidate-obeys-old-leader"), ("commits-with-heartbeats", "only-last-terms-compared")],
)
def test_a_mistake_is_found_in_a_style_that_needs_more_heartbeats(variant, mistake):
    assert isinstance(search(planted(variant, mistake), stage_of(mistake), seed=3), Outcome)
