"""Retains the most recent changes, so that a watch can start in the past.

The changes of keys have a history of their own, which tasks and lease renewals do not push out. Snapshots include it,
so that it outlasts a restart.
"""

from collections import deque
from collections.abc import Sequence
from itertools import takewhile

import msgspec

from swarmtui.objects.records import KeyValue
from swarmtui.store.watch import Change

HISTORY_CHANGES_MAX = 8_192
HISTORY_BYTES_MAX = 8 * 1024 * 1024  # total size of the entries whose changes are retained

RetainedEntry = tuple[int, Sequence[Change], int]
"""A log entry's index, its changes, and its size in bytes."""

StoredKeyHistory = tuple[int, list[tuple[int, list[KeyValue | str], int]]]
"""A `FrozenHistory` of keys as a snapshot stores it. Each change is the row that was written or the deleted key."""


class FrozenHistory(msgspec.Struct, frozen=True):
    """A copy of a `History`, for a snapshot."""

    begins_after: int
    entries: tuple[RetainedEntry, ...]


class History:
    """The changes of the most recent log entries."""

    def __init__(self) -> None:
        self._entries: deque[RetainedEntry] = deque()  # oldest first
        self._change_count = 0
        self._bytes = 0
        self.begins_after = 0  # all changes after this index are retained
        self.without_effect: dict[int, Sequence[int]] = {}  # `add`'s argument of that name, by the entry's index

    def add(self, index: int, changes: Sequence[Change], size: int, without_effect: Sequence[int] = ()) -> None:
        """Retain an entry's changes, evicting the oldest beyond the limits.

        `size` is the entry's size, and `without_effect` has the positions of its transactions that changed nothing.
        """
        if without_effect:
            self.without_effect[index] = without_effect
        self._entries.append((index, changes, size))
        self._change_count += len(changes)
        self._bytes += size
        while self._change_count > HISTORY_CHANGES_MAX or self._bytes > HISTORY_BYTES_MAX:
            self.begins_after, evicted, size = self._entries.popleft()
            self.without_effect.pop(self.begins_after, None)
            self._change_count -= len(evicted)
            self._bytes -= size

    def since(self, after: int) -> list[tuple[int, Sequence[Change]]] | None:
        """Return the changes after index `after`, or None if some are no longer retained."""
        if after < self.begins_after:
            return None
        newest_first = takewhile(lambda entry: entry[0] > after, reversed(self._entries))
        return [(index, changes) for index, changes, _ in newest_first][::-1]

    def restart(self, index: int) -> None:
        """Drop all retained changes, because a snapshot at `index` has replaced the store."""
        self._entries.clear()
        self.without_effect.clear()
        self._change_count = self._bytes = 0
        self.begins_after = index

    def freeze(self) -> FrozenHistory:
        return FrozenHistory(self.begins_after, tuple(self._entries))

    def load(self, frozen: FrozenHistory) -> None:
        """Replace the retained changes with those of a snapshot."""
        self.restart(frozen.begins_after)
        for index, changes, size in frozen.entries:
            self.add(index, changes, size)


def changes_of_keys(changes: Sequence[Change]) -> list[Change]:
    """Select the changes for the history of keys. A deletion loses its value, which the entry's size does not count."""
    return [
        change if change.after is not None else _key_change(change.index, change.id)
        for change in changes
        if change.table == KeyValue.TABLE
    ]


def encode_key_history(history: FrozenHistory) -> StoredKeyHistory:
    entries = [
        (index, [_stored_change(change) for change in changes], size) for index, changes, size in history.entries
    ]
    return history.begins_after, entries


def decode_key_history(plain: object) -> FrozenHistory:
    """Decode the result of `encode_key_history`. Raises msgspec.ValidationError."""
    begins_after, stored_entries = msgspec.convert(plain, StoredKeyHistory)
    entries = [(index, [_key_change(index, row) for row in rows], size) for index, rows, size in stored_entries]
    return FrozenHistory(begins_after, tuple(entries))


def _stored_change(change: Change) -> KeyValue | str:
    return change.after if isinstance(change.after, KeyValue) else change.id


def _key_change(index: int, stored: KeyValue | str) -> Change:
    if isinstance(stored, KeyValue):
        return Change(index, KeyValue.TABLE, None, stored)
    deleted = KeyValue(stored, 0, 0.0, 0.0, b"")  # a watch reports only its key
    return Change(index, KeyValue.TABLE, deleted, None)
