"""Streams store changes from any retained index, and tells a watcher when it has missed some.

Changes are published once their whole entry is applied, so a watcher always sees a store that includes them. `history`
retains recent changes, so that a watch can start at the index of an earlier read.

A watcher gets one `Resync` instead of changes if it falls behind, starts too far back, or a snapshot replaces the
store. It must then reread the store before any further entry is applied, and can continue with `take`.
"""

from collections.abc import Callable, Collection, Sequence

import attrs

from swarmtui.objects.records import Record

WATCH_CHANGES_MAX = 10_000  # queued in one watch
WATCH_BYTES_MAX = 64 * 1024 * 1024  # total size of the entries whose changes are queued in one watch


@attrs.define
class Change:
    """A write of one object by the entry at `index`.

    `before` is None for a creation, and `after` for a removal. For a key that was put, `before` is always None, so
    that the history does not keep replaced values in memory.
    """

    index: int
    table: str
    before: Record | None
    after: Record | None

    @property
    def id(self) -> str:
        record = self.after or self.before
        return record.id if record is not None else ""


@attrs.frozen
class Resync:
    """Tells a watcher that it missed changes up to `index` and must read the store again."""

    index: int
    reason: str


class Watch:
    """One watcher's queue of changes. If more than `limit` are queued, they are replaced with a Resync."""

    def __init__(
        self, close: Callable[[Watch], None], tables: Collection[str] | None, limit: int = WATCH_CHANGES_MAX
    ) -> None:
        self._wake: Callable[[], None] = _do_nothing
        self._close = close
        self._tables = None if tables is None else frozenset(tables)
        self._limit = limit
        self._waiting: list[Change] = []
        self._bytes = 0  # total size of the queued changes' entries
        self._resync: Resync | None = None
        self._is_notified = False  # `on_changes` was called since the last `take`

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def on_changes(self) -> Callable[[], None]:
        """The callback for new changes. It is called at most once between two calls of `take`.

        If changes are already queued, setting the callback calls it immediately.
        """
        return self._wake

    @on_changes.setter
    def on_changes(self, callback: Callable[[], None]) -> None:
        self._wake = callback
        if self._is_notified:
            callback()

    def take(self) -> list[Change] | Resync:
        """Return and clear the queued changes, oldest first, or return a Resync if some were missed."""
        self._is_notified = False
        if self._resync is not None:
            resync = self._resync
            self._resync = None
            return resync
        changes = self._waiting
        self._waiting = []
        self._bytes = 0
        return changes

    def close(self) -> None:
        self._close(self)
        self._waiting = []

    def offer(self, index: int, changes: Sequence[Change], size: int = 0) -> None:
        """Queue the entry's changes that affect the watched tables. `size` is the entry's size in bytes."""
        if self._resync is not None:
            self._resync = Resync(index, self._resync.reason)
            return
        watched = [change for change in changes if self._tables is None or change.table in self._tables]
        if not watched:
            return
        self._waiting += watched
        self._bytes += size
        if self._bytes > WATCH_BYTES_MAX:
            self.force_resync(index, f"{self._bytes} bytes of changes were queued, the limit is {WATCH_BYTES_MAX}")
        elif len(self._waiting) > self._limit:
            self.force_resync(index, f"{len(self._waiting)} changes were queued, the limit is {self._limit}")
        else:
            self._notify()

    def force_resync(self, index: int, reason: str) -> None:
        """Replace the queued changes with a Resync."""
        self._waiting = []
        self._bytes = 0
        self._resync = Resync(index, reason)
        self._notify()

    def _notify(self) -> None:
        if not self._is_notified:
            self._is_notified = True
            self._wake()


def _do_nothing() -> None:
    """Do nothing: the default callback, for watchers that poll."""
