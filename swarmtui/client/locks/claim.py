"""The rules of a lock, without I/O: what a client writes, and what it concludes from the keys that it reads.

    locks/NAME          the holder; this key's version is the fencing token, which increases with each holder
    locks/NAME/LEASE    a waiter; the one with the lowest version is next

Each key is deleted with its owner's lease. The lock is acquired by a compare-and-swap that requires the key to be
absent. That alone guarantees a single holder; the queue only adds fairness.

A write can commit long after its client has given up on the answer. So a client never relies on what it remembers: the
lease on the holder's key says who holds the lock.
"""

import enum
from collections.abc import Iterable
from itertools import takewhile

from msgspec import Struct

from swarmtui.objects.lock_keys import LOCK_PREFIX
from swarmtui.objects.operations import Create, Put, Remove, Require, Transaction
from swarmtui.objects.records import KeyValue, Lease


class ClaimState(enum.Enum):
    """A client's position with respect to a lock."""

    HOLDING = "holding"
    NEXT = "next"  # the lock is free, and the client is first in the queue
    WAITING = "waiting"
    OUTSIDE = "outside"  # the client has no key


class LockKeys(Struct, frozen=True):
    """The keys of one lock at one moment. `waiters` are in the order of their turns."""

    holder: KeyValue | None
    waiters: tuple[KeyValue, ...]

    @property
    def is_free(self) -> bool:
        return self.holder is None and not self.waiters

    @property
    def has_plain_key(self) -> bool:
        """Whether the holder's key has no lease, because it was written like any other key while the lock was free."""
        return self.holder is not None and not self.holder.lease


class LockClaim(Struct, frozen=True):
    """One client's claim to the lock `name`. `holder` is the value of its keys."""

    name: str
    lease: Lease
    holder: bytes

    @property
    def key(self) -> str:
        return LOCK_PREFIX + self.name

    @property
    def _queue_key(self) -> str:
        return f"{self.key}/{self.lease.id}"

    def select_keys(self, records: Iterable[object]) -> LockKeys:
        """Return this lock's keys among records that may also belong to locks with a longer name."""
        keys = [record for record in records if isinstance(record, KeyValue)]
        queued = (key for key in keys if key.lease and key.id.startswith(self.key + "/"))
        waiters = sorted(queued, key=lambda key: key.version)
        holder = next((key for key in keys if key.id == self.key), None)
        return LockKeys(holder, tuple(waiters))

    def standing(self, keys: LockKeys) -> ClaimState:
        """Return whether this client holds the lock, is next, waits behind others, or has no key."""
        queue = [waiter.id for waiter in keys.waiters]
        if keys.holder is not None and keys.holder.lease == self.lease.id:
            return ClaimState.HOLDING
        if self._queue_key not in queue:
            return ClaimState.OUTSIDE
        return ClaimState.NEXT if keys.holder is None and queue[0] == self._queue_key else ClaimState.WAITING

    def keys_ahead(self, keys: LockKeys) -> list[KeyValue]:
        """Return the keys that must be deleted before it is this waiter's turn, the holder's first."""
        earlier = takewhile(lambda waiter: waiter.id != self._queue_key, keys.waiters)
        return [key for key in (keys.holder, *earlier) if key is not None]

    def take_free_lock(self) -> Transaction:
        """Return the write that creates the lease and the holder's key. It fails if there is a holder."""
        return Transaction((Create(self.lease), self._create(self.key)))

    def join_queue(self) -> Transaction:
        """Return the write that creates the lease and this client's waiter key."""
        return Transaction((Create(self.lease), self._create(self._queue_key)))

    def take_turn(self) -> Transaction:
        """Return the write that exchanges the waiter key for the holder's key. It fails if there is a holder."""
        return Transaction((Remove(KeyValue.TABLE, self._queue_key), self._create(self.key)))

    def require_held(self, version: int) -> Require:
        """Return the operation that fails a transaction unless the holder's key is still at this version."""
        return Require(KeyValue.TABLE, self.key, version=version)

    def release(self) -> Transaction:
        """Return the write that removes the lease, and with it this client's keys."""
        return Transaction((Remove(Lease.TABLE, self.lease.id),))

    def _create(self, key: str) -> Put:
        """Return a Put that attaches `key` to the lease. Expecting version 0 makes it fail if the key exists."""
        return Put(key, self.holder, 0, self.lease.id)
