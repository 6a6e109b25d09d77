"""Beginners' code gets a plain answer, with a traceback of only its own lines."""

import pytest

from swarmtui.lab.student import calm, supervision
from swarmtui.lab.student.failures import Failed, FailureKind
from swarmtui.lab.student.scripted import ScriptedRun
from tests.lab.student.mistakes import L2, L3, L4, edited_solution
from tests.lab.student.programs import examine, loaded, short_stages

CLASS = "class Raft(Node):"
START = "self.votes = set()"
REPLY = "self.send(sender, RequestVoteReply(self.current_term, granted))"
APPEND = "self.log.append(Entry(self.current_term, command))"
APPLY = "self.apply(self.last_applied, self.log[self.last_applied].command)"


@pytest.mark.parametrize(
    ("old", "new", "answer", "line"),
    [
        (START, "self.votes = set(", "SyntaxError: '(' was never closed", "self.votes = set("),
        (CLASS, f"import numpie\n{CLASS}", "ModuleNotFoundError: No module named 'numpie'", "import numpie"),
        (CLASS, f"exit()\n{CLASS}", "The file raises SystemExit", "exit()"),
        (CLASS, "class MyRaft(Node):", "The file has no class Raft", None),
        (CLASS, "class Raft:", "Raft is not a subclass", None),
        ("on_message(self, sender, message)", "on_message(self, message)", "on_message(self, sender, message)", None),
        ("def on_start", "async def on_start", "on_start may not use async", None),
    ],
)
def test_a_file_that_does_not_load(old, new, answer, line):
    with pytest.raises(Failed) as caught, loaded(edited_solution([(old, new)])):
        pass
    failure = caught.value.failure
    assert failure.kind is FailureKind.DOES_NOT_LOAD
    assert answer in failure.detail
    assert [own.text for own in failure.traceback] == ([line] if line else [])


@pytest.mark.parametrize(
    ("old", "new", "kind", "answer"),
    [
        ("def on_election_timeout", "def unused", "Not written yet", "write on_election_timeout"),
        ("def on_election_timeout", "def on_election_timout", "Not written yet", "If on_election_timout is meant"),
        (CLASS, f"{CLASS}\n    def __init__(self, *arguments): pass", "Exception", "Remove your __init__"),
        (START, "self.curent_term", "Exception", "Did you mean"),
        (START, "self.on_start()", "Exception", "RecursionError"),
        (START, "self.send(self.id, None)", "Exception", "not one of self.peers"),
        (START, "self.role = 'Leader'", "Wrong type", "sets self.role to 'Leader'"),
        (START, "self.log = None", "Wrong type", "sets self.log to None"),
        (START, f"{START}; self.log = []", "Log Matching", "removes or changes log[0]"),
        (START, f"{START}; self.log = []; self.persist(); self.log = [Entry(0)]", "Wrong type", "persists a log"),
        (REPLY, "self.send(sender, granted)", "Wrong type", "It must be a RequestVote, a RequestVoteReply"),
        (REPLY, "self.send(sender, RequestVoteReply(granted, 1))", "Wrong type", "It must be an int"),
        (REPLY, "self.send(sender, RequestVoteReply(1, None))", "Wrong type", "vote_granted = None"),
        (APPEND, "self.log.append(command)", "Wrong type", "stores an entry that is 'x=1'"),
        (APPEND, "self.log.append(Entry(command, 1))", "Wrong type", "an Entry with term = 'x=1'"),
        (APPLY, "self.apply(self.last_applied, self.log[1])", "Wrong type", "calls apply with a command that is"),
        (REPLY, f"while True: {REPLY}", "Too many messages", "more than 1000 messages in one step"),
    ],
)
def test_a_mistake_in_using_the_kit(old, new, kind, answer):
    failure = examine(edited_solution([(old, new)]), short_stages(10)).failure
    assert failure.kind == kind
    assert answer in failure.detail


def test_a_traceback_has_only_the_students_lines():
    source = edited_solution([(REPLY, "self.send('n9', request)")])
    failure = examine(source).failure
    assert [(line.function, line.text) for line in failure.traceback] == [
        ("on_message", "self.on_request_vote(sender, message)"),
        ("on_request_vote", "self.send('n9', request)"),
    ]
    assert source.splitlines()[failure.traceback[-1].number - 1].strip() == "self.send('n9', request)"


@pytest.mark.slow
def test_an_endless_loop_is_ended_even_if_it_catches_exceptions():
    loop = f"while True:{L3}try:{L4}print('waiting'){L3}except Exception:{L4}pass"
    failure = examine(edited_solution([(REPLY, loop)])).failure
    assert failure.kind is FailureKind.ENDLESS_LOOP
    assert failure.traceback[-1].function == "on_request_vote"


@pytest.mark.slow
def test_messages_that_multiply_are_a_flood(monkeypatch):
    monkeypatch.setattr(calm, "EVENTS_MAX", 2000)
    guard = "def on_append_reply(self, sender, reply):"
    source = edited_solution([(guard, f"{guard}{L2}if self.role is Role.LEADER: self.on_heartbeat_timeout()")])
    with loaded(source) as program:
        failure = ScriptedRun(program, 3).play("calm").failure
    assert failure.kind is FailureKind.FLOOD


def test_a_flood_of_output_is_cut():
    with loaded(edited_solution([(REPLY, f"for line in range(5000): print(line, '\\x1b[2J'){L2}{REPLY}")])) as program:
        run = ScriptedRun(program, 3)
        run.play("timeout n1")
        [step] = run.play("deliver n1>n2").steps
    assert step.printed[0] == "0 "
    assert step.printed[supervision.PRINTED_LINES_MAX :] == ("(this step prints too much, so the rest is not shown)",)


@pytest.mark.parametrize(
    ("definition", "votes", "name"),
    [
        (f"{CLASS}\n    shared = set()", "self.shared", "Raft.shared"),
        (f"shared = set()\n{CLASS}", "shared", "shared"),
        (f"def get(votes=set()): return votes\n{CLASS}", "get()", "a default argument of get"),
    ],
)
def test_state_that_the_nodes_share_is_named(definition, votes, name):
    election = ("self.votes = {self.id}", f"self.votes = {votes}; self.votes.clear(); self.votes.add(self.id)")
    failure = examine(edited_solution([(CLASS, definition), election])).failure
    assert failure.kind is FailureKind.SHARED_STATE
    assert f"All nodes share {name}," in failure.detail


def test_a_shared_variable_that_changes_nothing_is_allowed():
    edits = [(CLASS, f"trace = []\n{CLASS}"), (REPLY, f"trace.append(sender); print(len(trace)); {REPLY}")]
    assert examine(edited_solution(edits), short_stages(5)).failure is None


@pytest.mark.parametrize(
    "line", ["self.current_term += time.time_ns()", "self.peers = random.sample(self.peers, len(self.peers))"]
)
def test_code_whose_runs_do_not_repeat_is_told_so(line):
    edits = [(CLASS, f"import random, time\n{CLASS}"), ("self.current_term += 1", f"self.current_term += 1; {line}")]
    assert examine(edited_solution(edits)).failure.kind is FailureKind.NOT_REPEATABLE
