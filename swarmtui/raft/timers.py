"""The election timer, and the timer of early pre-votes."""

from __future__ import annotations

from collections.abc import Callable

import attrs

from swarmtui.raft.options import RaftOptions
from swarmtui.raft.reasons import Why


@attrs.define
class ElectionTimer:
    """Runs from `started_at` for `total_s`; hearing from a leader starts it again."""

    started_at: float
    total_s: float

    @property
    def expires_at(self) -> float:
        return self.started_at + self.total_s

    @classmethod
    def drawn(cls, options: RaftOptions, draw: Callable[[], float], now: float) -> ElectionTimer:
        """Between one and two election timeouts, so that seldom two nodes begin together."""
        return cls(now, options.election_timeout_s * (1 + draw()))


@attrs.define
class EarlyPreVote:
    """`due_at` is the next attempt."""

    cause: Why
    due_at: float
    attempts: int = 0

    def next_attempt(self, options: RaftOptions, now: float) -> bool:
        """Plan the attempt after this one; False if this is the last."""
        if self.attempts >= len(options.early_retries_s):
            return False
        self.due_at = now + options.early_retries_s[self.attempts]
        self.attempts += 1
        return True
