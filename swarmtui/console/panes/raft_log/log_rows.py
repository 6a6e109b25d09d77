"""Decides which log entry is at each position of the Log pane's list.

Without a filter, the list has an *ordinary* row for each index, followed by a row for each entry that conflicts with
it. A log can be very long, so an ordinary row is built only when it is read. With a filter, the list has the matches.
"""

from bisect import bisect_left
from typing import NamedTuple

from swarmtui.console.model.log_cache import LogCache, LogRow
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.panes.raft_log.log_table import searchable_texts
from swarmtui.console.view import View

ROWS_READ_MAX = 1000  # filtering, searching and copying read only this many rows


class ManagerLogs(NamedTuple):
    """The managers' logs at one moment. Where uncommitted entries conflict, the ordinary row is the leader's."""

    cache: LogCache
    managers: tuple[str, ...] = ()
    voters: tuple[str, ...] = ()
    leader: str = ""

    @classmethod
    def of(cls, view: View) -> ManagerLogs:
        snapshot = view.snapshot
        managers = tuple(node.name for node in snapshot.managers)
        claimants = (node.name for node in snapshot.managers if node.condition is NodeCondition.LEADER)
        leader = snapshot.leadership.name or next(claimants, "")
        return cls(view.log, managers, snapshot.voters, leader)

    def ordinary_rows(self, last_index: int, count: int) -> list[LogRow]:
        return self.cache.rows(self.managers, self.voters, self.leader, last_index, count)

    def conflicts(self) -> list[LogRow]:
        return self.cache.conflicts(self.managers, self.leader)


class LogRows(NamedTuple):
    """A list of `length` rows. `placed` has the conflicts or the matches, by ascending position.

    Every other position has an ordinary row, and their indexes count up from `first_index`.
    """

    logs: ManagerLogs
    length: int
    placed: dict[int, LogRow]
    first_index: int = 0

    def key_at(self, position: int) -> tuple[int, int]:
        if position in self.placed:
            return _key_of(self.placed[position])
        return self.last_index_above(position + 1), 0

    def row_at(self, position: int) -> LogRow | None:
        """Return the row, or None if its entry has been compacted away since the list was made."""
        if position in self.placed:
            return self.placed[position]
        index, _ = self.key_at(position)
        rows = self.logs.ordinary_rows(index, 1)
        return rows[0] if rows else None

    def last_index_above(self, position: int) -> int:
        """Return the index of the last ordinary row before this position."""
        placed_above = bisect_left(list(self.placed), position)
        ordinary_above = position - placed_above
        return self.first_index + ordinary_above - 1


def rows_up_to(logs: ManagerLogs, end: int) -> LogRows:
    """List the log from its first entry to the index `end`, with the conflicting entries."""
    first = logs.cache.first_index
    last = logs.cache.last_index
    ordinary_count = max(0, end - first + 1) if last else 0
    conflicts: dict[int, LogRow] = {}
    for row in logs.conflicts():
        # A conflicting entry follows the ordinary row of its index, and is hidden until that row is shown. But an
        # overwritten entry can lie beyond the end of every log. It has no such row, so it follows the last one.
        if row.index <= end or end == last:
            ordinary_above = min(row.index - first + 1, ordinary_count)
            conflicts[ordinary_above + len(conflicts)] = row
    return LogRows(logs, ordinary_count + len(conflicts), conflicts, first)


def matching_rows(logs: ManagerLogs, words: str) -> LogRows:
    """List the newest entries that match a filter, with all other entries at the same indexes."""
    newest = logs.ordinary_rows(logs.cache.last_index, ROWS_READ_MAX)
    rows = sorted([*newest, *logs.conflicts()], key=_key_of)
    indexes = {row.index for row in row_filter(words).select(rows, searchable_texts)}
    matches = [row for row in rows if row.index in indexes]
    return LogRows(logs, len(matches), dict(enumerate(matches)))


def _key_of(row: LogRow) -> tuple[int, int]:
    """Return a row's identity and sort key: its index, and then 0 for an ordinary row or the term for a conflict."""
    term = row.term if row.is_conflict else None
    return row.index, term or 0
