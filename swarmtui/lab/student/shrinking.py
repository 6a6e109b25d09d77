"""Shortens a run that fails, by delta debugging: any simpler run that still fails replaces it."""

import itertools
from collections.abc import Callable, Iterator, Mapping

from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.program import Program
from swarmtui.lab.student.runs import Outcome, Run, replay
from swarmtui.lab.student.search import Search
from swarmtui.lab.student.stages import Stage

# These count calls of the student's handlers. A limit in seconds would make the result depend on the machine.
FIRST_RUN_CALLS_MAX = 400_000
OTHER_RUNS_CALLS_MAX = 100_000
PATIENCE = 0.125  # a wait for progress is the slowest part of a run, so only the result gets the whole of it
SHORT_ENOUGH_MOVES = 10
SMALLEST_SIZE = 3
MOSTLY_SMALL_SIZES = (3, 3, 3, 4, 5)


def shortest(program: Program, stage: Stage, found: Outcome, seed: str, has_time: Callable[[], bool]) -> Outcome:
    """Shrink the run. If it stays long, look for others, because the same mistake often has a shorter run.

    `has_time` is called before every run.
    """
    last_call = program.supervisor.calls + FIRST_RUN_CALLS_MAX

    def may_continue() -> bool:
        return has_time() and program.supervisor.calls < last_call

    best = _shrink(program, found, may_continue)
    last_call = program.supervisor.calls + OTHER_RUNS_CALLS_MAX
    search = Search(program, stage, seed, MOSTLY_SMALL_SIZES)
    while len(best.run.moves) > SHORT_ENOUGH_MOVES and may_continue():
        other = search.play_next_run()
        if other.failure:
            best = min(best, _shrink(program, other, may_continue), key=_complexity)
    confirmed = replay(program, best.run)
    return confirmed if confirmed.failure else found


def _complexity(outcome: Outcome) -> tuple[bool, int, int]:
    """Order runs by how hard they are to follow. One in which time passes has many more steps than moves."""
    run = outcome.run
    copies = sum(move.kind is MoveKind.DELIVER_COPY for move in run.moves)
    return run.goal is not None, len(run.moves) + copies, run.size


def _shrink(program: Program, best: Outcome, may_continue: Callable[[], bool]) -> Outcome:
    while True:
        for run in _simpler_runs(best.run):
            if not may_continue():
                return best
            outcome = replay(program, run, patience=PATIENCE)
            if outcome.failure and _complexity(outcome) < _complexity(best):
                best = outcome
                break
        else:
            return best


def _simpler_runs(run: Run) -> Iterator[Run]:
    """Yield the run without a range of moves, with fewer nodes, with fewer copies, and without two moves."""
    moves = run.moves
    length = len(moves)
    while length:
        for start in range(0, len(moves), length):
            yield run._replace(moves=moves[:start] + moves[start + length :])
        length //= 2
    ids = [f"n{number}" for number in range(1, run.size + 1)]
    for size in range(SMALLEST_SIZE, run.size):
        for kept in itertools.combinations(ids, size):
            yield _renamed(run, dict(zip(kept, ids, strict=False)))
    for position, move in enumerate(moves):
        if move.kind is MoveKind.DELIVER_COPY:
            delivery = move._replace(kind=MoveKind.DELIVER)
            yield run._replace(moves=[*moves[:position], delivery, *moves[position + 1 :]])
    for first, second in itertools.combinations(range(len(moves)), 2):
        yield run._replace(moves=moves[:first] + moves[first + 1 : second] + moves[second + 1 :])


def _renamed(run: Run, names: Mapping[str, str]) -> Run:
    """Rename the nodes, and leave out those that have no new name."""
    moves = []
    for move in run.moves:
        if move.node not in names:
            continue
        node = names[move.node]
        if move.packet is None:
            moves.append(move._replace(node=node))
        elif move.packet.sender in names:
            packet = move.packet._replace(sender=names[move.packet.sender], target=node)
            moves.append(move._replace(node=node, packet=packet))
    return Run(len(names), moves, run.goal)
