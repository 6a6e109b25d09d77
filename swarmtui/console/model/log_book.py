"""Tracks each manager's Raft log: the rows to show and the ranges to request next.

Marks say how far each node is; the entries themselves are asked of each node for the rows on the screen, and only those. A
cell shows the term that this node gave for this index, never one that was inferred from another node: in a partition
that difference says it all.

What a node told of a committed entry is so for ever. An entry that was not yet committed may be overwritten by a leader of a
later term, and a mark need not say so: it is forgotten when its node comes to a new term, and asked for again.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Sequence

import attrs

from swarmtui.wire.node_calls import LOG_RANGE_MAX, LogLines

KEPT_LINES_MAX = 4000  # of one node
READABLE_LAG_MAX = 2000  # entries that the shown end may lie behind the true one
KEPT_MARGIN = 1000  # lines above the bound before the oldest are dropped, so that dropping is rare
OLDER_RUN = 4  # entries after an older one that are asked for with it
TERM_STARTS_MAX = 20
DELETED_MAX = 200  # overwritten entries that are remembered

Commit = tuple[tuple[str, ...], int, int]
"""A LogLine's holders, counted index and counted term."""
NO_COMMIT: Commit = ((), 0, 0)


@attrs.define
class NodeLog:
    """One node's log: how far it reaches, in which term it is, and the entries that we asked for: index to (term, kind,
    text). `open` are those of them that were not yet committed when they were told."""

    first: int = 1
    last: int = 0
    commit: int = 0
    term: int = 0
    lines: dict[int, tuple[int, str, str]] = attrs.field(factory=dict)
    open: set[int] = attrs.field(factory=set)
    told: int = 0  # the newest entry that it told us
    commits: dict[int, Commit] = attrs.field(factory=dict)  # of the lines that it committed as the leader
    follows: bool = True  # another node leads it, and may overwrite its entries

    def copy(self) -> NodeLog:
        return attrs.evolve(self, lines=dict(self.lines), open=set(self.open), commits=dict(self.commits))

    def forget(self, indexes: Iterable[int]) -> None:
        """These entries may be others by now."""
        for index in indexes:
            self.lines.pop(index, None)
            self.commits.pop(index, None)
            self.open.discard(index)
            self.told = min(self.told, index - 1)

    def is_told(self, index: int) -> bool:
        """Whether nothing more is to be learnt of this entry: committed, it may say what came of it."""
        return index in self.lines and not (index in self.open and index <= self.commit)

    def certain(self, index: int) -> tuple[int, str, str] | None:
        """The committed entry at this index, if this node has told it: one of its own term is what it was."""
        entry = self.lines.get(index) if index <= self.commit else None
        return None if entry is None or (index in self.open and entry[0] != self.term) else entry


@attrs.frozen
class Cell:
    """One node's part in one row. `term` None: it has the entry, but has not told us yet. `state` is `held`, `absent`,
    `deleted` or `compacted`; `committed` by the node's own commit index; `differs` from what the row says."""

    state: str
    term: int | None = None
    committed: bool = False
    differs: bool = False


@attrs.frozen
class LogRow:
    """One index. `term`, `kind` and `text` are those of the committed entry or, before there is one, the leading node's.
    `holders` of `voters` are known to have that very entry; `committed` as far as any node knows. `note` is the state
    of a conflicting entry."""

    index: int
    term: int | None
    kind: str
    text: str
    cells: tuple[Cell, ...]
    committed: bool
    holders: int
    voters: int
    note: str = ""
    is_conflict: bool = False  # an extra row, for another entry at the same index
    is_overwritten: bool = False


class LogBook:
    """What is known of the logs of all managers."""

    def __init__(self) -> None:
        self.nodes: dict[str, NodeLog] = {}
        self.version = 0  # rises with every change, so that an unchanged log is not drawn again
        self._deleted: dict[tuple[int, int], tuple[str, frozenset[str]]] = {}  # (index, term): text, and by whom
        self.term_starts: dict[int, int] = {}  # the index of each term's first committed entry, where that was seen

    def copy(self) -> LogBook:
        """A book that stays as it is while this one goes on: for the held view."""
        other = LogBook()
        other.nodes = {name: log.copy() for name, log in self.nodes.items()}
        other._deleted, other.term_starts = dict(self._deleted), dict(self.term_starts)
        return other

    def mark(
        self, node: str, *, term: int, first: int, last: int, commit: int, truncated_from: int = 0, follows: bool = True
    ) -> None:
        """How far the node's log reaches now. Everything from `truncated_from` on was overwritten."""
        log = self.nodes.setdefault(node, NodeLog())
        if truncated_from or (log.first, log.last, log.commit, log.term, log.follows) != (
            first,
            last,
            commit,
            term,
            follows,
        ):
            self.version += 1
        cut = min(last + 1, truncated_from or last + 1)
        if cut <= log.last or truncated_from:
            log.forget([index for index in log.lines if index >= cut])
        if term == log.term + 1 and commit == log.commit and not follows:
            # An election: no leader of the new term has written to this log, so the last leader's entries are intact.
            log.forget([index for index in log.open if index > commit and log.lines[index][0] != log.term])
        elif term != log.term or (follows and not log.follows):
            log.forget([index for index in log.open if index > log.commit])
        elif (
            commit > log.commit
        ):  # what an earlier leader left behind may have been overwritten before this was committed
            log.forget([index for index in log.open if index <= commit and log.lines[index][0] != term])
        log.first, log.last, log.commit, log.term, log.follows = first, last, commit, term, follows

    def truncated(self, node: str, entries: Iterable[tuple[int, int, str]]) -> None:
        """Remember the entries (index, term, text) that this node deleted in favour of the leader's."""
        for index, term, text in entries:
            _, nodes = self._deleted.get((index, term), ("", frozenset[str]()))
            self._deleted[index, term] = text, nodes | {node}
        for key in sorted(self._deleted)[:-DELETED_MAX]:
            del self._deleted[key]

    def answer(self, node: str, answer: LogLines) -> None:
        """Entries as the node holds them, or held them a moment ago."""
        log = self.nodes.setdefault(node, NodeLog())
        self.version += 1
        for line in answer.lines:
            if not line.committed and (line.index <= log.commit or line.index > log.last > 0) and line.term != log.term:
                continue  # older than what the marks have told since: by now it may be another entry
            log.lines[line.index] = (line.term, line.kind, line.text)
            if line.holders:
                log.commits[line.index] = tuple(map(sys.intern, line.holders)), line.counted_index, line.counted_term
            log.told = max(log.told, line.index)
            (log.open.discard if line.committed else log.open.add)(line.index)
            if line.committed and log.lines.get(line.index - 1, (line.term,))[0] < line.term:
                self.term_starts[line.term] = line.index
        if len(self.term_starts) > TERM_STARTS_MAX:
            self.term_starts = dict(sorted(self.term_starts.items())[-TERM_STARTS_MAX:])
        if not log.term:  # from the first mark on marks alone say how far it is: an answer does not say in which term
            log.first, log.last = max(log.first, answer.first), max(log.last, answer.last)
            log.commit = max(log.commit, answer.commit)
        if len(log.lines) > KEPT_LINES_MAX + KEPT_MARGIN:
            for index in sorted(log.lines)[: len(log.lines) - KEPT_LINES_MAX]:
                del log.lines[index]
                log.commits.pop(index, None)
                log.open.discard(index)

    @property
    def last(self) -> int:
        return max((log.last for log in self.nodes.values()), default=0)

    def readable(self, nodes: Sequence[str]) -> int:
        """The newest index that all of these nodes told us: where a log that grows fast is shown from, so that it can be
        read. A node that has told nothing lately holds up none; with none left it is the newest index of all."""
        behind = [
            log.told
            for name in nodes
            if (log := self.nodes.get(name)) is not None and log.told and 0 < log.last - log.told <= READABLE_LAG_MAX
        ]
        newest = self.last
        lagging = min(behind, default=newest)
        return lagging if newest - lagging <= READABLE_LAG_MAX else newest

    @property
    def first(self) -> int:
        return min((log.first for log in self.nodes.values() if log.last), default=1)

    def missing(self, nodes: Sequence[str], top: int, count: int) -> list[tuple[str, int, int]]:
        """What to ask for so that the rows top, top-1, … can be shown: (node, first, last), one question a node at most."""
        asked = ((node, self._not_told(node, top, count)) for node in nodes)
        return [(node, *span) for node, span in asked if span is not None]

    def newest(self, nodes: Sequence[str], count: int) -> list[tuple[str, int, int]]:
        """What to ask for so that the newest rows can be followed: of each node the end of its own log, which in a
        partition lies far behind. Else what it never told would hold up the end that all have told."""
        asked = ((node, self._not_told(node, self.nodes[node].last, count)) for node in nodes if node in self.nodes)
        return [(node, *span) for node, span in asked if span is not None]

    def newest_or(self, nodes: Sequence[str], count: int, indexes: Sequence[int]) -> list[tuple[str, int, int]]:
        """Like `newest`, but a node that has not told one of these older entries is asked for that first."""
        asked = {node: (first, last) for node, first, last in self.newest(nodes, count)}
        for node in nodes:
            older = (index for index in indexes if node in self.nodes and index <= self.nodes[node].last - count)
            if span := next(filter(None, (self._not_told(node, index, 1) for index in older)), None):
                asked[node] = span[0], span[0] + OLDER_RUN
        return [(node, *span) for node, span in asked.items()]

    def _not_told(self, node: str, top: int, count: int) -> tuple[int, int] | None:
        """Of the entries down from `top`, the span that this node has and has not told yet."""
        log = self.nodes.get(node)
        if log is None:
            return None
        low, high = max(top - count + 1, log.first, 1), min(top, log.last)
        while low <= high and log.is_told(low):
            low += 1
        while high >= low and log.is_told(high):
            high -= 1
        return (max(low, high - LOG_RANGE_MAX + 1), high) if low <= high else None

    def rows(self, nodes: Sequence[str], voters: Sequence[str], leader: str, top: int, count: int) -> list[LogRow]:
        """The rows of the indexes top, top-1, … down to the first that any node still has, a cell for each of `nodes`."""
        order, commit = _leader_first(nodes, leader), self._commit
        bottom = max(self.first, top - count + 1, 1)
        return [self._row(index, nodes, voters, order, commit) for index in range(top, bottom - 1, -1)]

    def texts(self, nodes: Sequence[str], leader: str, top: int, count: int) -> Iterator[tuple[int, int, str]]:
        """The index, term and text of the entries that `rows` would show, as far as they are known."""
        order, commit = _leader_first(nodes, leader), self._commit
        logs = [self.nodes[name] for name in order if name in self.nodes]
        for index in range(top, max(0, top - count), -1):
            for log in logs:
                if entry := log.certain(index) if index <= commit else log.lines.get(index):
                    yield index, entry[0], entry[2]
                    break

    @property
    def _commit(self) -> int:
        return max((log.commit for log in self.nodes.values()), default=0)

    def conflicts(self, nodes: Sequence[str], leader: str) -> list[LogRow]:
        """A row for each entry that a node holds or held in place of the one in `rows`, in ascending order."""
        texts = {key: text for key, (text, _) in self._deleted.items()}
        for log in (self.nodes[name] for name in nodes if name in self.nodes):
            texts |= {(index, log.lines[index][0]): log.lines[index][2] for index in log.open if index > log.commit}
        order, first, commit = _leader_first(nodes, leader), self.first, self._commit
        rows = []
        for (index, term), text in sorted(texts.items()):
            shown = self._entry(index, order, committed=index <= commit)
            differs = shown[0] != term if shown else (index, term) in self._deleted
            if differs and index >= first:
                rows.append(self._conflict(index, term, text, nodes))
        return rows

    def _conflict(self, index: int, term: int, text: str, nodes: Sequence[str]) -> LogRow:
        _, deleted_by = self._deleted.get((index, term), ("", ()))
        holders = [name for name in nodes if self._cell(name, index, None).term == term]
        cells = dict.fromkeys(deleted_by, Cell("deleted", term)) | dict.fromkeys(holders, Cell("held", term))
        return LogRow(
            index=index,
            term=term,
            kind="",
            text=text,
            cells=tuple(cells.get(name, Cell("absent")) for name in nodes),
            committed=False,
            holders=len(holders),
            voters=0,
            note=f"only on {' '.join(holders)}" if holders else "overwritten",
            is_conflict=True,
            is_overwritten=not holders,
        )

    def _row(
        self, index: int, nodes: Sequence[str], voters: Sequence[str], order: Sequence[str], commit: int
    ) -> LogRow:
        told = self._entry(index, order, committed=index <= commit)
        cells, holders = [], 0
        for name in nodes:
            cell = self._cell(name, index, told[0] if told else None)
            cells.append(cell)
            if name in voters and not cell.differs and (cell.committed or (told is not None and cell.term == told[0])):
                holders += 1
        term, kind, text = told if told else (None, "", "")
        return LogRow(
            index=index,
            term=term,
            kind=kind,
            text=text,
            cells=tuple(cells),
            committed=index <= commit,
            holders=holders,
            voters=len(voters),
        )

    def _entry(self, index: int, order: Sequence[str], *, committed: bool) -> tuple[int, str, str] | None:
        """Whose entry the row tells: of a committed one only a node's that knows it to be committed, else the first that
        was told, the leader's before all."""
        logs = [self.nodes[name] for name in order if name in self.nodes]
        if committed:
            return next((entry for log in logs if (entry := log.certain(index)) is not None), None)
        return next((entry for log in logs if (entry := log.lines.get(index)) is not None), None)

    def _cell(self, name: str, index: int, told_term: int | None) -> Cell:
        log = self.nodes.get(name)
        if log is None or index > log.last:
            return Cell("absent")
        committed = index <= log.commit
        if index < log.first:
            return Cell("compacted", committed=committed)
        entry = log.lines.get(index)
        if entry is None:
            return Cell("held", committed=committed)
        return Cell("held", entry[0], committed, told_term is not None and entry[0] != told_term)


def _leader_first(nodes: Sequence[str], leader: str) -> list[str]:
    return [leader, *(name for name in nodes if name != leader)] if leader else list(nodes)
