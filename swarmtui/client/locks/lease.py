"""The lease of one attempt to hold a lock: creates it, renews it in the background, and releases it."""

import math
from collections.abc import Iterator
from contextlib import contextmanager

import trio

from swarmtui.client.elections import read_consistent
from swarmtui.client.errors import ClientError, Conflict, NoCluster, Refused, TryAgain
from swarmtui.client.locks.claim import LockClaim, LockKeys
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.operations import LEASE_TTL_MAX_S, Transaction, Update, Verdict
from swarmtui.objects.records import KeyValue

TTL_MIN_S = 6.0  # the minimum default TTL; a killed holder keeps the lock this long
GRACE_S = 2.0  # the time that the `async with` body gets to exit before the lease expires
RENEWALS_PER_TTL = 5  # at least how often the lease is renewed within one TTL
RENEWAL_INTERVAL_MAX_S = 2.0
ELECTIONS_PER_TTL = 2  # a lease must outlast this many elections, of up to two election timeouts each
RETRY_S = 0.1  # the delay between retries while there is no leader or no quorum
RELEASE_WAIT_S = 3.0  # how long leaving a block waits for the release, which then goes on in the background
RELEASE_RETRY_S = 0.5

REVOKED_REASON = "its lease was revoked"
LOOP_BLOCKED_REASON = (
    "its process was paused or, in trio, its body blocked the event loop, so the lease was not renewed; in trio, run "
    "blocking code with trio.to_thread.run_sync"
)


def default_ttl_s(election_timeout_s: float, grace_s: float = GRACE_S) -> float:
    """Return a default TTL that outlasts the renewal interval, two elections and the grace period."""
    # An outage can begin just before a renewal is due, when 1 / RENEWALS_PER_TTL of the TTL has already passed.
    wanted_s = (ELECTIONS_PER_TTL * 2 * election_timeout_s + grace_s) / (1 - 1 / RENEWALS_PER_TTL)
    return min(max(TTL_MIN_S, wanted_s), LEASE_TTL_MAX_S)


def renewal_interval_s(ttl_s: float) -> float:
    """Return the time between renewals. Even a long lease is renewed often, to notice that a recovery has lost it."""
    return min(ttl_s / RENEWALS_PER_TTL, RENEWAL_INTERVAL_MAX_S)


class LockLease:
    """A lease as its client sees it. `scope` surrounds the code that depends on it, and is cancelled at its loss."""

    def __init__(self, state: ReplicatedState, claim: LockClaim, grace_s: float) -> None:
        self.state = state
        self.cluster_id = state.connections.manifest.id
        self.claim = claim
        self.scope = trio.CancelScope()
        self.loss_reason = ""  # set once the lock is known to be lost
        self.has_ended = False  # the client no longer wants it
        self._ttl_s = claim.lease.ttl_s
        self._grace_s = grace_s
        self._clock = trio.lowlevel.current_clock()  # unlike `trio.current_time`, this works in other threads
        self._may_exist = False
        self._created = trio.Event()
        self._version = 0  # the lease's last known version
        self._valid_until = math.inf  # the lease cannot expire before then
        self._is_holding = False
        self._renewals = trio.CancelScope()
        self._renewal_began_at = math.inf  # of the renewal in progress
        self._renewal_error = ""  # why the latest renewal failed
        self._timeout_reason = ""  # why the time ran out, if a renewal has succeeded since
        self._pending_writes: set[trio.Event] = set()  # each is set when its write ends
        self._release_wait_until = math.inf
        self._release_was_tried = trio.Event()

    async def run(self) -> None:
        """Renew the lease until `end` is called, and then release it."""
        try:
            with self._renewals:
                await self._renew_until_lost()
                self.scope.cancel()
                await trio.sleep_forever()
            for write in list(self._pending_writes):
                await write.wait()
            await self._release()
            if self._may_exist and not self._created.is_set():
                # The write that creates the lease got no answer, so the release may have overtaken it.
                await self.state.wait_for_earlier_writes()
                await self._release()
        finally:
            self._release_was_tried.set()

    # ---- acquiring ----

    async def create(self, transaction: Transaction) -> int:
        """Commit the transaction that creates the lease and its first key, and return their version."""
        sent_at = trio.current_time()
        self._may_exist = True
        try:
            self._version = (await self.state.transact(transaction)).index
        except Refused, TryAgain:
            self._may_exist = False
            raise
        self._extend_deadline(sent_at)
        self._created.set()
        return self._version

    async def wait_until_fresh(self) -> bool:
        """Wait up to one TTL until enough time is left to start the body, which an outage may have used up."""
        needed_s = self._grace_s + self._ttl_s / RENEWALS_PER_TTL
        with trio.move_on_after(self._ttl_s) as waiting:
            while self.left_s() < needed_s:  # noqa: ASYNC110
                await trio.sleep(RETRY_S)
        return not waiting.cancelled_caught

    # ---- holding ----

    def begin_holding(self) -> None:
        """From now on, cancel `scope` one grace period before the lease can expire."""
        self._is_holding = True
        self.scope.deadline = self._valid_until - self._grace_s

    def left_s(self) -> float:
        """See `Fence.left_s`. Any thread may call this."""
        left_s = self._valid_until - self._clock.current_time()
        if self.has_ended or self.loss_reason:
            return min(0.0, left_s)
        return left_s

    def mark_lost(self, reason: str) -> None:
        """Record that the lock is lost. The first reason is kept. Any thread may call this.

        If the holder's time has run out, the cause of that comes first: a revoked lease is then only its consequence.
        """
        if self._has_timed_out():
            reason = self._why_time_ran_out()
        self.loss_reason = self.loss_reason or reason

    @contextmanager
    def delaying_release(self) -> Iterator[None]:
        """Delay the release until a write has ended, which would fail if the release overtook it."""
        ended = trio.Event()
        self._pending_writes.add(ended)
        try:
            yield
        finally:
            self._pending_writes.remove(ended)
            ended.set()

    # ---- renewing ----

    async def _renew_until_lost(self) -> None:
        await self._created.wait()
        while True:
            # The interval begins with the last request, because in slow motion its answer takes seconds.
            requested_at = self._valid_until - self._ttl_s
            await trio.sleep_until(requested_at + renewal_interval_s(self._ttl_s))
            self._renewal_began_at = trio.current_time()
            if not await self._renew():
                self.mark_lost(REVOKED_REASON)
                return
            self._renewal_began_at = math.inf

    async def _renew(self) -> bool:
        """Retry a renewal until it succeeds. Return False if the lease is gone."""
        while True:
            sent_at = trio.current_time()
            try:
                renewal = Transaction((Update(self.claim.lease, version=self._version),))
                self._version = (await self.state.transact(renewal)).index
                self._extend_deadline(sent_at)
                self._renewal_error = ""
                return True
            except Conflict as error:  # an earlier renewal succeeded, but its response was lost
                self._version = error.found or self._version
            except ClientError as error:
                if _says_lease_is_gone(error):
                    return False
                self._renewal_error = error.problem
                await trio.sleep(RETRY_S)

    def _extend_deadline(self, sent_at: float) -> None:
        """Extend the deadline after a renewal. The scope enforces it even if the renewing task never runs again."""
        if self.scope.cancel_called and self._has_timed_out():
            self._timeout_reason = self._why_time_ran_out()
        self._valid_until = sent_at + self._ttl_s
        if self._is_holding:
            self.scope.deadline = self._valid_until - self._grace_s

    def _has_timed_out(self) -> bool:
        if not self._is_holding or self.has_ended:
            return False
        return bool(self._timeout_reason) or self._clock.current_time() >= self._valid_until - self._grace_s

    def _why_time_ran_out(self) -> str:
        """Say whether a renewal began in time and failed, or the renewing task never got to run."""
        if self._timeout_reason:
            return self._timeout_reason
        if self._renewal_began_at < self._valid_until - self._grace_s:
            return self.describe_failed_renewals(self._ttl_s - self._grace_s)
        return LOOP_BLOCKED_REASON

    def describe_failed_renewals(self, duration_s: float) -> str:
        message = f"its lease could not be renewed for {duration_s:g} s"
        return f"{message}: {self._renewal_error}" if self._renewal_error else message

    # ---- releasing ----

    def end(self) -> None:
        """Stop renewing the lease, and begin to release it."""
        if self.has_ended:
            return
        if self.scope.cancelled_caught or self.left_s() <= 0:
            self.mark_lost(self._why_time_ran_out())
        self.has_ended = True
        self._release_wait_until = trio.current_time() + RELEASE_WAIT_S
        self._renewals.cancel()

    async def _release(self) -> None:
        while self._may_exist and not await try_to_release(self.state, self.claim):
            self._release_was_tried.set()
            await trio.sleep(RELEASE_RETRY_S)

    async def wait_for_release(self) -> None:
        """After `end`, wait a short time for the first attempt to release the lease, even if cancelled."""
        with trio.move_on_at(self._release_wait_until, shield=True):
            await self._release_was_tried.wait()


async def read_lock_keys(state: ReplicatedState, claim: LockClaim) -> LockKeys:
    """Read who holds the lock and who waits for it."""
    response = await read_consistent(state.records, KeyValue.TABLE, prefix=claim.key)
    return claim.select_keys(response.records)


async def try_to_release(state: ReplicatedState, claim: LockClaim) -> bool:
    """Remove the lease, which deletes its client's keys. Return whether it is gone."""
    while True:
        try:
            await state.transact(claim.release())
            return True
        except Conflict:
            continue  # a cancelled write of one of its keys was in the same log entry
        except ClientError as error:
            return _says_lease_is_gone(error)


def _says_lease_is_gone(error: ClientError) -> bool:
    return isinstance(error, NoCluster) or (isinstance(error, Refused) and error.rule == Verdict.ABSENT)
