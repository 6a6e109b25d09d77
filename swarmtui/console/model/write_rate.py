"""Counts the entries that leaders commit in each second."""

from collections.abc import Mapping

from swarmtui.console.model.node_knowledge import SILENT_AFTER_S
from swarmtui.wire.node_calls import Mark

GRAPH_SECONDS = 60
ENTRIES_PER_MARK_MAX = 1_000_000  # a larger jump in the commit index comes from --force-new-cluster


class WriteRate:
    """Counts committed entries per second. `counts` is replaced, never mutated, so a snapshot can share it."""

    def __init__(self) -> None:
        self.counts: Mapping[int, int] = {}
        self._highest_commit = 0  # 0 until a leader has reported
        self._heard_at = 0.0

    def apply_mark(self, mark: Mark, now: float) -> None:
        if now - self._heard_at > SILENT_AFTER_S:
            self._highest_commit = 0  # start over, because the times of the commits during the silence are unknown
        self._heard_at = now
        second = int(now)
        added = 0
        if mark.raft_role == "leader" and mark.commit > self._highest_commit:
            if self._highest_commit and mark.commit - self._highest_commit < ENTRIES_PER_MARK_MAX:
                added = mark.commit - self._highest_commit
            self._highest_commit = mark.commit
        if second not in self.counts:
            recent = {past: count for past, count in self.counts.items() if 0 < second - past <= GRAPH_SECONDS + 1}
            self.counts = {**recent, second: added}
        elif added:
            self.counts = {**self.counts, second: self.counts[second] + added}
