"""Chooses the steps at which a run that has failed goes wrong."""

from collections.abc import Sequence
from typing import NamedTuple

from swarmtui.lab.student.failures import FailureKind
from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.records import Concern, Evidence, PlayedMove, StudentStep

SUSPECTS_MAX = 3


class Suspect(NamedTuple):
    """A step, the number of its move, and its remarks that may explain the failure.

    With `is_cause`, the code that ran in the step is wrong. Otherwise the step only shows that something is.
    """

    move: int
    step: StudentStep
    sentences: tuple[str, ...]
    is_cause: bool


def find_suspects(played: Sequence[PlayedMove]) -> list[Suspect]:
    """Return the first steps with a remark that fits the run's failure. `played[0]` is the start of the nodes."""
    failure = played[-1].failure if played else None
    if failure is None:
        return []
    has_restart = any(step.kind is MoveKind.START for move in played[1:] for step in move.steps)
    safety = {Concern.SAFETY, Concern.DISK} if has_restart else {Concern.SAFETY}
    is_standstill = failure.kind in (FailureKind.NO_PROGRESS, FailureKind.FLOOD)
    for evidence in ({Evidence.CAUSE, Evidence.SYMPTOM}, {Evidence.HINT}):
        for concerns in ({Concern.PROGRESS}, safety) if is_standstill else (safety,):
            if suspects := _with_remarks(played, concerns, evidence):
                return suspects
    return []


def _with_remarks(played: Sequence[PlayedMove], concerns: set[Concern], evidence: set[Evidence]) -> list[Suspect]:
    suspects: list[Suspect] = []
    seen: set[str] = set()
    for number, move in enumerate(played):
        for step in move.steps:
            remarks = [remark for remark in step.remarks if remark.concern in concerns and remark.evidence in evidence]
            sentences = tuple(remark.sentence for remark in remarks)
            if not seen.issuperset(sentences):
                is_cause = any(remark.evidence is Evidence.CAUSE for remark in remarks)
                suspects.append(Suspect(number, step, sentences, is_cause))
            seen.update(sentences)
    return suspects[:SUSPECTS_MAX]
