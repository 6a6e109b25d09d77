"""Chooses the steps at which a run that has failed goes wrong."""

from collections.abc import Sequence
from typing import NamedTuple

from swarmtui.lab.student.failures import FailureKind
from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.records import Concern, PlayedMove, StudentStep

SUSPECTS_MAX = 3


class Suspect(NamedTuple):
    """A step, the number of its move, and its remarks that may explain the failure."""

    move: int
    step: StudentStep
    sentences: tuple[str, ...]


def find_suspects(played: Sequence[PlayedMove]) -> list[Suspect]:
    """Return the first steps with a remark that fits the run's failure. `played[0]` is the start of the nodes."""
    failure = played[-1].failure if played else None
    if failure is None:
        return []
    has_restart = any(step.kind is MoveKind.START for move in played[1:] for step in move.steps)
    safety = {Concern.SAFETY, Concern.DISK} if has_restart else {Concern.SAFETY}
    if failure.kind in (FailureKind.NO_PROGRESS, FailureKind.FLOOD):
        return _with_concerns(played, {Concern.PROGRESS}) or _with_concerns(played, safety)
    return _with_concerns(played, safety)


def _with_concerns(played: Sequence[PlayedMove], concerns: set[Concern]) -> list[Suspect]:
    suspects: list[Suspect] = []
    seen: set[str] = set()
    for number, move in enumerate(played):
        for step in move.steps:
            sentences = [remark.sentence for remark in step.remarks if remark.concern in concerns]
            if not seen.issuperset(sentences):
                suspects.append(Suspect(number, step, tuple(sentences)))
            seen.update(sentences)
    return suspects[:SUSPECTS_MAX]
