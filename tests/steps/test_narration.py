"""Each sentence gives the rule of Figure 2 that decided the step."""

import re

import pytest

from swarmtui.steps.narration import narrate
from swarmtui.steps.step import Role
from swarmtui.steps.words import fields_of
from tests.console.support.lab_steps import ELECTION, OVERWRITE, lab_history

LONGER_LOG = f"{ELECTION}; write n1; deliver n1>n2; drop all; timeout n3"


@pytest.mark.parametrize(
    ("moves", "fields", "sentence"),
    [
        (
            "timeout n1; deliver n1>n2",
            "term=2 lastLogIndex=1 lastLogTerm=1 candidateId=n1",
            "votes for n1: votedFor names no other node",
        ),
        ("timeout n1; timeout n3; deliver n1>n2; deliver n3>n2", "", "because it already voted for n1 in term 2"),
        (f"{LONGER_LOG}; deliver n3>n2", "", "its own log is longer: it ends at 4, and the candidate's at 3"),
        (
            "partition n3; timeout n1; settle; heal; timeout n3; timeout n3; drop n3>n2; deliver n3>n2",
            "",
            "its own log ends in term 2, and the candidate's in the older term 1",
        ),
        ("timeout n1; deliver n1>n2; deliver n2>n1", "term=2 voteGranted=true", "2 of 5 votes is not a majority"),
        (
            f"{ELECTION}; write n1 blue; deliver n1>n2",
            "term=2 prevLogIndex=3 prevLogTerm=2 entries=[4/t2] leaderCommit=3 leaderId=n1",
            "n2 appends entry 4 (x=blue), because its entry 3 has term 2, as prevLogTerm says",
        ),
        (
            f"{ELECTION}; write n1; deliver n1>n2; deliver n2>n1",
            "term=2 success=true matchIndex=4",
            "knows of only 2 of 5 copies on disk",
        ),
        (f"{ELECTION}; write n1; drop n1>n2; write n1; deliver n1>n2", "", "because it has no entry 4 (prevLogIndex)"),
        (f"{ELECTION}; write n1; timeout n2; deliver n1>n2", "", "term 2 is older than its own term 3"),
    ],
)
def test_the_last_message_of_a_run_has_its_fields_and_its_reason(moves, fields, sentence):
    history = lab_history(moves)
    step = history.steps[-1]
    assert fields in " ".join(fields_of(step.received))
    assert sentence in narrate(step, history.state_before(step), history.entries)


SPLIT = "timeout n1; timeout n2; deliver n1>n3; deliver n1>n4; deliver n3>n1; deliver n4>n1; settle"
TWICE = "timeout n1; deliver n1>n2; duplicate n2>n1; deliver n2>n1; deliver n2>n1; settle"
WORDS_FOR_ROLE = {
    Role.FOLLOWER: "becomes a follower|steps down|gives up",
    Role.CANDIDATE: "starts term",
    Role.LEADER: "becomes leader|leads term",
}


@pytest.mark.parametrize("moves", [SPLIT, TWICE, OVERWRITE, "timeout n1; timeout n2; timeout n3; settle"])
def test_a_sentence_names_each_change_of_role_and_counts_only_a_new_vote(moves):
    history = lab_history(moves)
    for step in history.steps:
        before = history.state_before(step) if step.state else None
        if before is None:
            continue
        sentence = narrate(step, before, history.entries)
        if step.state.role != before.role:
            assert re.search(WORDS_FOR_ROLE[step.state.role], sentence)
        if step.state.role == before.role == Role.CANDIDATE:
            has_new_vote = len(step.state.votes) > len(before.votes)
            assert bool(re.search(r"counts n\d's vote", sentence)) == has_new_vote
