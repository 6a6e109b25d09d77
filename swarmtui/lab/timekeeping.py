"""Makes the moves that a run's clock says are due."""

from contextlib import suppress

from swarmtui.lab.base_run import BaseRun
from swarmtui.lab.clock import Due, EventKind
from swarmtui.lab.syntax import InvalidMove, Timer

IDLE_ROUNDS_KEPT = 4
COUNTING_ROUNDS_KEPT = 40  # if only a student's own variables change, which may count up to an action
ROUND_MOVES_MAX = 100


def pass_time(run: BaseRun, time_ms: float) -> float:
    """Make the moves that are due within this time, up to a new violation. Return the time since the last of them."""
    if run.clock is None:
        run.make_move("wait 0")
    violations = run.violations
    while run.clock and (due := run.clock.next_due) and run.violations == violations:
        if due.left_ms > time_ms:
            return time_ms
        time_ms -= due.left_ms
        if due.kind is EventKind.HEARTBEAT:
            _take_back_idle_round(run, _move_for(run, due))
        run.make_move(_move_for(run, due))
    return 0


def _move_for(run: BaseRun, due: Due) -> str:
    if isinstance(due.subject, int):
        return f"deliver {run.message_name(due.subject)}"
    if due.subject not in run.leaders:
        return f"timeout {due.subject}"
    return f"timeout {due.subject} {Timer.HEARTBEAT if due.kind is EventKind.HEARTBEAT else Timer.ELECTION}"


def _take_back_idle_round(run: BaseRun, heartbeat: str) -> None:
    """Go back by one round of heartbeats if the last few have changed nothing, so that an idle run does not grow."""
    end = run.position
    lengths = range(1, min(ROUND_MOVES_MAX, end // IDLE_ROUNDS_KEPT) + 1)
    length = next((length for length in lengths if run.steps[end - length].move == heartbeat), 0)
    if not length or not run.has_same_state(end - length, end):
        return
    if any(step.line or not step.move.startswith(("deliver ", "timeout ")) for step in run.steps[end - length : end]):
        return
    if run.has_same_own_variables(end - length, end):
        sentences = [played.sentence for played in run.played[end - length * IDLE_ROUNDS_KEPT :]]
        is_idle = sentences == sentences[:length] * IDLE_ROUNDS_KEPT
    else:
        starts = range(end - length * COUNTING_ROUNDS_KEPT, end, length)
        is_idle = starts[0] > 0 and all(run.has_same_state(start, end) for start in starts)
    if is_idle:
        run.go_to(end - length)


def make_move_after(run: BaseRun, waited_ms: float, move: str) -> None:
    """Make a move between two that are due. Raises InvalidMove, and then no time has passed."""
    if waited_ms < 1:
        run.make_move(move)
        return
    run.make_move(f"wait {int(waited_ms)}")
    try:
        run.make_move(move)
    except InvalidMove:
        run.take_back()
        raise


def expire_timers_together(run: BaseRun) -> None:
    """Expire all election timers at the same moment, which splits the vote."""
    run.make_move("tie")
    assert run.clock is not None
    for id in run.clock.elections:
        with suppress(InvalidMove):  # a student's code has failed
            run.make_move(_move_for(run, Due(0, EventKind.ELECTION, id)))
