"""Tracks heartbeat deadlines. The caller supplies the time.

A heartbeat can also seem to be missing because this process was suspended or busy. Two rules guard against that:

- A node expires only at a second check, shortly after its timeout, so that unread messages are processed first.
- All timeouts restart if a check runs much later than scheduled, or if the caller reports a suspension (`gap`).
"""

from __future__ import annotations

import attrs

SECOND_LOOK_S = 0.1
OVERSLEPT_S = 0.5
"""A check that is this late means that this process was suspended."""


@attrs.define
class _Listening:
    since: float
    allowance_s: float
    suspected_at: float | None = None


class SilenceClock:
    def __init__(self) -> None:
        self._nodes: dict[str, _Listening] = {}
        self._look_at: float | None = None  # the next check; may be too early, but never too late

    def listen(self, node_id: str, now: float, allowance_s: float) -> None:
        """Start or restart a node's timeout."""
        self._nodes[node_id] = _Listening(now, allowance_s)
        due = now + allowance_s
        self._look_at = due if self._look_at is None else min(self._look_at, due)

    def heard(self, node_id: str, now: float) -> None:
        listening = self._nodes.get(node_id)
        if listening is not None:
            listening.since = now
            listening.suspected_at = None

    def forget(self, node_id: str) -> None:
        self._nodes.pop(node_id, None)

    def gap(self, now: float) -> None:
        """Restart every timeout, because this process was suspended."""
        for listening in self._nodes.values():
            listening.since = now
            listening.suspected_at = None
        self._plan()

    @property
    def deadline(self) -> float | None:
        return self._look_at

    def expired(self, now: float) -> list[tuple[str, float]]:
        """Remove and return the nodes that have timed out, each with its seconds of silence."""
        if self._look_at is None or now < self._look_at:
            return []
        if now > self._look_at + OVERSLEPT_S:
            self.gap(now)
            return []
        found: list[tuple[str, float]] = []
        for node_id, listening in list(self._nodes.items()):
            if listening.suspected_at is not None and now >= listening.suspected_at + SECOND_LOOK_S:
                found.append((node_id, now - listening.since))
                del self._nodes[node_id]
            elif listening.suspected_at is None and now >= listening.since + listening.allowance_s:
                listening.suspected_at = now
        self._plan()
        return found

    def _plan(self) -> None:
        self._look_at = min(
            (
                listening.since + listening.allowance_s
                if listening.suspected_at is None
                else listening.suspected_at + SECOND_LOOK_S
                for listening in self._nodes.values()
            ),
            default=None,
        )
