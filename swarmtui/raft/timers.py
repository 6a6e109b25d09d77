"""The election timer and the retry timer for early pre-votes."""

from collections.abc import Callable

import attrs

from swarmtui.raft.options import RaftOptions
from swarmtui.raft.reasons import Why


@attrs.define
class ElectionTimer:
    """A timer that expires `total_s` after `started_at`. Messages from the leader reset it."""

    started_at: float
    total_s: float

    @property
    def expires_at(self) -> float:
        return self.started_at + self.total_s

    @classmethod
    def randomized(cls, options: RaftOptions, draw: Callable[[], float], now: float) -> ElectionTimer:
        """Return a random timer of one to two election timeouts, which makes split votes rare (section 5.2)."""
        return cls(now, options.election_timeout_s * (1 + draw()))


@attrs.define
class EarlyPreVote:
    """The retry state of an early pre-vote. The next attempt is at `due_at`."""

    cause: Why
    due_at: float
    attempts: int = 0

    def schedule_next_attempt(self, options: RaftOptions, now: float) -> bool:
        """Schedule the next attempt. Return False if there are no retries left."""
        if self.attempts >= len(options.early_retries_s):
            return False
        self.due_at = now + options.early_retries_s[self.attempts]
        self.attempts += 1
        return True
