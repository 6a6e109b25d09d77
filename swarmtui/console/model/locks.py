"""Follows the keys under `locks/`, and sums them up as one row for each lock.

A lock can change hands hundreds of times a second. So the console's connection keeps a `LockTable`, and the model, the
history and recordings get only its rows.
"""

import heapq
from collections.abc import Iterable

import attrs

from swarmtui.objects.lock_keys import LockKey, as_lock_key
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import RecordsChanged

SERIES_GAP_S = 2.0  # a lock that is taken again within this time continues its count
BUSY_TAKES_MIN = 5  # from this count, a series is shown by its count
FREE_SHOWN_S = 60.0  # how long a lock keeps its row after it has become free
ROWS_MAX = 20  # of locks in use, and of free ones
WAITERS_NAMED_MAX = 5


@attrs.frozen
class LastHolder:
    """The client that held a lock before. `is_end_seen` is false if the console missed the changes of that time."""

    client: str
    lease: str
    is_end_seen: bool = True
    has_expired: bool = False


@attrs.frozen
class LockRow:
    """One lock. `waiters` are the first in its queue, and `takes` counts the latest series, up to `taken_at`.

    With `includes_others`, the series is of several locks that one client took in quick succession.
    """

    name: str
    changed_at: float = 0.0
    holder: str = ""
    waiters: tuple[str, ...] = ()
    waiter_count: int = 0
    last_holder: LastHolder | None = None
    takes: int = 0
    taken_at: float = 0.0
    includes_others: bool = False

    @property
    def is_in_use(self) -> bool:
        return bool(self.holder or self.waiters)

    @property
    def latest_client(self) -> str:
        return self.holder or (self.last_holder.client if self.last_holder else "")

    def is_busy(self, now: float) -> bool:
        """Whether it changes hands too fast to be read."""
        return self.takes >= BUSY_TAKES_MIN and now - self.taken_at < SERIES_GAP_S


@attrs.frozen
class LocksSeen:
    """The locks that matter most, and the number of the others that are in use."""

    rows: tuple[LockRow, ...] = ()
    omitted: int = 0

    def shown_at(self, now: float, expired_leases: Iterable[str]) -> LocksSeen:
        """Leave out the locks that have long been free, and mark the holders whose leases have expired."""
        expired = set(expired_leases)
        rows = []
        for row in self.rows:
            last = row.last_holder
            if last is not None and last.lease in expired:
                last = attrs.evolve(last, has_expired=True)
            if row.is_in_use or now - row.changed_at < FREE_SHOWN_S:
                rows.append(attrs.evolve(row, last_holder=last))
        return LocksSeen(tuple(rows), self.omitted)


class LockTable:
    """All locks, complete as of the log index `index`. Give it every change of their keys, in order."""

    def __init__(self) -> None:
        self.index = 0
        self._keys: dict[str, LockKey] = {}
        self._queues: dict[str, dict[LockKey, tuple[int, str]]] = {}  # by lock, each waiter with its sort key
        self._in_use: dict[str, LockRow] = {}
        self._free: dict[str, LockRow] = {}  # oldest first
        self._parts: list[RecordsChanged] = []  # of a change whose last part has not come yet

    def begin_stream(self) -> None:
        """Forget an incomplete change, which the new stream sends again."""
        self._parts = []

    def apply(self, change: RecordsChanged, now: float) -> None:
        self._parts.append(change)
        if change.more:
            return
        parts = self._parts
        self._parts = []
        if change.index < self.index:  # from a manager that is behind
            return
        self.index = change.index
        if parts[0].reset:
            self._reset([*_keys_in(part) for part in parts], now)
            return
        for part in parts:
            for record in _keys_in(part):
                self._add(record)
            for _, id in part.removed:
                self._remove(id, now, is_seen=True)

    def summary(self) -> LocksSeen:
        in_use = sorted(self._in_use.values(), key=lambda row: (not row.waiters, -row.changed_at))
        return LocksSeen((*in_use[:ROWS_MAX], *self._free.values()), len(in_use[ROWS_MAX:]))

    def _reset(self, records: list[KeyValue], now: float) -> None:
        leases = {record.id: record.lease for record in records}
        for id, key in list(self._keys.items()):
            if leases.get(id) != key.lease:
                self._remove(id, now, is_seen=False)
        for record in sorted(records, key=lambda record: record.version):
            self._add(record)

    def _add(self, record: KeyValue) -> None:
        key = as_lock_key(record.id, record.value, record.lease)
        if key is None or self._keys.get(record.id) == key:
            return
        row = self._in_use.get(key.lock) or self._free.get(key.lock) or LockRow(key.lock)
        self._keys[record.id] = key
        moment = record.updated_at
        if key.is_waiting:
            self._queues.setdefault(key.lock, {})[key] = record.version, record.id
        elif moment - row.taken_at < SERIES_GAP_S:
            row = attrs.evolve(row, holder=key.client, takes=row.takes + 1, taken_at=moment)
        else:
            row = attrs.evolve(row, holder=key.client, takes=1, taken_at=moment, includes_others=False)
        self._store(row, moment)

    def _remove(self, id: str, now: float, *, is_seen: bool) -> None:
        key = self._keys.pop(id, None)
        if key is None:
            return
        row = self._in_use.get(key.lock) or LockRow(key.lock)
        if key.is_waiting:
            del self._queues[key.lock][key]
        else:
            row = attrs.evolve(row, holder="", last_holder=LastHolder(key.client, key.lease, is_seen))
            if not row.waiters:
                row = self._with_series_of_client(row, now)
        self._store(row, now)

    def _with_series_of_client(self, row: LockRow, now: float) -> LockRow:
        """Take over the counts of the locks that the same client has just used, if together they are many."""
        recent = [other for other in (row, *self._free.values()) if now - other.taken_at < SERIES_GAP_S]
        series = [other for other in recent if other.latest_client == row.latest_client]
        takes = sum(other.takes for other in series)
        if row not in series or len(series) == 1 or takes < BUSY_TAKES_MIN:
            return row
        for other in series:
            self._free.pop(other.name, None)
        return attrs.evolve(row, takes=takes, includes_others=True)

    def _store(self, row: LockRow, moment: float) -> None:
        queue = self._queues.get(row.name, {})
        first = heapq.nsmallest(WAITERS_NAMED_MAX, queue, key=queue.__getitem__)
        waiters = tuple(key.client for key in first)
        row = attrs.evolve(row, changed_at=moment, waiters=waiters, waiter_count=len(queue))
        self._in_use.pop(row.name, None)
        self._free.pop(row.name, None)
        if row.is_in_use:
            self._in_use[row.name] = row
            return
        self._queues.pop(row.name, None)
        self._free[row.name] = row
        if len(self._free) > ROWS_MAX:
            del self._free[next(iter(self._free))]


def _keys_in(change: RecordsChanged) -> list[KeyValue]:
    return [record for record in change.records if isinstance(record, KeyValue)]
