"""A script's moves on a student's code, and what each of them records."""

import pytest

from swarmtui.lab.kit import RequestVoteReply, Role
from swarmtui.lab.student.records import PlayedMove
from swarmtui.lab.student.scripted import ScriptedRun
from swarmtui.lab.syntax import InvalidMove
from tests.lab.student.mistakes import MISTAKES, Edits, edited_solution
from tests.lab.student.programs import loaded

ELECT_N1 = "timeout n1; settle"


def play(moves: str, edits: Edits | None = None) -> list[PlayedMove]:
    with loaded(edited_solution(edits or [])) as program:
        run = ScriptedRun(program, 3)
        return [run.play(move.strip()) for move in moves.split(";")]


def test_a_step_has_what_the_node_received_sent_printed_and_keeps():
    edits = [("if granted:", "print('granted:', granted); self.asked_by = [sender]\n        if granted:")]
    [step] = play("timeout n1; deliver n1>n2", edits)[-1].steps
    assert (step.node, step.received.sender) == ("n2", "n1")
    assert [(sent.target, sent.message) for sent in step.sent] == [("n1", RequestVoteReply(1, True))]
    assert (step.before.voted_for, step.after.voted_for, step.after.disk.voted_for) == (None, "n1", "n1")
    assert step.after.variables == {"votes": "set()", "asked_by": "['n1']"}
    assert step.printed == ("granted: True",)
    assert list(step.lines) == ["on_message", "on_request_vote", "last_index"]


def test_a_write_is_applied_by_all_and_survives_a_restart():
    nodes = play(f"{ELECT_N1}; write n1 a; timeout n1; settle; timeout n1; settle; crash n3; restart n3")[-1].nodes
    assert [state.applied for state in nodes.values()] == [("x=a",), ("x=a",), ()]
    assert nodes["n3"].log == nodes["n1"].log


def test_a_partition_loses_messages_when_they_are_sent_and_when_they_arrive():
    played = play("timeout n1; partition n2; deliver n1>n2; timeout n2; heal; timeout n2")
    assert [loss.cause for loss in played[2].lost] == ["partitioned"]
    assert [sent.loss for sent in played[3].steps[0].sent] == ["partitioned"] * 2
    assert [sent.loss for sent in played[5].steps[0].sent] == [""] * 2


def test_a_message_can_be_named_by_the_move_that_sent_it():
    [step] = play("timeout n1; timeout n1; duplicate n1>n2@2; drop n1>n2@2; deliver n1>n2@2")[-1].steps
    assert step.received.message.term == 2


def test_calm_elects_a_leader_whose_command_all_apply():
    nodes = play("partition n1; crash n2; crash n3; calm write")[-1].nodes
    assert [state.role for state in nodes.values()].count(Role.LEADER) == 1
    assert [state.applied for state in nodes.values()] == [("x=1",), ("x=1",), ()]


@pytest.mark.parametrize(
    ("moves", "refusal"),
    [
        ("deliver n1>n2@1", "no message 'n1>n2@1' is in flight"),
        ("timeout n1 heartbeat", "n1 has no heartbeat timer"),
        ("crash n1; write n1", "n1 is down"),
        ("restart n1", "n1 is already running"),
        ("timeout n1; timeout n2; settle; crash n1", "the run has ended with a failure"),
    ],
)
def test_an_impossible_move_is_skipped(moves, refusal):
    last = play(moves, MISTAKES["votes-twice"])[-1]
    assert refusal in last.refusal
    assert last.steps == ()


@pytest.mark.parametrize("move", ["read n1", "timeout n1 soon", "calm 3", "crash n4", "write n1 toolong", "jump"])
def test_a_malformed_move_is_refused(move):
    with pytest.raises(InvalidMove):
        play(move)


def test_the_solution_departs_from_figure_2_in_no_step():
    moves = f"{ELECT_N1}; partition n1; write n1; timeout n2; settle; write n2; crash n3; restart n3; calm write"
    steps = [step for played in play(moves) for step in played.steps]
    assert len(steps) > 50
    assert [remark for step in steps for remark in step.remarks] == []


WRITE = f"{ELECT_N1}; write n1; timeout n1"
OLD_ENTRY = f"{ELECT_N1}; partition n1; write n1; timeout n2; settle"


@pytest.mark.parametrize(
    ("mistake", "moves", "remark"),
    [
        ("own-vote-not-recorded", "timeout n1", "n1 is a candidate, but its voted_for is None."),
        ("append-clears-vote", ELECT_N1, "n2 had voted for n1 in this term, and changes voted_for to None."),
        ("old-vote-counted", "timeout n1; timeout n1; deliver 1; deliver n2>n1", "n1 acts on a message of term 1,"),
        ("leader-keeps-role-in-new-term", f"{ELECT_N1}; timeout n2; deliver n2>n1", "but remains leader."),
        ("only-last-terms-compared", f"{WRITE}; settle; write n1; timeout n2; settle", "less up-to-date than its own"),
        ("always-truncates", f"{ELECT_N1}; timeout n1; write n1; timeout n1; deliver n1>n2@5; settle", "n2 deletes 1/"),
        ("never-truncates", f"{OLD_ENTRY}; write n2; heal; timeout n2; settle", "n1 reports success, but its log"),
        ("match-index-from-own-log", f"{ELECT_N1}; timeout n1; write n1; settle", "more than the reply confirms."),
        ("applies-before-commit", f"{WRITE}; settle", "n2 applies index 1, although its commit_index is 0."),
        ("follower-log-not-saved", f"{WRITE}; settle", "n2 confirms entries that it has not persisted."),
        ("append-does-not-reset-timer", ELECT_N1, "but does not reset its election timer."),
        ("candidate-never-tries-again", "timeout n1", "n1 is a candidate whose election timer is not running."),
        (
            "former-leader-has-no-timer",
            f"{ELECT_N1}; write n1; timeout n1 election; timeout n2; settle",
            "is not running.",
        ),
        ("vote-kept-in-new-term", f"{ELECT_N1}; timeout n2; settle", "keeps its vote for n1 from an earlier term."),
    ],
)
def test_a_departure_from_figure_2_is_noticed(mistake, moves, remark):
    steps = [step for played in play(moves, MISTAKES[mistake]) for step in played.steps]
    assert remark in " ".join(found.sentence for step in steps for found in step.remarks)
