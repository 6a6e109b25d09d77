"""Tracks heartbeat deadlines. The caller supplies the time.

A heartbeat can also seem to be missing because this process was suspended or busy. Two rules guard against that:

- A node expires only at a second check, shortly after its timeout, so that unread messages are processed first.
- All timeouts restart if a check runs much later than scheduled, or if the caller reports a suspension (`on_gap`).
"""

import attrs

RECHECK_DELAY_S = 0.1
OVERSLEPT_S = 0.5
"""If a check runs this late, this process is assumed to have been suspended."""


@attrs.define
class _Timeout:
    since: float  # when the silence began
    timeout_s: float
    suspected_at: float | None = None  # when a check first found that the timeout had passed

    @property
    def check_at(self) -> float:
        """When the first check is due or, once that has found the timeout passed, the second."""
        if self.suspected_at is None:
            return self.since + self.timeout_s
        return self.suspected_at + RECHECK_DELAY_S


class SilenceClock:
    """A timeout for each node, which a message from that node restarts.

    `leases` uses it in the same way, with lease IDs in place of node IDs.
    """

    def __init__(self) -> None:
        self._nodes: dict[str, _Timeout] = {}
        self._check_at: float | None = None  # when to check next; never later than the earliest timeout

    def start(self, node_id: str, now: float, timeout_s: float) -> None:
        self._nodes[node_id] = _Timeout(now, timeout_s)
        due = now + timeout_s
        self._check_at = due if self._check_at is None else min(self._check_at, due)

    def reset(self, node_id: str, now: float) -> None:
        """Restart a node's timeout, because it was heard from. A node without a timeout is ignored."""
        timeout = self._nodes.get(node_id)
        if timeout is not None:
            timeout.since = now
            timeout.suspected_at = None

    def forget(self, node_id: str) -> None:
        self._nodes.pop(node_id, None)

    def on_gap(self, now: float) -> None:
        """Restart every timeout, because this process was suspended."""
        for timeout in self._nodes.values():
            timeout.since = now
            timeout.suspected_at = None
        self._schedule_check()

    def discount(self, seconds: float, now: float) -> None:
        """Take these seconds off the silence of every node."""
        for node_id, timeout in self._nodes.items():
            self.reset(node_id, min(now, timeout.since + seconds))

    @property
    def deadline(self) -> float | None:
        return self._check_at

    def pop_expired(self, now: float) -> list[tuple[str, float]]:
        """Remove and return the nodes that have timed out, each with its seconds of silence."""
        if self._check_at is None or now < self._check_at:
            return []
        if now > self._check_at + OVERSLEPT_S:
            self.on_gap(now)
            return []
        expired: list[tuple[str, float]] = []
        for node_id, timeout in list(self._nodes.items()):
            if timeout.suspected_at is not None and now >= timeout.suspected_at + RECHECK_DELAY_S:
                expired.append((node_id, now - timeout.since))
                del self._nodes[node_id]
            elif timeout.suspected_at is None and now >= timeout.since + timeout.timeout_s:
                timeout.suspected_at = now
        self._schedule_check()
        return expired

    def _schedule_check(self) -> None:
        self._check_at = min((timeout.check_at for timeout in self._nodes.values()), default=None)
