"""A list of moves and a position in it. The cluster is deterministic, so stepping back means playing fewer moves.

A position is the number of moves played. A page is a caption of a scene together with the moves up to the next caption.
Two moves are handled here: `mark` saves the cluster's state, and `rewind` returns to the state that was saved last.
"""

import pickle
from contextlib import suppress

import attrs

from swarmtui.lab.challenges import CHALLENGES
from swarmtui.lab.cluster import LabCluster
from swarmtui.lab.judge import Violation
from swarmtui.lab.moves import InvalidMove, perform
from swarmtui.lab.script import InvalidScript, Script, ScriptStep
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import Cause, Step

MOVES_MAX = 10_000
MARKS_MAX = 100  # limit on `mark` moves, because each keeps a copy of the cluster
# Copies of the cluster get larger as a run gets longer, so checkpoints are dense only near the target position.
NEAR_CHECKPOINT_MOVES = 25
FAR_CHECKPOINT_MOVES = 1000
NEAR_MOVES = 50


@attrs.frozen
class Played:
    """The result of a move. `violations` includes those of earlier moves. `state` is a `LabCluster.state_summary`."""

    sentence: str
    node_steps: tuple[Step, ...]
    stopped: tuple[str, ...]  # the nodes that stopped because one of their own checks failed
    violations: tuple[Violation, ...]
    state: str

    @property
    def outcome(self) -> object:
        """What the user sees of the move's effect, which leaves out what is on the disks or in flight."""
        seen = [(step.received, step.text, sum(sent.is_lost for sent in step.sent)) for step in self.node_steps]
        return seen, self.violations, self.state


class LabRun:
    """A run that can be replayed. `steps` follows the script until the user makes a move of their own."""

    def __init__(self, script: Script) -> None:
        self.script = script
        self.challenge = CHALLENGES.get(script.challenge)
        self.steps = list(script.steps)
        self._reset()

    def _reset(self) -> None:
        self.cluster = LabCluster(self.script.nodes, self.script.without)
        self.played: list[Played] = []
        self._starts = self._take_node_steps()
        # Pickled clusters by position. Pickling is much faster than deepcopy, and the bytes never leave this process.
        self._checkpoints = {0: pickle.dumps(self.cluster)}

    @property
    def position(self) -> int:
        return len(self.played)

    @property
    def violations(self) -> tuple[Violation, ...]:
        return tuple(self.cluster.judge.violations.values())

    @property
    def moves_to_solve(self) -> int | None:
        """The number of moves after which the challenge's goal was reached, if it was."""
        goal = self.cluster.judge.violations.get(self.challenge.harm) if self.challenge else None
        return self.violating_move(goal) if goal else None

    def violating_move(self, violation: Violation) -> int:
        """Return the number of the move that caused the violation, counting from 1."""
        return next(number for number, played in enumerate(self.played, 1) if violation in played.violations)

    def text(self) -> str:
        """Return the script that leads to the current position."""
        return attrs.evolve(self.script, steps=tuple(self.steps[: self.position])).text()

    def make_move(self, move: str) -> None:
        """Make a move, discarding any moves that were undone."""
        self._play(move, self.position + 1)
        self.steps[self.position - 1 :] = [ScriptStep(move)]

    def go_to(self, position: int) -> None:
        """Step back or forward to `position`. Stops and raises InvalidMove at a move that cannot be made."""
        position = max(0, min(position, len(self.steps)))
        if position < self.position:
            self._checkpoints = {
                checkpoint: state for checkpoint, state in self._checkpoints.items() if checkpoint <= position
            }
            nearest = max(self._checkpoints)
            self.cluster = pickle.loads(self._checkpoints[nearest])
            del self.played[nearest:]
        while self.position < position:
            self._play(self.steps[self.position].move, position)

    def history(self) -> tuple[StepHistory, list[int]]:
        """Return the nodes' steps that have led here, and the last of them at each position of the run."""
        steps = list(self._starts)
        ends = [len(steps) - 1]
        length_at_mark = len(steps)
        for move, played in zip(self.steps, self.played, strict=False):
            if move.move == "rewind":
                del steps[length_at_mark:]
            steps += played.node_steps
            ends.append(len(steps) - 1)
            if move.move == "mark":
                length_at_mark = len(steps)
        history = StepHistory()
        history.add_entries(self.cluster.journal.entries.values())
        for step in steps:
            history.add(step)
        return history, ends

    def play_all(self) -> None:
        """Play to the end, but stop before a `rewind` that would undo a violation. Raises InvalidScript."""
        try:
            self.go_to(len(self.steps))
        except InvalidMove as error:
            step = self.steps[self.position]
            if not (self.violations and step.move == "rewind"):
                raise InvalidScript(f"{self.script.name}: line {step.line}: {error}") from None

    def replay_without_rule(self, rule: str) -> Played | None:
        """Replay the moves with this rule off, or with all rules on for "".

        Stop after the first move whose result differs, and return the result that it had before the switch.
        """
        old_results = self.played
        self.script = attrs.evolve(self.script, without=rule)
        self._reset()
        with suppress(InvalidMove):
            for step, played in zip(self.steps, old_results, strict=False):
                self._play(step.move, len(old_results))
                if self.played[-1].outcome != played.outcome:
                    return played
        return None

    def _play(self, move: str, target_position: int) -> None:
        """Play one move and record its result. `target_position`, where playing will stop, spaces the checkpoints."""
        if self.position >= MOVES_MAX:
            raise InvalidMove(f"a run is limited to {MOVES_MAX} moves")
        if move == "mark":
            if len(self._mark_positions()) >= MARKS_MAX:
                raise InvalidMove(f"a script is limited to {MARKS_MAX} marks")
            sentence = self.played[-1].sentence if self.played else ""
        elif move == "rewind":
            sentence = self._rewind()
        else:
            sentence = perform(self.cluster, move)
        stopped = tuple(self.cluster.stopped)
        self.played.append(
            Played(sentence, self._take_node_steps(), stopped, self.violations, self.cluster.state_summary())
        )
        interval = NEAR_CHECKPOINT_MOVES if target_position - self.position < NEAR_MOVES else FAR_CHECKPOINT_MOVES
        if move == "mark" or self.position % interval == 0:
            self._checkpoints[self.position] = pickle.dumps(self.cluster)

    def _take_node_steps(self) -> tuple[Step, ...]:
        """Return the nodes' steps in the move that has just been played, and prepare the cluster for the next."""
        cluster = self.cluster
        steps = tuple(cluster.journal.steps)
        for of_move in (cluster.journal.steps, cluster.results, cluster.stopped):
            of_move.clear()
        return steps

    def _mark_positions(self) -> list[int]:
        """Return the position after each `mark` move so far. Each of these positions has a checkpoint."""
        checkpoints = (position for position in self._checkpoints if position > 0)
        return [position for position in checkpoints if self.steps[position - 1].move == "mark"]

    def _rewind(self) -> str:
        """Restore the state at the last `mark`, so that a scene can show another ending."""
        if self.violations:
            raise InvalidMove("the scene ends at this violation; switch the rule on to see its other ending")
        mark = max(self._mark_positions(), default=None)
        if mark is None:
            raise InvalidMove("rewind needs an earlier mark")
        self.cluster = pickle.loads(self._checkpoints[mark])
        self.cluster.journal.add_note(Cause.NOTE, "", f"back to move {mark}")
        return f"Everything is as it was after move {mark}."

    # ---- pages ----

    @property
    def page_start_positions(self) -> list[int]:
        """The positions at which the script has a caption."""
        return [position for position, step in enumerate(self.script.steps) if step.caption]

    @property
    def scripted_move_count(self) -> int:
        """How many moves were played before the run left the script."""
        pairs = zip(self.steps[: self.position], self.script.steps, strict=False)
        differences = (position for position, (played, scripted) in enumerate(pairs) if played.move != scripted.move)
        return next(differences, min(self.position, len(self.script.steps)))

    @property
    def current_page_start(self) -> int:
        """The position of the start of the page that contains the last move."""
        return max((start for start in self.page_start_positions if start < self.position), default=0)

    @property
    def caption(self) -> str:
        """The caption of the last move's page, or "" if the run has left the script."""
        if not self.position or self.scripted_move_count < self.position:
            return ""
        return self.script.caption_at(self.current_page_start)

    @property
    def is_at_end(self) -> bool:
        """Whether no page is left to play: the script has ended, or its next move would rewind a violation."""
        position = self.scripted_move_count
        if position >= len(self.script.steps):
            return True
        return self.script.steps[position].move == "rewind" and bool(self.played[position - 1].violations)

    def next_page(self) -> None:
        """Return to the script if the run has left it, and play to the end of the next page."""
        if self.page_start_positions and self.scripted_move_count < len(self.script.steps):
            self.go_to(self.scripted_move_count)
            self.steps = list(self.script.steps)
        later_starts = (start for start in self.page_start_positions if start > self.position)
        self.go_to(next(later_starts, len(self.steps)))

    def previous_page(self) -> None:
        self.go_to(self.current_page_start)
