"""Plays random runs of one stage. A seed determines all of them.

A run that shows a sign becomes a lead: half of the later runs start from a lead, to turn its sign into a failure.
"""

import itertools
import random
from collections import deque
from collections.abc import Sequence

from swarmtui.lab.kit import Node
from swarmtui.lab.student.failures import Failed
from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.player import Player
from swarmtui.lab.student.program import Program
from swarmtui.lab.student.runs import Outcome, Run, finish, replay
from swarmtui.lab.student.service_player import ServicePlayer
from swarmtui.lab.student.signs import DISK_SIGNS, SignKind
from swarmtui.lab.student.stages import Stage

SIZES = (3, 3, 4, 5, 5)  # taking half for a majority needs four nodes, and counting one vote twice at least four
LEADS_KEPT = 20  # for each combination of signs
LEAD_CHANCE = 0.5


class Search:
    def __init__(self, program: Program, stage: Stage, seed: str, sizes: Sequence[int] = SIZES) -> None:
        self._program = program
        self._stage = stage
        self._draw = random.Random(seed)
        self._sizes = sizes
        self._player = Player if stage.base is Node else ServicePlayer
        self._leads: dict[frozenset[SignKind], deque[Run]] = {}

    @property
    def has_leads(self) -> bool:
        return bool(self._leads)

    def play_next_run(self) -> Outcome:
        start = replay(self._program, self._choose_start())
        if start.failure:
            return start
        cluster = start.cluster
        try:
            goal = self._player(cluster, self._stage, self._draw).play()
        except Failed as error:
            return Outcome(Run(start.run.size, cluster.moves), cluster, error.failure)
        outcome = finish(cluster, goal)
        if not outcome.failure:
            self._keep_leads(outcome, len(start.run.moves))
        return outcome

    def _choose_start(self) -> Run:
        if not self._leads or self._draw.random() >= LEAD_CHANCE:
            return Run(self._draw.choice(self._sizes), [])
        lead = self._draw.choice(self._draw.choice(list(self._leads.values())))
        return self._with_other_writes(lead) if self._draw.random() < 0.5 else lead

    def _with_other_writes(self, run: Run) -> Run:
        """Repeat a run with logs of other lengths. Whether a sign leads to a failure often depends on those alone."""
        tags = itertools.count(max((move.tag for move in run.moves), default=0) + 1)
        moves = []
        for move in run.moves:
            if move.kind is MoveKind.WRITE:
                moves += [move._replace(tag=next(tags)) for _ in range(self._draw.choice((0, 1, 1, 2)))]
            else:
                moves.append(move)
        return Run(run.size, moves)

    def _keep_leads(self, outcome: Outcome, known_moves: int) -> None:
        """Keep the run up to each sign that came after its first `known_moves` moves."""
        run, cluster, _ = outcome
        kinds: frozenset[SignKind] = frozenset()
        for kind, position in zip(cluster.signs.found, cluster.sign_positions, strict=True):
            if kind in DISK_SIGNS and not self._stage.has_restarts:
                continue
            kinds |= {kind}
            if known_moves < position <= len(run.moves):
                leads = self._leads.setdefault(kinds, deque(maxlen=LEADS_KEPT))
                leads.append(Run(run.size, run.moves[:position]))
