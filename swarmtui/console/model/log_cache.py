"""Tracks each manager's Raft log: the rows to show and the ranges to request next.

Status updates give each log's first and last index. Only the entries on screen are fetched. They are fetched from every
node, and never inferred from another node's log, because logs differ during a partition.

A committed entry is cached permanently. An uncommitted one can be overwritten without any status update showing it, so
it is discarded and fetched again when its node's term changes.
"""

import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence

import attrs

from swarmtui.objects import older_wording
from swarmtui.objects.entry_contents import LoggedEntry
from swarmtui.objects.no_effect import NoEffect
from swarmtui.wire.node_calls import LOG_RANGE_MAX, LogLine, LogLines

KEPT_LINES_MAX = 4000  # per node
READABLE_LAG_MAX = 2000  # how many entries the displayed end of the log may lag behind the real end
KEPT_MARGIN = 1000  # extra lines allowed before trimming, so that trimming is rare
EXTRA_OLD_ENTRIES = 4  # extra entries to fetch when a single old entry is needed
TERM_STARTS_MAX = 20
DELETED_MAX = 200  # overwritten entries that are remembered

Commit = tuple[tuple[str, ...], int, int]
"""Why a leader committed an entry: (nodes in the majority, log index that they had reached, term at that index)."""
NO_COMMIT: Commit = ((), 0, 0)


@attrs.define
class NodeLog:
    """The known part of one node's log. `lines` has the fetched entries, by index.

    `uncommitted` has the indexes of the lines that were uncommitted when they were fetched.
    """

    first: int = 1
    last: int = 0
    commit: int = 0
    term: int = 0
    lines: dict[int, LoggedEntry] = attrs.field(factory=dict)
    has_effect: dict[int, bool] = attrs.field(factory=dict)  # whether each entry changed anything, if that is known
    no_effects: dict[int, tuple[NoEffect, ...]] = attrs.field(factory=dict)  # as in a LogLine
    uncommitted: set[int] = attrs.field(factory=set)
    last_fetched: int = 0  # the highest index fetched
    commits: dict[int, Commit] = attrs.field(factory=dict)  # for the entries that this node committed as leader
    write_counts: dict[int, int] = attrs.field(factory=dict)  # for the entries that hold several writes
    follows: bool = True  # whether another node leads, and so may overwrite this log

    def copy(self) -> NodeLog:
        return attrs.evolve(
            self,
            lines=dict(self.lines),
            uncommitted=set(self.uncommitted),
            commits=dict(self.commits),
            write_counts=dict(self.write_counts),
            has_effect=dict(self.has_effect),
            no_effects=dict(self.no_effects),
        )

    def forget(self, indexes: Iterable[int]) -> None:
        """Discard entries that may have been overwritten."""
        for index in indexes:
            self.drop(index)
            self.last_fetched = min(self.last_fetched, index - 1)

    def drop(self, index: int) -> None:
        for by_index in (self.lines, self.has_effect, self.no_effects, self.commits, self.write_counts):
            by_index.pop(index, None)
        self.uncommitted.discard(index)

    def reported_line(self, index: int) -> LogLine:
        """Return a cached entry as its node reported it, except for its size."""
        entry = self.lines[index]
        return LogLine(
            index,
            entry.term,
            entry.kind,
            entry.text,
            0,
            index not in self.uncommitted,
            *self.commits.get(index, NO_COMMIT),
            without_effect=self.has_effect.get(index) is False,
            writes=self.write_counts.get(index, 1),
            with_effect=self.has_effect.get(index, False),
            no_effects=self.no_effects.get(index, ()),
            contents=entry.contents,
        )

    def is_fetched(self, index: int) -> bool:
        """Whether the entry is cached and current. Committing changes its text, which then includes the result."""
        return index in self.lines and not (index in self.uncommitted and index <= self.commit)

    def committed_entry(self, index: int) -> LoggedEntry | None:
        """Return the cached entry at `index` if it is known to be committed.

        An entry fetched before its commit may since have been overwritten, unless it is from the node's current term.
        """
        entry = self.lines.get(index) if index <= self.commit else None
        return None if entry is None or (index in self.uncommitted and entry.term != self.term) else entry


@attrs.frozen
class Cell:
    """One node's entry at one index. `state` is `held`, `absent`, `deleted` or `compacted`.

    `term` is None until the entry is fetched. `committed` means that this node knows of the commit. `differs` means
    that this entry's term is not the one that the row shows.
    """

    state: str
    term: int | None = None
    committed: bool = False
    differs: bool = False


@attrs.frozen
class LogRow:
    """One log index across all managers. It shows the committed entry if there is one, and else the leader's entry.

    `holders` counts the voters known to have this entry, and `committed` is true if any node has committed it. `note`
    describes a conflicting entry.
    """

    index: int
    term: int | None
    kind: str
    text: str
    cells: tuple[Cell, ...]
    committed: bool
    holders: int
    voters: int
    note: str = ""
    is_conflict: bool = False  # whether this is an extra row for a different entry at the same index
    is_overwritten: bool = False
    brief: str = ""  # a shorter `text` of a conflict


class LogCache:
    """The known part of every manager's log."""

    def __init__(self) -> None:
        self.nodes: dict[str, NodeLog] = {}
        self.version = 0  # incremented on every change, so that an unchanged log is not redrawn
        # Each entry and the nodes that deleted it, by (index, term).
        self._overwritten_entries: dict[tuple[int, int], tuple[LoggedEntry, frozenset[str]]] = {}
        self.term_starts: dict[int, int] = {}  # the index of each term's first committed entry, if known

    def copy(self) -> LogCache:
        duplicate = LogCache()
        duplicate.nodes = {name: log.copy() for name, log in self.nodes.items()}
        duplicate._overwritten_entries = dict(self._overwritten_entries)
        duplicate.term_starts = dict(self.term_starts)
        return duplicate

    def _log_of(self, node: str) -> NodeLog:
        if node not in self.nodes:  # `setdefault` would build a log for every status update
            self.nodes[node] = NodeLog()
        return self.nodes[node]

    def update_bounds(
        self, node: str, *, term: int, first: int, last: int, commit: int, truncated_from: int = 0, follows: bool = True
    ) -> None:
        """Update the bounds of a node's log, and discard the cached entries that may have been overwritten.

        A non-zero `truncated_from` is the first index that the node is known to have overwritten.

        `follows` means that the node knows of another leader, which may overwrite its log.
        """
        log = self._log_of(node)
        has_changed = (log.first, log.last, log.commit, log.term, log.follows) != (first, last, commit, term, follows)
        if truncated_from or has_changed:
            self.version += 1
        first_discarded = min(last + 1, truncated_from or last + 1)
        if first_discarded <= log.last or truncated_from:
            log.forget([index for index in log.lines if index >= first_discarded])
        if term == log.term + 1 and commit == log.commit and not follows:
            # No leader of the new term has written to this log yet, so the previous leader's entries are intact.
            log.forget([index for index in log.uncommitted if index > commit and log.lines[index].term != log.term])
        elif term != log.term or (follows and not log.follows):
            # A new leader may have overwritten any entry that was not committed.
            log.forget([index for index in log.uncommitted if index > log.commit])
        elif commit > log.commit:  # an earlier leader's entry may have been overwritten before the commit
            log.forget([index for index in log.uncommitted if index <= commit and log.lines[index].term != term])
        log.first = first
        log.last = last
        log.commit = commit
        log.term = term
        log.follows = follows

    def record_truncation(self, node: str, entries: Mapping[int, LoggedEntry]) -> None:
        """Remember the entries, by index, that a node deleted because they conflicted with the leader's."""
        for index, entry in entries.items():
            _, nodes = self._overwritten_entries.get((index, entry.term), (entry, frozenset[str]()))
            self._overwritten_entries[index, entry.term] = entry, nodes | {node}
        for key in sorted(self._overwritten_entries)[:-DELETED_MAX]:
            del self._overwritten_entries[key]

    def add_entries(self, node: str, answer: LogLines) -> None:
        log = self._log_of(node)
        self.version += 1
        for line in map(_with_contents, answer.lines):
            may_be_overwritten = line.index <= log.commit or line.index > log.last > 0
            if not line.committed and may_be_overwritten and line.term != log.term:
                continue  # a newer status update shows that this entry may have been overwritten
            log.lines[line.index] = self._shared_entry(line)
            if line.with_effect or line.without_effect:
                log.has_effect[line.index] = line.with_effect
            if line.no_effects:
                log.no_effects[line.index] = line.no_effects
            if line.writes > 1:
                log.write_counts[line.index] = line.writes
            if line.holders:
                log.commits[line.index] = tuple(map(sys.intern, line.holders)), line.counted_index, line.counted_term
            log.last_fetched = max(log.last_fetched, line.index)
            if line.committed:
                log.uncommitted.discard(line.index)
                previous = log.lines.get(line.index - 1)
                if previous is not None and previous.term < line.term:
                    self.term_starts[line.term] = line.index
            else:
                log.uncommitted.add(line.index)
        if len(self.term_starts) > TERM_STARTS_MAX:
            self.term_starts = dict(sorted(self.term_starts.items())[-TERM_STARTS_MAX:])
        if not log.term:  # until the node's first status update, take the log's bounds from this response
            log.first = max(log.first, answer.first)
            log.last = max(log.last, answer.last)
            log.commit = max(log.commit, answer.commit)
        if len(log.lines) > KEPT_LINES_MAX + KEPT_MARGIN:
            for index in sorted(log.lines)[: len(log.lines) - KEPT_LINES_MAX]:
                log.drop(index)

    def _shared_entry(self, line: LogLine) -> LoggedEntry:
        """Return the line's entry. Logs that have the same one share it, to save memory."""
        assert line.contents is not None
        entry = LoggedEntry(line.term, line.kind, line.text, line.contents)
        return next((log.lines[line.index] for log in self.nodes.values() if log.lines.get(line.index) == entry), entry)

    def committed_entry(self, index: int) -> LoggedEntry | None:
        """Return the entry that is committed at this index, if any manager has reported it."""
        return next(filter(None, (log.committed_entry(index) for log in self.nodes.values())), None)

    def best_line(self, index: int, term: int = 0) -> LogLine | None:
        """Return the report that says most about the outcome of this entry. A `term` of 0 is the committed one's."""
        lines = []
        for log in self.nodes.values():
            entry = log.lines.get(index) if term else log.committed_entry(index)
            if entry is not None and term in (0, entry.term):
                lines.append(log.reported_line(index))
        return max(lines, key=_knowledge_of_outcome, default=None)

    @property
    def last_index(self) -> int:
        return max((log.last for log in self.nodes.values()), default=0)

    def last_index_to_show(self, nodes: Sequence[str]) -> int:
        """Return the last index to display: the highest one that has been fetched from all these nodes.

        Nodes that lag by more than READABLE_LAG_MAX are ignored.
        """
        logs = (self.nodes[name] for name in nodes if name in self.nodes)
        fetched_ends = [
            log.last_fetched for log in logs if log.last_fetched and 0 < log.last - log.last_fetched <= READABLE_LAG_MAX
        ]
        newest = self.last_index
        lagging = min(fetched_ends, default=newest)
        return lagging if newest - lagging <= READABLE_LAG_MAX else newest

    @property
    def first_index(self) -> int:
        return min((log.first for log in self.nodes.values() if log.last), default=1)

    def missing_ranges(self, nodes: Sequence[str], top: int, count: int) -> list[tuple[str, int, int]]:
        """Return the (node, first, last) requests for `count` rows ending at index `top`, at most one per node."""
        ranges = ((node, self._missing_range(node, top, count)) for node in nodes)
        return [(node, *span) for node, span in ranges if span is not None]

    def tail_ranges(self, nodes: Sequence[str], count: int) -> list[tuple[str, int, int]]:
        """Return the requests for the last `count` entries of each node's own log.

        In a partition a node's log can end far behind the others. If its end were never fetched,
        `last_index_to_show` would stall.
        """
        ranges = (
            (node, self._missing_range(node, self.nodes[node].last, count)) for node in nodes if node in self.nodes
        )
        return [(node, *span) for node, span in ranges if span is not None]

    def ranges_to_fetch(self, nodes: Sequence[str], count: int, indexes: Sequence[int]) -> list[tuple[str, int, int]]:
        """Return one request per node: for a missing older entry in `indexes`, or else for its last `count` entries."""
        ranges = {node: (first, last) for node, first, last in self.tail_ranges(nodes, count)}
        for node in nodes:
            older = (index for index in indexes if node in self.nodes and index <= self.nodes[node].last - count)
            if span := next(filter(None, (self._missing_range(node, index, 1) for index in older)), None):
                ranges[node] = span[0], span[0] + EXTRA_OLD_ENTRIES
        return [(node, *span) for node, span in ranges.items()]

    def _missing_range(self, node: str, top: int, count: int) -> tuple[int, int] | None:
        """Return the first and last index to fetch among the `count` entries that end at `top`, or None."""
        log = self.nodes.get(node)
        if log is None:
            return None
        low = max(top - count + 1, log.first, 1)
        high = min(top, log.last)
        while low <= high and log.is_fetched(low):
            low += 1
        while high >= low and log.is_fetched(high):
            high -= 1
        return (max(low, high - LOG_RANGE_MAX + 1), high) if low <= high else None

    def rows(self, nodes: Sequence[str], voters: Sequence[str], leader: str, top: int, count: int) -> list[LogRow]:
        """Return up to `count` rows from index `top` downwards, each with one cell for each of `nodes`."""
        order = _leader_first(nodes, leader)
        commit = self._highest_commit
        bottom = max(self.first_index, top - count + 1, 1)
        return [self._row(index, nodes, voters, order, commit) for index in range(top, bottom - 1, -1)]

    def known_entries(self, nodes: Sequence[str], leader: str, top: int, count: int) -> Iterator[tuple[int, int, str]]:
        """Yield the index, term and text of the known entries that `rows` would show."""
        order = _leader_first(nodes, leader)
        commit = self._highest_commit
        logs = [self.nodes[name] for name in order if name in self.nodes]
        # An uncommitted entry that the leader lacks will be overwritten, so it is not the cluster's newest.
        proposers = [self.nodes[leader]] if leader in self.nodes else logs
        for index in range(top, max(0, top - count), -1):
            is_committed = index <= commit
            sources = logs if is_committed else proposers
            for log in sources:
                entry = log.committed_entry(index) if is_committed else log.lines.get(index)
                if entry:
                    yield index, entry.term, entry.text
                    break

    @property
    def _highest_commit(self) -> int:
        return max((log.commit for log in self.nodes.values()), default=0)

    def conflicts(self, nodes: Sequence[str], leader: str) -> list[LogRow]:
        """Return a row for each conflicting entry, including overwritten ones, in ascending order."""
        entries = {key: entry for key, (entry, _) in self._overwritten_entries.items()}
        for log in (self.nodes[name] for name in nodes if name in self.nodes):
            for index in log.uncommitted:
                if index > log.commit:
                    entry = log.lines[index]
                    entries[index, entry.term] = entry
        order = _leader_first(nodes, leader)
        first = self.first_index
        commit = self._highest_commit
        rows = []
        for index, term in sorted(entries):
            shown = self._entry_to_show(index, order, committed=index <= commit)
            differs = shown.term != term if shown else (index, term) in self._overwritten_entries
            if differs and index >= first:
                rows.append(self._conflict_row(index, entries[index, term], nodes))
        return rows

    def _conflict_row(self, index: int, entry: LoggedEntry, nodes: Sequence[str]) -> LogRow:
        term = entry.term
        _, deleted_by = self._overwritten_entries.get((index, term), (entry, ()))
        holders = [name for name in nodes if self._cell(name, index, None).term == term]
        cells = dict.fromkeys(deleted_by, Cell("deleted", term)) | dict.fromkeys(holders, Cell("held", term))
        return LogRow(
            index=index,
            term=term,
            kind="",
            text=entry.text,
            cells=tuple(cells.get(name, Cell("absent")) for name in nodes),
            committed=False,
            holders=len(holders),
            voters=0,
            note=f"only on {' '.join(holders)}" if holders else "overwritten",
            is_conflict=True,
            is_overwritten=not holders,
            brief=entry.brief,
        )

    def _row(
        self, index: int, nodes: Sequence[str], voters: Sequence[str], order: Sequence[str], commit: int
    ) -> LogRow:
        shown = self._entry_to_show(index, order, committed=index <= commit)
        cells = []
        holders = 0
        for name in nodes:
            cell = self._cell(name, index, shown.term if shown else None)
            cells.append(cell)
            holds_entry = cell.committed or (shown is not None and cell.term == shown.term)
            if name in voters and not cell.differs and holds_entry:
                holders += 1
        return LogRow(
            index=index,
            term=shown.term if shown else None,
            kind=shown.kind if shown else "",
            text=shown.text if shown else "",
            cells=tuple(cells),
            committed=index <= commit,
            holders=holders,
            voters=len(voters),
        )

    def _entry_to_show(self, index: int, node_order: Sequence[str], *, committed: bool) -> LoggedEntry | None:
        """Return the entry to show: the committed one if there is one, else the first found in `node_order`."""
        for name in node_order:
            log = self.nodes.get(name)
            if log is None:
                continue
            entry = log.committed_entry(index) if committed else log.lines.get(index)
            if entry is not None:
                return entry
        return None

    def _cell(self, name: str, index: int, row_term: int | None) -> Cell:
        log = self.nodes.get(name)
        if log is None or index > log.last:
            return Cell("absent")
        committed = index <= log.commit
        if index < log.first:
            return Cell("compacted", committed=committed)
        entry = log.lines.get(index)
        if entry is None:
            return Cell("held", committed=committed)
        return Cell("held", entry.term, committed, row_term is not None and entry.term != row_term)


def _with_contents(line: LogLine) -> LogLine:
    """Add the fields that the line of an older node or recording lacks."""
    if line.contents is not None:
        return line
    without_effect = line.without_effect or older_wording.changed_nothing(line.text)
    return attrs.evolve(line, contents=older_wording.entry_contents(line.text), without_effect=without_effect)


def _knowledge_of_outcome(line: LogLine) -> tuple[bool, bool]:
    return bool(line.no_effects), line.with_effect or line.without_effect


def _leader_first(nodes: Sequence[str], leader: str) -> list[str]:
    return [leader, *(name for name in nodes if name != leader)] if leader else list(nodes)
