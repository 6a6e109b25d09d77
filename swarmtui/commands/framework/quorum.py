"""Computes quorum and fault tolerance for `status` and the console. Pure.

N voters need N // 2 + 1 for a write and so tolerate (N - 1) // 2 failures; every voter that is already missing is one of those.
The callers count the voters: `client.quorum` from one round of answers, the console from the streams that it follows.
"""

from __future__ import annotations

import enum
from typing import TYPE_CHECKING

import attrs

from swarmtui.objects.membership import majority

if TYPE_CHECKING:
    from swarmtui.client.status import ClusterStatus


class Health(enum.Enum):
    UNKNOWN = "UNKNOWN"  # too few answer us: we cannot say
    HEALTHY = "HEALTHY"
    MAY_FAIL = "MAY FAIL"  # shown with its number: `1 MAY FAIL`
    AT_RISK = "AT RISK"
    NO_LEADER = "NO LEADER"  # enough voters are up, none leads, and none asks for votes yet
    ELECTING = "ELECTING"
    NO_QUORUM = "NO QUORUM"

    @property
    def takes_writes(self) -> bool:
        return self in (Health.HEALTHY, Health.MAY_FAIL, Health.AT_RISK)

    @property
    def stops_writes(self) -> bool:
        return not self.takes_writes and self is not Health.UNKNOWN


@attrs.frozen
class Quorum:
    """`up`: the voters that the leader reaches or, with no leader, the most that any side can bring together.
    `held`: a leader reaches a quorum, so writes are taken. `has_candidate`: a manager asks for votes or pre-votes."""

    voters: int
    up: int
    held: bool
    known: bool = True
    has_candidate: bool = False

    @property
    def needed(self) -> int:
        return majority(self.voters)

    @property
    def may_fail(self) -> int:
        """How many more managers may fail before writes stop."""
        return max(0, self.up - self.needed)

    @property
    def health(self) -> Health:
        if not self.known or not self.voters:
            return Health.UNKNOWN
        if self.up < self.needed:
            return Health.NO_QUORUM
        if not self.held:
            return Health.ELECTING if self.has_candidate else Health.NO_LEADER
        if self.up == self.voters:
            return Health.HEALTHY  # of one or two managers none may fail, and there is nothing to fix
        return Health.MAY_FAIL if self.may_fail else Health.AT_RISK

    @property
    def word(self) -> str:
        if self.health is Health.MAY_FAIL:
            return f"{self.may_fail} MAY FAIL"
        return str(self.health.value)

    @property
    def sentence(self) -> str:
        """`5 of 5 up, 3 needed: 2 may fail`."""
        if self.health is Health.UNKNOWN:
            return (
                f"{self.up} of {self.voters} answer, {self.needed} needed: not known" if self.up else "no node answers"
            )
        start = f"{self.up} of {self.voters} up, {self.needed} needed: "
        if self.health.stops_writes:
            return start + "no writes"
        return start + ("one more failure stops writes" if not self.may_fail else f"{self.may_fail} may fail")


def quorum_of(status: ClusterStatus) -> Quorum:
    counted = status.quorum
    has_candidate = any(node.state == "candidate" for node in status.nodes)
    return Quorum(counted.voters, counted.reachable, counted.held, counted.known, has_candidate)
