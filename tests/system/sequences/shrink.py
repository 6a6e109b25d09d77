"""Shortens a failing sequence by leaving out moves, options, projects and services for as long as it still fails."""

from collections.abc import Callable, Iterator
from dataclasses import replace

from tests.system.sequences.model import Unspecified
from tests.system.sequences.projects import Files
from tests.system.sequences.sequence import Move, Step, steps_of
from tests.system.sequences.steps import User

STEPS_MAX = 500  # of all candidates together, which take about a minute


def shrink(steps: list[Step], still_fails: Callable[[list[Step]], bool]) -> list[Step]:
    """Return the shortest sequence found. The model is applied again to each candidate, and the last move stays."""
    all_files = [project.files for project in steps[0].projects.values()]
    moves = [step.move for step in steps[1:]]
    steps_left = STEPS_MAX

    def attempt(new_files: list[Files], new_moves: list[Move]) -> None:
        nonlocal all_files, moves, steps_left
        try:
            candidate = steps_of(new_files, new_moves)
        except Unspecified:
            return
        steps_left -= len(candidate)
        if steps_left >= 0 and still_fails(candidate):
            all_files = new_files
            moves = new_moves

    for other in all_files[1:]:
        kept = [files for files in all_files if files is not other]
        if other.directory != moves[-1].directory:
            attempt(kept, [move for move in moves if move.directory != other.directory])
    for kept_moves in (2, 5):  # Most faults need only the first `up` and the last few moves.
        if len(moves) > 2 * kept_moves:
            attempt(all_files, [Move(User.up, (), {}), *moves[-kept_moves:]])
    for size in (16, 8, 4, 2, 1, 1):
        for start in range(len(moves) - 1 - size, -1, -size):
            attempt(all_files, moves[:start] + moves[start + size :])
    for index in range(len(moves)):
        for simpler in _simpler_moves(moves[index]):
            attempt(all_files, [*moves[:index], simpler, *moves[index + 1 :]])
    for name in all_files[0].services:
        if name != "web":
            attempt([all_files[0].without(name), *all_files[1:]], moves)
    return steps_of(all_files, moves)


def _simpler_moves(move: Move) -> Iterator[Move]:
    """Yield the move without its kill, its options and both."""
    if move.kill:
        yield replace(move, kill=None)
    if any(move.options.values()):
        yield replace(move, options={})
        if move.kill:
            yield replace(move, options={}, kill=None)
