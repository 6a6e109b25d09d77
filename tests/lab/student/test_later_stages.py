"""The stages `clients` and `snapshots` find every planted mistake, and blame no right solution."""

import pytest

from swarmtui.lab.kit import Request
from swarmtui.lab.student.clients import Clients
from swarmtui.lab.student.failures import Failed, FailureKind
from swarmtui.lab.student.records import Answer, StageStatus
from swarmtui.lab.student.report import report_text
from swarmtui.lab.student.runs import Outcome
from swarmtui.lab.student.scripted import ScriptedRun
from swarmtui.lab.student.stages import STAGES
from swarmtui.lab.syntax import InvalidMove
from tests.lab.student.later_mistakes import (
    CLIENT_MISTAKES,
    LATER_VARIANTS,
    SNAPSHOT_MISTAKES,
    edited_whole_solution,
)
from tests.lab.student.mistakes import edited_solution
from tests.lab.student.programs import examine, loaded, search, short_stages

CLIENTS, SNAPSHOTS = STAGES[3:]
PLANTED = [
    *(pytest.param(edits, CLIENTS, id=name) for name, edits in CLIENT_MISTAKES.items()),
    *(pytest.param(edits, SNAPSHOTS, id=name) for name, edits in SNAPSHOT_MISTAKES.items()),
]
COMMIT_A = "timeout n1; settle; append n1 c1; timeout n1; settle"


def play_history(history: str) -> None:
    """Play events such as `c1 append`, `c1 read` and `c1 hears a b`. The words are a, b and so on."""
    clients = Clients()
    for event in history.split(";"):
        client, verb, *text = event.split()
        if verb == "hears":
            clients.check_answer(Answer("n1", clients.earlier_request(client), tuple(text)))
        else:
            clients.new_request(client, is_read=verb == "read")


@pytest.mark.parametrize(
    "history",
    [
        "c1 append; c2 append; c1 hears b a; c2 hears b",
        "c1 append; c2 read; c1 hears a; c2 hears",
        "c1 append; c2 read; c2 hears a",
        "c1 append; c1 hears a; c2 append; c2 hears a b; c1 hears a",
        "c1 read; c1 hears; c2 append; c2 hears a; c1 hears a",
    ],
)
def test_a_linearizable_history_is_accepted(history):
    play_history(history)


@pytest.mark.parametrize(
    ("history", "kind", "text"),
    [
        ("c1 append; c1 hears a a", FailureKind.EXACTLY_ONCE, "has a twice"),
        ("c1 append; c1 hears a; c2 read; c2 hears", FailureKind.LINEARIZABILITY, "was first sent"),
        ("c1 append; c2 read; c2 hears a; c3 read; c3 hears", FailureKind.LINEARIZABILITY, "was first sent"),
        ("c1 append; c2 append; c1 hears a; c2 hears b", FailureKind.LINEARIZABILITY, "Neither text"),
        ("c1 append; c2 append; c1 hears a b", FailureKind.LINEARIZABILITY, "does not end with a"),
        ("c1 read; c1 hears a", FailureKind.LINEARIZABILITY, "no client sent"),
    ],
)
def test_another_history_is_refused(history, kind, text):
    with pytest.raises(Failed, match=text) as raised:
        play_history(history)
    assert raised.value.failure.kind is kind


def test_an_answer_to_a_request_that_nobody_sent_is_refused():
    with pytest.raises(Failed, match="no client has sent"):
        Clients().check_answer(Answer("n1", Request("c9", 1, None), ()))


@pytest.mark.slow
@pytest.mark.parametrize(("edits", "stage"), PLANTED)
def test_each_mistake_is_found(edits, stage):
    assert isinstance(search(edited_whole_solution(edits), stage), Outcome)


@pytest.mark.release
@pytest.mark.parametrize(("edits", "stage"), PLANTED)
def test_each_mistake_is_found_on_five_seeds(edits, stage):
    results = {seed: search(edited_whole_solution(edits), stage, seed=seed) for seed in range(1, 6)}
    assert [seed for seed, result in results.items() if not isinstance(result, Outcome)] == []


@pytest.mark.slow
@pytest.mark.parametrize("name", LATER_VARIANTS)
def test_a_right_solution_passes_a_short_test(name):
    verdict = examine(edited_whole_solution(LATER_VARIANTS[name]), short_stages(40))
    assert [stage.status for stage in verdict.stages] == [StageStatus.PASSED] * 5


@pytest.mark.release
@pytest.mark.parametrize("name", LATER_VARIANTS)
def test_a_right_solution_passes_the_whole_test(name):
    verdict = examine(edited_whole_solution(LATER_VARIANTS[name]))
    assert [stage.status for stage in verdict.stages] == [StageStatus.PASSED] * 5


@pytest.mark.slow
def test_the_report_of_a_stale_read_has_both_answers():
    verdict = examine(edited_whole_solution(CLIENT_MISTAKES["leader-reads-locally"]), [CLIENTS])
    assert verdict.failure.kind is FailureKind.LINEARIZABILITY
    assert '(read) with ""' in verdict.failure.detail
    assert '(append a) with "a"' in verdict.failure.detail
    assert "Section 8 requires" in report_text("my_raft.py", 1, verdict)


def play(source: str, moves: str):
    with loaded(source) as program:
        run = ScriptedRun(program, 3)
        for move in moves.split(";"):
            run.play(move.strip())
    return run.played


def test_a_follower_gets_a_snapshot_and_answers_a_repeated_request_from_its_sessions():
    behind = f"partition n3; {COMMIT_A}; compact n1; heal; timeout n1; settle; crash n1; crash n3; restart n3"
    played = play(edited_whole_solution([]), f"{behind}; timeout n3; settle; retry n3 c1; calm clients")
    assert [move.refusal or move.failure for move in played if move.refusal or move.failure] == []
    assert played[-1].nodes["n3"].snapshot_index == 1
    steps = [step for move in played for step in move.steps]
    assert {(answer.node, answer.text) for step in steps for answer in step.answers} == {("n1", ("a",)), ("n3", ("a",))}
    assert [remark for step in steps for remark in step.remarks] == []


@pytest.mark.parametrize(
    ("old", "new", "text"),
    [
        ("tuple(self.sessions.items())", "self.sessions", "a value that cannot change"),
        ("self.answer(request, result)", "self.answer(request, 'a')", "a tuple of words"),
        ("self.answer(request, result)", "self.answer(request.client, result)", "the client's Request"),
        ("self.snapshot = Snapshot(index, term,", "self.snapshot = (index, term,", "a Snapshot(index, term, data)"),
        ("Snapshot(index, term,", "Snapshot(index + 1, term,", "no entry 2 is committed"),
        ("[Entry(term), *self.entries_after(index)]", "self.entries_after(index)", "does not begin with Entry(1)"),
    ],
)
def test_a_beginners_mistake_is_named(old, new, text):
    assert text in play(edited_whole_solution([(old, new)]), f"{COMMIT_A}; compact n1")[-1].failure.detail


@pytest.mark.parametrize("move", ["append n1", "retry n1 c1", "compact n1", "calm clients"])
def test_a_file_of_three_stages_has_no_later_move(move):
    with pytest.raises(InvalidMove, match="not a subclass"):
        play(edited_solution([]), move)


def test_a_file_of_three_stages_may_use_the_later_names_for_itself():
    own = "self.snapshot = self.answer = self.on_request = self.on_compact = []"
    verdict = examine(edited_solution([("self.votes = set()", f"self.votes = set(); {own}")]), short_stages(10))
    assert [stage.status for stage in verdict.stages] == [StageStatus.PASSED] * 3


def test_seconds_count_only_cpu_time(monkeypatch):
    monkeypatch.setattr("time.process_time", lambda: 0.0)
    verdict = examine(edited_solution([]), short_stages(10), seconds=1e-9)
    assert [stage.status for stage in verdict.stages] == [StageStatus.PASSED] * 3
