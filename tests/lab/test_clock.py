"""The lab's clock, on the Raft core and on a student's code."""

from pathlib import Path

import pytest

from swarmtui.lab.clock import ELECTION_MS, HEARTBEAT_MS
from swarmtui.lab.run import LabRun
from swarmtui.lab.script import Script, parse_script
from swarmtui.lab.student_run import StudentRun
from swarmtui.lab.syntax import InvalidMove
from swarmtui.lab.timekeeping import COUNTING_ROUNDS_KEPT, expire_timers_together, make_move_after, pass_time
from tests.lab.student.mistakes import edited_solution

SECOND_MS = 1000


@pytest.fixture(params=["core", pytest.param("student", marks=pytest.mark.slow)])
def run(request):
    if request.param == "core":
        yield LabRun(Script(nodes=5))
    else:
        with StudentRun(Path(__file__).parent / "student/solution.py", "solution.py", Script(nodes=5)) as student_run:
            yield student_run


def test_the_shortest_timer_expires_first(run):
    pass_time(run, 0)
    timers = run.clock.elections
    assert all(ELECTION_MS[0] <= left_ms <= ELECTION_MS[1] for left_ms in timers.values())
    first = min(timers, key=timers.get)
    assert pass_time(run, timers[first] - 1) == timers[first] - 1
    assert not run.in_flight
    pass_time(run, timers[first])
    assert run.steps[-1].move == f"timeout {first}"


def test_idle_heartbeats_keep_the_leader_and_do_not_lengthen_the_run(run):
    pass_time(run, SECOND_MS)
    leaders = run.leaders
    position = run.position
    pass_time(run, 40 * HEARTBEAT_MS)
    assert len(leaders) == 1
    assert run.leaders == leaders
    assert abs(run.position - position) < 2 * len(run.ids)


@pytest.mark.slow
def test_code_that_counts_its_heartbeats_can_idle_too_but_first_reaches_its_count(tmp_path):
    heartbeat = "def on_heartbeat_timeout(self):"
    counting = f"{heartbeat}\n        self.round = getattr(self, 'round', 0) + 1"
    file = tmp_path / "counting.py"
    file.write_text(edited_solution([(heartbeat, counting)]))
    with StudentRun(file, file.name, Script(nodes=3)) as run:
        pass_time(run, SECOND_MS + COUNTING_ROUNDS_KEPT * HEARTBEAT_MS)
        position = run.position
        pass_time(run, 10 * HEARTBEAT_MS)
        (leader,) = run.leaders
        assert int(run.nodes[leader].variables["round"]) >= COUNTING_ROUNDS_KEPT
        assert abs(run.position - position) < 2 * len(run.ids)


def test_timers_that_expire_together_split_the_vote_until_the_next_term(run):
    pass_time(run, SECOND_MS)
    [(leader, term)] = run.leaders.items()
    run.make_move(f"crash {leader}")
    expire_timers_together(run)
    pass_time(run, ELECTION_MS[0] - 1)
    assert not run.leaders
    assert not run.in_flight
    pass_time(run, SECOND_MS)
    [new_term] = run.leaders.values()
    assert new_term >= term + 2


def test_an_invalid_move_takes_no_time(run):
    waited_ms = pass_time(run, 20)
    clock = run.clock
    with pytest.raises(InvalidMove):
        make_move_after(run, waited_ms, "restart n1")
    assert (run.clock, len(run.steps)) == (clock, 1)
    make_move_after(run, waited_ms, "crash n1")
    assert run.clock.elections["n2"] == clock.elections["n2"] - 20


def test_a_saved_run_has_the_same_moves_and_timers():
    run = LabRun(Script(nodes=5))
    waited_ms = pass_time(run, SECOND_MS)
    [leader] = run.leaders
    make_move_after(run, waited_ms, f"write {leader}")
    run.make_move(f"drop {next(iter(run.in_flight))}")
    make_move_after(run, pass_time(run, SECOND_MS), f"partition {leader}")
    pass_time(run, SECOND_MS)
    again = LabRun(parse_script("run.lab", run.text()))
    again.play_all()
    assert len(run.leaders) == 2
    assert [(move.sentence, move.clock) for move in again.played] == [
        (move.sentence, move.clock) for move in run.played
    ]
