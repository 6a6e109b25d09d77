"""Keeps the cluster's records at the highest log index that any manager reported.

Records are streamed from one manager at a time, and the next manager may be behind. Each change carries its log index,
so older changes are ignored.
"""

from itertools import chain
from typing import Any

from swarmtui.objects.records import Cluster, Node, Record, Service, Task
from swarmtui.wire.node_calls import RecordsChanged

EVERYTHING = "*"  # the cache key for the records of all tables


class RecordCache:
    """The cluster, node, service and task records, complete as of the log index `index`."""

    def __init__(self) -> None:
        self.index = 0
        self._tables: dict[str, dict[str, Record]] = {cls.TABLE: {} for cls in (Cluster, Node, Service, Task)}
        self._keys_in_reset: set[tuple[str, str]] | None = None  # the (table, ID) pairs received during a reset
        self._cached_records: dict[str, tuple[Any, ...]] = {}

    def __getstate__(self) -> dict[str, object]:
        return {**vars(self), "_cached_records": {}}

    def records_of[R: Record](self, cls: type[R]) -> tuple[R, ...]:
        """Return the records of this class, sorted by ID."""
        if cls.TABLE not in self._cached_records:
            table = self._tables[cls.TABLE]
            self._cached_records[cls.TABLE] = tuple(table[id] for id in sorted(table))
        return self._cached_records[cls.TABLE]

    def all_records(self) -> tuple[Record, ...]:
        if EVERYTHING not in self._cached_records:
            self._cached_records[EVERYTHING] = tuple(
                chain.from_iterable(table.values() for table in self._tables.values())
            )
        return self._cached_records[EVERYTHING]

    def apply(self, change: RecordsChanged) -> None:
        """Apply one change. When a multi-part reset ends, delete the records that it did not list.

        A reset lists all records, and may be split into several changes. All but the last of them have `more` set.
        """
        if change.reset:
            self._keys_in_reset = set() if change.index >= self.index else None
        if change.index < self.index:
            return
        self._cached_records.clear()
        for record in change.records:
            if (table := self._tables.get(record.TABLE)) is not None:
                table[record.id] = record
                if self._keys_in_reset is not None:
                    self._keys_in_reset.add((record.TABLE, record.id))
        for name, id in change.removed:
            self._tables.get(name, {}).pop(id, None)
        if change.more:
            return
        if self._keys_in_reset is not None:
            for name, table in self._tables.items():
                for id in [id for id in table if (name, id) not in self._keys_in_reset]:
                    del table[id]
            self._keys_in_reset = None
        self.index = change.index
