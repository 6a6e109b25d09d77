"""Computes quorum and fault tolerance for `status` and the console. Does no I/O.

N voters need N // 2 + 1 for a write, and so tolerate (N - 1) // 2 failures, including those that have already happened.
If links between them are cut, it matters which ones fail: see `health.managers.connectivity`.
The callers count the voters: `health.managers.assessment` by polling them, and the console from its event streams.
"""

import enum

from msgspec import Struct

from swarmtui.health.managers.connectivity import Connectivity
from swarmtui.objects.membership import majority

PRE_VOTE = "pre-vote"  # how every display names the state that Raft's core calls `pre-candidate`


class QuorumHealth(enum.Enum):
    UNKNOWN = "NOT KNOWN"  # too few managers respond
    HEALTHY = "HEALTHY"
    MAY_FAIL = "DEGRADED"  # some managers are down, and more may fail
    AT_RISK = "AT RISK"
    NO_LEADER = "NO LEADER"  # enough voters are up, but there is no leader or candidate yet
    ELECTING = "ELECTING"
    NO_QUORUM = "NO QUORUM"

    @property
    def takes_writes(self) -> bool:
        return self in (QuorumHealth.HEALTHY, QuorumHealth.MAY_FAIL, QuorumHealth.AT_RISK)

    @property
    def stops_writes(self) -> bool:
        return not self.takes_writes and self is not QuorumHealth.UNKNOWN


class QuorumState(Struct, frozen=True):
    """The state of the managers' quorum.

    `up` counts the voters that the leader reaches or, without a leader, the largest connected group. `held` is true if
    a leader reaches a quorum, and `has_candidate` if a manager is requesting votes or pre-votes.
    """

    voters: int
    up: int
    held: bool
    known: bool = True
    has_candidate: bool = False
    refuses_writes: bool = False  # the leader's disk is short of space
    connectivity: Connectivity | None = None  # used only if it has cuts
    awaited: int = 0  # running voters that have had no time yet to answer a new leader

    @property
    def working(self) -> int:
        """The number of voters that have not failed."""
        return self.up + self.awaited

    @property
    def needed(self) -> int:
        return majority(self.voters)

    @property
    def may_fail(self) -> int:
        """How many more voters may fail, with writes sure to continue."""
        if self.connectivity is not None and self.connectivity.has_cuts:
            return self.connectivity.may_fail
        return max(0, self.working - self.needed)

    @property
    def risk(self) -> str:
        """What the next failure does to writes, or "" if they are sure to continue."""
        if self.may_fail:
            return ""
        connectivity = self.connectivity
        is_sure = connectivity is None or not connectivity.has_cuts or connectivity.needs_every_voter
        return "one more failure stops writes" if is_sure else "one more failure may stop writes"

    @property
    def tolerance(self) -> str:
        """How many failures writes survive, in words: `2 may fail`, or else the `risk`."""
        return self.risk or f"{self.may_fail} may fail"

    @property
    def health(self) -> QuorumHealth:
        if not self.known or not self.voters:
            return QuorumHealth.UNKNOWN
        if self.up < self.needed:
            return QuorumHealth.NO_QUORUM
        if not self.held:
            return QuorumHealth.ELECTING if self.has_candidate else QuorumHealth.NO_LEADER
        if self.working == self.voters:
            return QuorumHealth.HEALTHY  # also with one or two managers, although they tolerate no failure
        return QuorumHealth.MAY_FAIL if self.may_fail else QuorumHealth.AT_RISK

    @property
    def health_label(self) -> str:
        return str(self.health.value)

    @property
    def description(self) -> str:
        """A description such as `5 of 5 up, 3 needed: 2 may fail`."""
        if self.health is QuorumHealth.UNKNOWN:
            if not self.up:
                return "no node answers"
            return f"{self.up} of {self.voters} answer, {self.needed} needed: not known"
        counts = f"{self.up} of {self.voters} up, {self.needed} needed: "
        if self.health.stops_writes:
            return counts + "no writes"
        return counts + self.tolerance
