"""Remembers which lock each recently removed lease was for, so that its log entries can still name the lock.

This is only for display. It is not replicated state, and no snapshot has it.
"""

from collections import OrderedDict
from collections.abc import Iterable

from swarmtui.objects.lock_keys import LockKey, as_lock_key
from swarmtui.objects.records import KeyValue
from swarmtui.store.watch import Change

ENDED_LOCKS_MAX = 5_000


class EndedLocks:
    def __init__(self) -> None:
        self._by_lease: OrderedDict[str, LockKey] = OrderedDict()

    def add(self, changes: Iterable[Change]) -> None:
        for change in changes:
            removed = change.before  # a key that was put has none
            if isinstance(removed, KeyValue) and (key := as_lock_key(removed.id, removed.value, removed.lease)):
                self._by_lease[key.lease] = key
        while len(self._by_lease) > ENDED_LOCKS_MAX:
            self._by_lease.popitem(last=False)

    def of_lease(self, lease: str) -> LockKey | None:
        return self._by_lease.get(lease)
