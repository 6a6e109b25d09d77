"""Summarises the state of the cluster and its services in a word or two, for `status` and the console."""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterable, Sequence

import attrs

from swarmtui.health.quorum import Quorum, QuorumHealth
from swarmtui.health.troubles import Trouble


@attrs.frozen
class Replicas:
    """A service's task counts. `completed` tasks have finished successfully and will not run again."""

    service: str
    running: int
    wanted: int
    completed: int = 0
    is_job: bool = False  # a job is never reported as incomplete

    @property
    def lacks_tasks(self) -> bool:
        return not self.is_job and self.running + self.completed < self.wanted


class Cause(enum.Enum):
    QUORUM = enum.auto()
    TROUBLE = enum.auto()
    MISSING_TASKS = enum.auto()


@attrs.frozen
class Headline:
    """A summary such as `HEALTHY`, `web CRASHING` or `2 SERVICES INCOMPLETE`."""

    cause: Cause
    word: str
    subject: str = ""

    def __str__(self) -> str:
        return f"{self.subject} {self.word}".lstrip()


def headline(quorum: Quorum, troubles: Sequence[Trouble], replicas: Iterable[Replicas]) -> Headline:
    """Summarise the worst problem. Worst first: blocked writes, service troubles, missing managers, missing tasks."""
    if troubles and quorum.health.takes_writes:
        kind = troubles[0].kind
        names = {trouble.service for trouble in troubles if trouble.kind is kind}
        return Headline(Cause.TROUBLE, kind.value.upper(), _name_or_count(names))
    if quorum.health is QuorumHealth.HEALTHY and (short := [one for one in replicas if one.lacks_tasks]):
        word = f"{short[0].running}/{short[0].wanted}" if len(short) == 1 else "INCOMPLETE"
        return Headline(Cause.MISSING_TASKS, word, _name_or_count([one.service for one in short]))
    return Headline(Cause.QUORUM, quorum.health_label)


def _name_or_count(names: Collection[str]) -> str:
    return next(iter(names)) if len(names) == 1 else f"{len(names)} SERVICES"
