"""Streams store changes from any retained index, and tells a watcher when it has missed some.

Changes are published once their whole entry is applied, so a watcher always sees a store that includes them. `History`
retains recent changes, so that a watch can start at the index of an earlier read.

A watcher that falls behind or starts too far back, or whose store is replaced by a snapshot, gets one `Resync` instead
of changes. It must then reread the store before any further entry is applied, and can continue with `take`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import NamedTuple

import attrs

from swarmtui.objects.records import KeyValue, Record
from swarmtui.store.tables import KV

WATCH_CHANGES_MAX = 10_000  # queued in one watch
WATCH_BYTES_MAX = 64 * 1024 * 1024  # total size of the entries whose changes are queued in one watch
HISTORY_CHANGES_MAX = 8_192
HISTORY_BYTES_MAX = 8 * 1024 * 1024  # total size of the entries whose changes are retained


@attrs.define
class Change:
    """A write of one object by the entry at `index`.

    `before` is None for a creation, and `after` for a removal. For a key that was put, `before` is always None (see
    KeysPut).
    """

    index: int
    table: str
    before: Record | None
    after: Record | None

    @property
    def id(self) -> str:
        known = self.after or self.before
        return known.id if known is not None else ""


@attrs.frozen
class Resync:
    """Tells a watcher that it missed changes up to `index` and must read the store again."""

    index: int
    reason: str


RecordChange = tuple[str, Record | None, Record | None]
"""(table, before, after) of one object."""


class KeysPut(NamedTuple):
    """The new rows of consecutive Puts.

    Under load an entry holds hundreds, and one Change object for each would be a large part of the cost of applying it.
    The replaced rows are not kept: no watcher needs them, and they are cheapest to free while still in the CPU cache.
    """

    table: str
    rows: list[KeyValue]


RawChanges = RecordChange | KeysPut
"""Changes as `apply` records them. They become Change objects only when a watcher takes them."""


def _count(raw: RawChanges) -> int:
    return len(raw.rows) if isinstance(raw, KeysPut) else 1


def _changes(index: int, raw: RawChanges) -> Iterator[Change]:
    if not isinstance(raw, KeysPut):
        yield Change(index, *raw)
        return
    for row in raw.rows:
        yield Change(index, KV, None, row)


class Watch:
    """One watcher's queue of changes."""

    def __init__(
        self, close: Callable[[Watch], None], tables: Collection[str] | None, limit: int = WATCH_CHANGES_MAX
    ) -> None:
        self._wake: Callable[[], None] = _ignore
        self._close = close
        self._tables = None if tables is None else frozenset(tables)
        self._limit = limit
        self._waiting: list[tuple[int, RawChanges]] = []
        self._count = 0  # queued changes
        self._bytes = 0  # total size of their entries
        self._resync: Resync | None = None
        self._notified = False  # `wake` was called since the last `take`

    def __len__(self) -> int:
        return self._count

    @property
    def wake(self) -> Callable[[], None]:
        """The callback for new changes. It fires once until the next `take`, and at once if set while changes are
        queued.
        """
        return self._wake

    @wake.setter
    def wake(self, wake: Callable[[], None]) -> None:
        self._wake = wake
        if self._notified:
            wake()

    def take(self) -> list[Change] | Resync:
        """Return and clear the queued changes, oldest first, or return a Resync if some were missed."""
        self._notified = False
        if self._resync is not None:
            missed, self._resync = self._resync, None
            return missed
        waiting, self._waiting, self._count, self._bytes = self._waiting, [], 0, 0
        return [change for index, raw in waiting for change in _changes(index, raw)]

    def close(self) -> None:
        """Stop receiving changes."""
        self._close(self)
        self._waiting, self._count = [], 0

    def offer(self, index: int, changes: Sequence[RawChanges], touched: Collection[str], size: int = 0) -> None:
        """Queue an entry's changes to the watched tables. `touched` names the tables that it changed, and `size` is its
        size.
        """
        if self._resync is not None:
            self._resync = Resync(index, self._resync.reason)
            return
        tables = self._tables
        if tables is not None and tables.isdisjoint(touched):
            return
        for raw in changes:
            if tables is None or raw[0] in tables:
                self._waiting.append((index, raw))
                self._count += _count(raw)
        self._bytes += size
        if self._bytes > WATCH_BYTES_MAX:
            self.miss(index, f"{self._bytes} bytes of changes were queued, the limit is {WATCH_BYTES_MAX}")
        elif self._count > self._limit:
            self.miss(index, f"{self._count} changes were queued, the limit is {self._limit}")
        elif self._count:
            self._notify()

    def miss(self, index: int, reason: str) -> None:
        """Replace the queued changes with a Resync."""
        self._waiting, self._count, self._bytes = [], 0, 0
        self._resync = Resync(index, reason)
        self._notify()

    def _notify(self) -> None:
        if not self._notified:
            self._notified = True
            self._wake()


def _ignore() -> None:
    """Do nothing: the default callback, for watchers that poll."""


class History:
    """The most recent changes, so that a watch can start in the past."""

    def __init__(self) -> None:
        self._entries: deque[tuple[int, Sequence[RawChanges], int]] = deque()
        self._changes = 0
        self._bytes = 0
        self.begins_after = 0  # all changes after this index are retained

    def add(self, index: int, changes: Sequence[RawChanges], size: int) -> None:
        """Retain an entry's changes, and evict the oldest beyond the limits. The entry's `size` bounds their memory
        use.
        """
        self._entries.append((index, changes, size))
        self._changes += sum(map(_count, changes))
        self._bytes += size
        while self._changes > HISTORY_CHANGES_MAX or self._bytes > HISTORY_BYTES_MAX:
            self.begins_after, forgotten, size = self._entries.popleft()
            self._changes -= sum(map(_count, forgotten))
            self._bytes -= size

    def since(self, after: int) -> list[tuple[int, Sequence[RawChanges]]] | None:
        """Return the changes after index `after`, or None if some are no longer retained."""
        if after < self.begins_after:
            return None
        return [(index, changes) for index, changes, _ in self._entries if index > after]

    def restart(self, index: int) -> None:
        self._entries.clear()
        self._changes = self._bytes = 0
        self.begins_after = index
