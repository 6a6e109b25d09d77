"""Summarises the state of the cluster and its services in a word or two, for `status` and the console."""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct

from swarmtui.health.faults import NODE_STATES, ActiveFault
from swarmtui.health.quorum import QuorumHealth, QuorumState
from swarmtui.health.troubles import Trouble, TroubleKind

_FAULT_WORDS = {"partition": "PARTITIONED", "cut": "LINK CUT", "link": "BAD LINK", "pace": "SLOW MOTION"}


class Replicas(Struct, frozen=True):
    """A service's task counts. `completed` tasks have finished successfully and will not run again."""

    service: str
    running: int
    wanted: int
    completed: int = 0
    is_job: bool = False  # a job is never reported as incomplete

    @property
    def lacks_tasks(self) -> bool:
        return not self.is_job and self.running + self.completed < self.wanted


class HeadlineCause(enum.Enum):
    QUORUM = enum.auto()
    DISK = enum.auto()
    TROUBLE = enum.auto()
    PAUSED_TASK = enum.auto()
    MISSING_TASKS = enum.auto()
    FAULT = enum.auto()  # a fault is active although nothing else is wrong


class Headline(Struct, frozen=True):
    """A summary such as `HEALTHY`, `web CRASHING` or `2 SERVICES INCOMPLETE`."""

    cause: HeadlineCause
    word: str
    subject: str = ""

    def __str__(self) -> str:
        return f"{self.subject} {self.word}".lstrip()


def headline(
    quorum: QuorumState, troubles: Sequence[Trouble], replicas: Iterable[Replicas], faults: Sequence[ActiveFault] = ()
) -> Headline:
    """Summarise the worst problem: blocked writes, service troubles, missing managers, missing tasks, other faults."""
    if quorum.refuses_writes and quorum.health.takes_writes:
        return Headline(HeadlineCause.DISK, "WRITES REFUSED")
    if troubles and quorum.health.takes_writes:
        kind = troubles[0].kind
        names = {trouble.service for trouble in troubles if trouble.kind is kind}
        cause = HeadlineCause.PAUSED_TASK if kind is TroubleKind.TASK_PAUSED else HeadlineCause.TROUBLE
        return Headline(cause, kind.value.upper(), _name_or_count(names))
    if quorum.health is QuorumHealth.HEALTHY:
        if incomplete := [counts for counts in replicas if counts.lacks_tasks]:
            return _missing_tasks_headline(incomplete)
        if faults:
            return _fault_headline(faults)
    return Headline(HeadlineCause.QUORUM, quorum.health_label)


def _missing_tasks_headline(incomplete: Sequence[Replicas]) -> Headline:
    word = f"{incomplete[0].running}/{incomplete[0].wanted}" if len(incomplete) == 1 else "INCOMPLETE"
    return Headline(HeadlineCause.MISSING_TASKS, word, _name_or_count([counts.service for counts in incomplete]))


def _fault_headline(faults: Sequence[ActiveFault]) -> Headline:
    if len(faults) > 1:
        return Headline(HeadlineCause.FAULT, f"{len(faults)} FAULTS")
    (fault,) = faults
    if fault.kind in NODE_STATES:
        return Headline(HeadlineCause.FAULT, NODE_STATES[fault.kind].upper(), fault.task or " ".join(fault.nodes))
    return Headline(HeadlineCause.FAULT, _FAULT_WORDS.get(fault.kind, "1 FAULT"))


def _name_or_count(names: Collection[str]) -> str:
    return next(iter(names)) if len(names) == 1 else f"{len(names)} SERVICES"
