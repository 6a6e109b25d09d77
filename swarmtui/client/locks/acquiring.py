"""Acquires a lock with one lease. Each waiter watches only the key ahead of its own, so a release wakes one waiter."""

import warnings
from contextlib import suppress

import trio

from swarmtui.client.elections import ELECTION_TIMEOUT_S, wait_for_outage
from swarmtui.client.errors import (
    ClientError,
    Conflict,
    LockHeld,
    NoCluster,
    NoHost,
    NoLeader,
    PlainKeyWarning,
    Refused,
    TryAgain,
    Unknown,
)
from swarmtui.client.locks.claim import ClaimState, LockKeys
from swarmtui.client.locks.lease import RETRY_S, LockLease, read_lock_keys
from swarmtui.objects.lock_keys import short_holder
from swarmtui.objects.operations import Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.util.exception_groups import open_unwrapping_nursery

# A waiter also polls, because the manager that it watches may be cut off. It waits this long for each key ahead of it.
POLL_INTERVAL_S = 2.0
LEADER_WAIT_MIN_S = 1.0  # even a short timeout outlasts a quick election


def leader_timeout_s(timeout_s: float) -> float:
    """Return how long a lock with this timeout waits for a leader."""
    if timeout_s <= 0:  # 0 only asks not to queue behind a holder
        return ELECTION_TIMEOUT_S
    return max(timeout_s, LEADER_WAIT_MIN_S)


class Contender:
    """One attempt to acquire a lock. It waits for other clients until `timeout_s` after the time `began`."""

    def __init__(self, lease: LockLease, began: float, timeout_s: float) -> None:
        self.has_met_outage = False  # it gave up because no leader answered
        self._lease = lease
        self._state = lease.state
        self._claim = lease.claim
        self._deadline = began + timeout_s
        self._leader_deadline = began + leader_timeout_s(timeout_s)
        self._last_keys = LockKeys(None, ())
        self._has_warned = False

    async def acquire(self) -> int:
        """Acquire the lock and return its version. Raises LockHeld or TryAgain once the deadline has passed.

        Return 0 if this lease is gone or in doubt, so that the caller must start again with a new one.
        """
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(self._give_up_in_outage)
            version = await self._acquire_with_fresh_lease()
            nursery.cancel_scope.cancel()
        return version

    async def _give_up_in_outage(self) -> None:
        """Raise if no leader answers in time. A cluster that is only slow still gets to answer."""
        await trio.sleep_until(self._leader_deadline)
        error = await wait_for_outage(self._state.connections)
        self.has_met_outage = True
        if isinstance(error, NoLeader) and self._claim.standing(self._last_keys) is ClaimState.WAITING:
            raise self._held_error(self._last_keys)
        raise error

    async def _acquire_with_fresh_lease(self) -> int:
        try:
            version = await self._take_key()
        except Unknown:  # if the write does commit, its lease is released or expires
            self._give_up_if_late("the cluster did not answer in time")
            return 0
        if version and not await self._lease.wait_until_fresh():
            self._give_up_if_late(self._lease.describe_failed_renewals(self._claim.lease.ttl_s))
            return 0
        return version

    def _give_up_if_late(self, reason: str) -> None:
        """Raise TryAgain if the deadline has passed."""
        if trio.current_time() >= self._deadline:
            raise TryAgain(f"lock {self._claim.name} was not acquired: {reason}")

    async def _take_key(self) -> int:
        """Take the holder's key, queueing until the deadline if necessary. Raises LockHeld.

        Return the key's version, or 0 if this client lost its place in the queue.
        """
        if (await self._read_lock()).is_free:
            with suppress(Conflict):  # another client was faster
                return await self._lease.create(self._claim.take_free_lock())
        if trio.current_time() < self._deadline:
            await self._lease.create(self._claim.join_queue())
            with trio.move_on_at(self._deadline):
                return await self._wait_in_queue()
        keys = await self._read_lock()
        if keys.holder is not None and self._claim.standing(keys) is ClaimState.HOLDING:
            return keys.holder.version  # the timeout interrupted the write that acquired it
        raise self._held_error(keys)

    def _held_error(self, keys: LockKeys) -> LockHeld:
        if keys.holder is None:
            return LockHeld(self._claim.name, "has other clients waiting for it")
        if keys.has_plain_key:
            advice = f"if it is not needed, delete it with: swarmtui kv delete {self._claim.key}"
            return LockHeld(
                self._claim.name, f"is blocked by the plain key {self._claim.key}, which never expires; {advice}"
            )
        return LockHeld(self._claim.name, f"is held by {short_holder(keys.holder.value)}")

    def _warn_of_plain_key(self, keys: LockKeys) -> None:
        """Without a timeout, no error would ever name the key."""
        if keys.has_plain_key and not self._has_warned:
            self._has_warned = True
            warnings.warn(str(self._held_error(keys)), PlainKeyWarning, stacklevel=1)

    async def _read_lock(self) -> LockKeys:
        self._last_keys = await read_lock_keys(self._state, self._claim)
        return self._last_keys

    async def _wait_in_queue(self) -> int:
        """Wait in the queue until the lock is acquired. Return its version, or 0 if this client's key is gone."""
        while True:
            try:
                keys = await self._read_lock()
                match self._claim.standing(keys):
                    case ClaimState.NEXT:
                        return (await self._state.transact(self._claim.take_turn())).index
                    case ClaimState.WAITING:
                        self._warn_of_plain_key(keys)
                        ahead = self._claim.keys_ahead(keys)
                        await self._wait_until_deleted(ahead[-1], POLL_INTERVAL_S * len(ahead))
                    case ClaimState.HOLDING if keys.holder is not None:
                        return keys.holder.version
                    case _:
                        return 0
            except Conflict:
                pass  # another client acquired it after seeing an empty queue
            except NoHost, NoCluster:
                raise
            except ClientError as error:
                # The waiter's key is absent if an earlier write of this client has committed after all.
                if isinstance(error, Refused) and error.rule != Verdict.ABSENT:
                    raise
                await trio.sleep(RETRY_S)

    async def _wait_until_deleted(self, key: KeyValue, timeout_s: float) -> None:
        with trio.move_on_after(timeout_s) as waiting:
            async for change in self._state.watch_records(KeyValue.TABLE, prefix=key.id):
                is_missing = change.reset and all(record.id != key.id for record in change.records)
                # A manager that lags may not have the key yet, so its absence counts only at a later index.
                if change.index > key.version and (is_missing or (KeyValue.TABLE, key.id) in change.removed):
                    waiting.cancel()  # unlike `return`, this also closes the stream
