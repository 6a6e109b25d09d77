"""Predicts whether writes go on when some links between the managers are cut. Does no I/O.

Counting managers is not enough then. Three rules decide:

1. A leader stays the leader while it reaches a majority, because its followers refuse to vote.
2. Without a manager that reaches a majority, nobody can lead.
3. In between, it depends on the logs, because a manager votes only for a log as new as its own (Raft paper, 5.4.1).
   An election is sure to succeed if there is a group in which every member reaches a majority within the group: its
   newest log wins. Otherwise every manager that reaches a majority may be too far behind.
"""

import enum
from collections.abc import Collection
from functools import lru_cache
from itertools import combinations, takewhile

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.health.managers.partitions import largest_side_size


class WriteAvailability(enum.Enum):
    CONTINUE = enum.auto()  # if need be, after an election
    MAY_STOP = enum.auto()
    STOP = enum.auto()


class Connectivity(Struct, frozen=True):
    """The voters that run, and the cuts between them.

    `live` names those voters, `needed` is the size of a majority, and `cuts` has the pairs whose link is cut. `leader`
    is "" if there is none.
    """

    live: frozenset[str]
    needed: int
    cuts: frozenset[frozenset[str]] = frozenset()
    leader: str = ""

    def without(self, names: Collection[str]) -> Connectivity:
        """Return the connectivity after these voters have failed."""
        return replace(self, live=self.live.difference(names))

    def within(self, names: Collection[str]) -> Connectivity:
        """Return the connectivity if only these voters were left."""
        return replace(self, live=self.live.intersection(names))

    def with_cuts(self, cuts: Collection[frozenset[str]]) -> Connectivity:
        return replace(self, cuts=self.cuts.union(cuts))

    def reached_by(self, name: str) -> frozenset[str]:
        """Return the live voters that this one reaches, including itself, or none if it is not live."""
        if name not in self.live:
            return frozenset()
        return frozenset(voter for voter in self.live if frozenset((name, voter)) not in self.cuts)

    @property
    def has_cuts(self) -> bool:
        return any(pair <= self.live for pair in self.cuts)

    @property
    def keeps_leader(self) -> bool:
        """Whether there is a leader, and it still reaches a majority."""
        return len(self.reached_by(self.leader)) >= self.needed

    @property
    def reach(self) -> int:
        """How many voters the leader reaches or, if it cannot stay, the best-connected voter."""
        return len(self.reached_by(self.leader)) if self.keeps_leader else largest_side_size(self.live, self.cuts)

    @property
    def writes(self) -> WriteAvailability:
        if self.keeps_leader or self._has_group(self.needed):
            return WriteAvailability.CONTINUE
        return WriteAvailability.MAY_STOP if self.reach >= self.needed else WriteAvailability.STOP

    @property
    def may_fail(self) -> int:
        """How many voters may fail, whichever they are, with writes sure to continue."""
        return _count_tolerated_failures(self)

    @property
    def needs_every_voter(self) -> bool:
        """Whether the failure of any one voter that belongs to a majority stops writes."""
        majorities = [reached for reached in map(self.reached_by, self.live) if len(reached) >= self.needed]
        members = frozenset[str]().union(*majorities)
        return all(self.without([name]).writes is WriteAvailability.STOP for name in members)

    def _has_group(self, size: int) -> bool:
        """Whether there is a group of voters in which each reaches `size` members, including itself."""
        group = self
        while dropouts := [name for name in group.live if len(group.reached_by(name)) < size]:
            group = group.without(dropouts)
        return bool(group.live)

    def survives(self, failures: int) -> bool:
        """Whether writes are sure to continue after this many voters fail, whichever they are."""
        if self._has_group(self.needed + failures):  # saves trying thousands of combinations
            return True
        return all(
            self.without(failed).writes is WriteAvailability.CONTINUE for failed in combinations(self.live, failures)
        )


@lru_cache(maxsize=32)  # the console asks for every frame
def _count_tolerated_failures(connectivity: Connectivity) -> int:
    return len(list(takewhile(connectivity.survives, range(1, len(connectivity.live)))))
