"""Defines the slow-motion factors of a node's clock, and the order in which they change.

Nodes do not hear of a new pace at the same instant. One that sent slow heartbeats to one with a quick timer would be taken
for dead, so there are two factors, and no node's heartbeats are ever slower than any node's timers.
"""

from __future__ import annotations

import attrs

PACE_MAX = 100
PACE_STEPS = (1, 2, 5, 10, 20, 50, PACE_MAX)  # of `slower` and `faster`
PACE_LIMIT_S = 600.0  # of slow motion that nobody holds, unless another limit is given
HOLD_S = 1.0  # slow motion that is held ends so long after the last sign of its holder
TRANSIT_SHARE = (
    0.02  # of an election timeout: what a Raft message is taken to travel, so that there is something to stretch
)
TRANSIT_MAX_S = 0.25  # the holder of a lock keeps real time, and must get its renewals through


@attrs.frozen
class Stretch:
    """`timers`: the factor of everything that waits or judges silence. `beats`: of heartbeats and of messages on their way.
    `is_stopped`: no timer runs at all, but messages still arrive."""

    timers: float = 1.0
    beats: float = 1.0
    is_stopped: bool = False

    def __attrs_post_init__(self) -> None:
        # Below 1 a leader would end a lease before its holder expects it.
        if not 1 <= self.beats <= self.timers <= PACE_MAX:
            raise ValueError(
                f"invalid pace: expected 1 <= beats ({self.beats:g}) <= timers ({self.timers:g}) <= {PACE_MAX}"
            )

    def towards(self, pace: float, *, stop: bool = False) -> Stretch:
        """The next step, once every node has this one. Slower: timers first, and stopping last. Faster: the reverse."""
        if self.is_stopped != stop and (self.is_stopped or self.beats == self.timers == pace):
            return Stretch(self.timers, self.beats, stop)
        if self.is_stopped:
            return self
        if pace > self.timers:
            return Stretch(pace, self.beats)
        return Stretch(pace if pace == self.beats else self.timers, pace)

    def transit_s(self, election_timeout_s: float) -> float:
        """Real seconds for which a Raft message is held back."""
        return min(TRANSIT_MAX_S, TRANSIT_SHARE * election_timeout_s * (self.beats - 1))


def stepped(pace: float, steps: int) -> float:
    """The pace so many steps slower, or faster if they are negative."""
    further = [step for step in PACE_STEPS if (step - pace) * steps > 0]
    way = sorted(further, reverse=steps < 0)[: abs(steps)]
    return way[-1] if way else pace
