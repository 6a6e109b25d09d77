"""A lock for applications: `async with cluster.kv.lock("deploy") as fence`.

`lock_claim` has the keys and their rules. This module reads and writes them, and keeps renewing the lease that they
depend on. Each waiter watches only the key ahead of its own, so a release wakes one waiter.

**Losing the lock.** If a renewal was *sent* at time t, no leader expires the lease before t + TTL (see
`manager.leases`), so the holder can rely on its own clock. The body is cancelled one grace period before that time, and
LockLost is raised once it has exited. A body that blocks the event loop prevents renewals and can be cancelled only at
its next await, so run blocking code in a thread. LockLost is raised even if the body never awaits. A suspended holder
cannot notice the loss at all, so the protected resource must reject a fencing token lower than one it has seen.

**Waiting.** A waiter has nothing to protect, so it has no deadline. If its lease does expire, it queues again.

**Dead holders.** A killed holder keeps the lock until its lease expires. A closed connection is no proof of death: the
holder may be connected to another manager and still rely on its lease. So leases are short, but outlast a change of
leader. Each new leader restarts their TTL.
"""

from __future__ import annotations

import math
import os
import re
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import attrs
import trio

from swarmtui.client.elections import read_consistent
from swarmtui.client.errors import UNKNOWN, ClientError, Conflict, NoHost, Refused, TryAgain, Unknown
from swarmtui.client.lock_claim import ClaimState, LockClaim, LockKeys
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import (
    LEASE_HOLDER_LENGTH_MAX,
    LEASE_TTL_MAX_S,
    Transaction,
    Update,
    Verdict,
)
from swarmtui.objects.records import KeyValue, Lease
from swarmtui.util.exception_groups import open_unwrapping_nursery

TTL_MIN_S = 6.0  # the minimum default TTL; a killed holder keeps the lock this long
GRACE_S = 2.0  # the time that the `async with` body gets to exit before the lease expires
RENEWALS_PER_TTL = 5  # at least how often the lease is renewed within one TTL
RENEWAL_INTERVAL_MAX_S = 2.0
ELECTIONS_PER_TTL = 2  # a lease must outlast this many elections, of up to two election timeouts each
RETRY_S = 0.1  # the delay between retries while there is no leader or no quorum
# A waiter also polls, because the manager that it watches may be cut off. It waits this long for each key ahead of it.
POLL_INTERVAL_S = 2.0
RELEASE_TIMEOUT_S = 3.0  # for releasing the lock; after that the lease is left to expire

LOCK_NAME = re.compile(r"[A-Za-z0-9_.:-]{1,128}")
LOOP_BLOCKED_REASON = (
    "its body blocked the event loop, so the lease was not renewed; run blocking code in a thread, for example with "
    "trio.to_thread.run_sync"
)


def default_ttl_s(election_timeout_s: float, grace_s: float = GRACE_S) -> float:
    """Return a default TTL that outlasts the renewal interval, two elections and the grace period."""
    # An outage can begin just before a renewal is due, when 1 / RENEWALS_PER_TTL of the TTL has already passed.
    wanted_s = (ELECTIONS_PER_TTL * 2 * election_timeout_s + grace_s) / (1 - 1 / RENEWALS_PER_TTL)
    return min(max(TTL_MIN_S, wanted_s), LEASE_TTL_MAX_S)


def renewal_interval_s(ttl_s: float) -> float:
    """Return the time between renewals. Even a long lease is renewed often, to notice that a recovery has lost it."""
    return min(ttl_s / RENEWALS_PER_TTL, RENEWAL_INTERVAL_MAX_S)


class LockHeld(Refused):
    """The lock could not be acquired before the timeout."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__("held", f"lock {name} {reason}")


class LockLost(ClientError):
    """The lease was lost while holding the lock. Work done under the lock may be incomplete."""

    exit_code = UNKNOWN
    is_uncertain = True

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(f"lock {name} was lost: {reason}")


@attrs.frozen
class Fence:
    """A held lock. `version` is a fencing token, higher than that of any earlier holder."""

    name: str
    version: int
    _left_s: Callable[[], float] = attrs.field(default=lambda: math.inf, eq=False, repr=False)

    def left_s(self) -> float:
        """Seconds for which no one else can acquire the lock. The lease is normally renewed well before then."""
        return self._left_s()


@asynccontextmanager
async def hold_lock(
    state: ReplicatedState,
    name: str,
    *,
    timeout_s: float | None = None,
    ttl_s: float | None = None,
    grace_s: float = GRACE_S,
    holder: str = "",
) -> AsyncIterator[Fence]:
    """Hold the lock while the body runs. See `Keys.lock`. Raises LockHeld, LockLost and the errors of a write."""
    if not LOCK_NAME.fullmatch(name):
        raise Refused("invalid", f"invalid lock name {name!r}: expected 1 to 128 letters, digits or . _ : -")
    if ttl_s is None:
        ttl_s = default_ttl_s(state.connections.manifest.raft.election_timeout_s, grace_s)
    if not 0 <= grace_s < ttl_s / 2:
        raise Refused("invalid", f"invalid grace period {grace_s:g} s: must be less than half of the {ttl_s:g} s lease")
    holder = (holder or _holder_name())[:LEASE_HOLDER_LENGTH_MAX]
    deadline = math.inf if timeout_s is None else trio.current_time() + timeout_s
    fence = None
    while fence is None:
        contender = _Contender(state, name, Lease(id=new_id(), holder=holder, ttl_s=ttl_s), grace_s)
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(contender.keep_renewing)
            try:
                with contender.scope:
                    if (fence := await contender.acquire(deadline)) is not None:
                        yield fence
            finally:
                loss_reason = contender.why_lost()
                nursery.cancel_scope.cancel()
                with trio.move_on_after(RELEASE_TIMEOUT_S, shield=True):
                    await contender.release()
    if loss_reason:
        raise LockLost(name, loss_reason)


class _Contender:
    """One client's attempt to acquire and hold a lock. `scope` is cancelled when the lease is lost."""

    def __init__(self, state: ReplicatedState, name: str, lease: Lease, grace_s: float) -> None:
        self.scope = trio.CancelScope()
        self._lease_ended = False  # the lease was revoked or has expired
        self._state = state
        self._name = name
        self._claim = LockClaim(name, lease)
        self._lease = lease
        self._grace_s = grace_s
        self._lease_requested = False  # the lease was requested, so it may exist
        self._lease_created = trio.Event()  # the lease exists
        self._version = 0  # the lease's last known version
        self._valid_until = math.inf  # on trio's clock; the lease cannot expire before then
        self._renewing = False
        self._renewal_error = ""  # why the latest renewal failed
        self._is_holding = False

    # ---- acquiring ----

    async def acquire(self, deadline: float) -> Fence | None:
        """Acquire the lock. Raises LockHeld or TryAgain once the deadline has passed.

        Return None if this lease is gone or in doubt, so that the caller must start again with a new one.
        """
        try:
            version = await self._take_key(deadline)
        except Unknown:  # if the write does commit, its lease is released or expires
            self._give_up_after(deadline, "the cluster did not answer in time")
            return None
        if not version:
            return None
        # After an outage, the lease may have too little time left to start the body.
        with trio.move_on_after(self._lease.ttl_s) as waiting:
            needed_s = self._grace_s + self._lease.ttl_s / RENEWALS_PER_TTL
            while self._valid_until - trio.current_time() < needed_s:  # noqa: ASYNC110
                await trio.sleep(RETRY_S)
        if waiting.cancelled_caught:
            self._give_up_after(deadline, self._describe_failed_renewals(self._lease.ttl_s))
            return None
        self._is_holding = True
        self.scope.deadline = self._valid_until - self._grace_s
        clock = trio.lowlevel.current_clock()  # unlike `trio.current_time`, this works in other threads
        return Fence(self._name, version, lambda: self._valid_until - clock.current_time())

    def _give_up_after(self, deadline: float, reason: str) -> None:
        """Raise TryAgain if the deadline has passed."""
        if trio.current_time() >= deadline:
            raise TryAgain(f"lock {self._name} was not acquired: {reason}")

    async def _take_key(self, deadline: float) -> int:
        """Take the holder's key, queueing until the deadline if necessary. Raises LockHeld.

        Return the key's version, or 0 if this client lost its place in the queue.
        """
        if (await self._read_lock()).is_free and await self._create_lease(self._claim.take_free_lock()):
            return self._version
        if trio.current_time() < deadline:
            await self._create_lease(self._claim.join_queue())
            with trio.move_on_at(deadline):
                return await self._wait_in_queue()
        keys = await self._read_lock()
        if keys.holder is None:
            raise LockHeld(self._name, "has other clients waiting for it")
        if self._claim.standing(keys) is ClaimState.HOLDING:  # the timeout interrupted the write that acquired it
            return keys.holder.version
        raise LockHeld(self._name, f"is held by {keys.holder.value.decode(errors='replace')}")

    async def _read_lock(self) -> LockKeys:
        response = await read_consistent(self._state.records, KeyValue.TABLE, prefix=self._claim.key)
        return self._claim.select_keys(response.records)

    async def _create_lease(self, transaction: Transaction) -> bool:
        """Create the lease and its first key atomically. Return False if the key already exists."""
        sent_at = trio.current_time()
        self._lease_requested = True
        try:
            self._version = (await self._state.transact(transaction)).index
        except Conflict:
            return False
        self._extend_deadline(sent_at)
        self._lease_created.set()
        return True

    def _extend_deadline(self, sent_at: float) -> None:
        """Extend the deadline after a renewal. The scope enforces it even if the renewing task never runs again."""
        self._valid_until = sent_at + self._lease.ttl_s
        if self._is_holding:
            self.scope.deadline = self._valid_until - self._grace_s

    async def _wait_in_queue(self) -> int:
        """Wait in the queue until the lock is acquired. Return its version, or 0 if this client's key is gone."""
        while True:
            try:
                keys = await self._read_lock()
                match self._claim.standing(keys):
                    case ClaimState.NEXT:
                        return (await self._state.transact(self._claim.take_turn())).index
                    case ClaimState.WAITING:
                        ahead = self._claim.keys_ahead(keys)
                        await self._wait_until_deleted(ahead[-1], POLL_INTERVAL_S * len(ahead))
                    case ClaimState.HOLDING if keys.holder is not None:
                        return keys.holder.version
                    case _:
                        return 0
            except Conflict:
                pass  # another client acquired it after seeing an empty queue
            except NoHost:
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

    # ---- renewing ----

    async def keep_renewing(self) -> None:
        """Renew the lease until cancelled, or until it is lost."""
        await self._lease_created.wait()
        while not self._lease_ended:
            await trio.sleep(renewal_interval_s(self._lease.ttl_s))
            self._renewing = True
            await self._renew()
            self._renewing = False
        self.scope.cancel()

    def why_lost(self) -> str:
        """Return why the lock was lost, or "" if it was held until the body exited."""
        if self._lease_ended:
            return "its lease was revoked"
        if not self.scope.cancelled_caught and trio.current_time() < self._valid_until:
            return ""
        # The time ran out. Either a renewal was being retried, or the renewing task never got to run.
        if self._renewing:
            return self._describe_failed_renewals(self._lease.ttl_s - self._grace_s)
        return LOOP_BLOCKED_REASON

    def _describe_failed_renewals(self, duration_s: float) -> str:
        message = f"its lease could not be renewed for {duration_s:g} s"
        return f"{message}: {self._renewal_error}" if self._renewal_error else message

    async def _renew(self) -> None:
        """Retry a renewal until it succeeds or the lease is gone."""
        while True:
            sent_at = trio.current_time()
            try:
                renewal = Transaction((Update(self._lease, version=self._version),))
                self._version = (await self._state.transact(renewal)).index
                self._extend_deadline(sent_at)
                self._renewal_error = ""
                return
            except Conflict as error:  # an earlier renewal succeeded, but its response was lost
                self._version = error.found or self._version
            except ClientError as error:
                if isinstance(error, Refused) and error.rule == Verdict.ABSENT:
                    self._lease_ended = True
                    return
                self._renewal_error = error.problem
                await trio.sleep(RETRY_S)

    async def release(self) -> None:
        """Remove the lease, which deletes this client's keys. If that fails, the lease expires on its own."""
        if not self._lease_requested:
            return
        try:
            await self._state.transact(self._claim.release())
        except ClientError:
            return


def _holder_name() -> str:
    """Describe this process for other clients, as in `web.2 on n3, pid 4711`."""
    service, slot, node = (os.environ.get(f"SWARMTUI_{suffix}", "") for suffix in ("SERVICE", "SLOT", "NODE"))
    location = f"{service}.{slot} on {node}" if service and node else socket.gethostname()
    return f"{location}, pid {os.getpid()}"
