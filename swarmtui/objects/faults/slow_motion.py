"""Defines the slow-motion factors of a node's clock, and the order in which they change.

The *pace* is the factor by which time is slowed. Nodes do not receive a new pace at the same instant, so one node's
slowed heartbeats could make another node time out. Timers and heartbeats therefore have separate factors. These change
in steps, so that no node's heartbeats are ever slowed more than any node's timers.
"""

import attrs

PACE_MAX = 100
PACE_STEPS = (1, 2, 5, 10, 20, 50, PACE_MAX)  # the paces that `slower` and `faster` step through
PACE_LIMIT_S = 600.0  # default duration of slow motion, unless it ends with a client's connection
TRANSIT_SHARE = 0.1  # a Raft message's assumed latency, as a share of the election timeout
TRANSIT_MAX_S = 0.8  # clients renew their locks in real time, and two round trips must fit into the 4 s for that
# While the timers are stopped, lessons and the console wait for the messages to arrive.
STOPPED_TRANSIT_SHARE = 0.02
STOPPED_TRANSIT_MAX_S = 0.25


@attrs.frozen
class Stretch:
    """The slow-motion factors: `timers` for timeouts and delays, `beats` for heartbeats and message latency.

    If `is_stopped`, no timer runs, but messages still arrive.
    """

    timers: float = 1.0
    beats: float = 1.0
    is_stopped: bool = False

    def __attrs_post_init__(self) -> None:
        # With a factor below 1, the leader would expire leases earlier than their holders expect.
        if not 1 <= self.beats <= self.timers <= PACE_MAX:
            raise ValueError(
                f"invalid pace: expected 1 <= beats ({self.beats:g}) <= timers ({self.timers:g}) <= {PACE_MAX}"
            )

    def towards(self, pace: float, *, stop: bool = False) -> Stretch:
        """Return the next factors on the way to `pace`. Apply them only once every node has applied the current ones.

        With `stop`, the clock is to be stopped as well. Slowing down changes the timers first and stops the clock last.
        Speeding up does the reverse.
        """
        if self.is_stopped:
            return self if stop else Stretch(self.timers, self.beats, is_stopped=False)
        if stop and self.beats == self.timers == pace:
            return Stretch(self.timers, self.beats, is_stopped=True)
        if pace > self.timers:
            return Stretch(pace, self.beats)
        if pace == self.beats:
            return Stretch(pace, pace)
        return Stretch(self.timers, pace)

    def transit_s(self, election_timeout_s: float) -> float:
        """Return how many real seconds to delay each Raft message."""
        if self.is_stopped:
            return min(STOPPED_TRANSIT_MAX_S, STOPPED_TRANSIT_SHARE * election_timeout_s * (self.beats - 1))
        return min(TRANSIT_MAX_S, TRANSIT_SHARE * election_timeout_s * (self.beats - 1))


def step_pace(pace: float, steps: int) -> float:
    """Return the pace that is `steps` steps slower, or faster if `steps` is negative."""
    if steps > 0:
        paces_ahead = [step for step in PACE_STEPS if step > pace]
    else:
        paces_ahead = [step for step in reversed(PACE_STEPS) if step < pace]
    paces_passed = paces_ahead[: abs(steps)]
    return paces_passed[-1] if paces_passed else pace
