"""Simulated clients that take turns at one lock, with the real `LockClaim` and the real store.

A contender repeatedly reads the lock's keys and takes the step that its `ClaimState` calls for. A request that gets no
answer in time is abandoned, and may still commit. Leases never expire within a run. If a contender fails to notice that
an abandoned request has written its key, that key therefore blocks the lock for good, which the final check reports.
Expiry is left to the tests in tests/system/nemesis, because the simulated clocks drift by more than any lease allows.
"""

import random

from swarmtui.client.locks.claim import ClaimState, LockClaim, LockKeys
from swarmtui.objects.operations import LEASE_TTL_MAX_S, Result, Transaction, Verdict
from swarmtui.objects.records import Lease
from swarmtui.sim.checkers.lock_history import LockHold, check_holds
from swarmtui.sim.clients.requester import Requester
from swarmtui.sim.nodes.testbed import Testbed

LOCK = "job"
HOLD_S = 0.03  # mean time of holding the lock
FINISH_S = 60.0  # time for all contenders to finish once the cluster has recovered


class Contenders:
    """All contenders of one run. `holds` records each period for which one of them held the lock."""

    def __init__(self, cluster: Testbed) -> None:
        self.cluster = cluster
        self.holds: list[LockHold] = []
        self.all = [Contender(self, f"l{n}") for n in range(1, cluster.parameters.contenders + 1)]
        self.is_active = True

    def begin(self) -> None:
        for contender in self.all:
            contender.start_claim()

    def stop_claiming(self) -> None:
        """Start no more claims. Those in progress continue."""
        self.is_active = False

    def finish_and_check(self) -> None:
        """Let the claims in progress end in a recovered cluster, and check the lock. Raises InvariantViolation."""
        if self.all:
            self.cluster.run_until(self.cluster.now + FINISH_S, lambda: not self._unfinished())
            check_holds(self.holds, self._unfinished())
            self.cluster.counts["locks held"] += len(self.holds)

    def _unfinished(self) -> list[str]:
        return [contender.name for contender in self.all if not contender.is_finished]


class Contender:
    def __init__(self, contenders: Contenders, name: str) -> None:
        self.contenders = contenders
        self.cluster = contenders.cluster
        self.name = name
        self.rng = random.Random(f"contender {self.cluster.seed} {name}")
        self.requester = Requester(self.cluster, self.rng)
        self.is_finished = False

    def start_claim(self) -> None:
        """Begin a new attempt to take the lock, under a new lease, unless the contenders have been told to stop."""
        self.is_finished = not self.contenders.is_active
        if not self.is_finished:
            lease_id = f"{self.name}r{self.requester.request_number}".ljust(25, "x")
            lease = Lease(id=lease_id, holder=self.name, ttl_s=LEASE_TTL_MAX_S)
            self._read(LockClaim(LOCK, lease, self.name.encode()))

    def _on_keys(self, claim: LockClaim, keys: LockKeys) -> None:
        match claim.standing(keys):
            case ClaimState.HOLDING:
                assert keys.holder is not None
                self._hold(claim, keys.holder.version)
            case ClaimState.NEXT:
                self._acquire(claim, claim.take_turn())
            case ClaimState.OUTSIDE if keys.is_free:
                self._acquire(claim, claim.take_free_lock())
            case ClaimState.OUTSIDE:
                self.requester.write(claim.join_queue(), lambda result: self._read(claim))
            case ClaimState.WAITING:
                self._read(claim)

    def _acquire(self, claim: LockClaim, transaction: Transaction) -> None:
        def on_result(result: Result | None) -> None:
            if result is not None and result.verdict is Verdict.DONE:
                self._hold(claim, result.index)
            else:
                self._read(claim)

        self.requester.write(transaction, on_result)

    def _hold(self, claim: LockClaim, fence: int) -> None:
        now = self.cluster.now
        hold = LockHold(self.name, now, now + self.rng.expovariate(1 / HOLD_S), fence)
        self.cluster.note("", f"{self.name} holds the lock with {fence}", None)
        self.contenders.holds.append(hold)
        self.cluster.at(hold.ended, self._release, claim)

    def _release(self, claim: LockClaim) -> None:
        def on_result(result: Result | None) -> None:
            if result is None:
                self._release(claim)
            else:
                self.start_claim()

        self.requester.write(claim.release(), on_result)

    def _read(self, claim: LockClaim) -> None:
        self.requester.list_keys(claim.key, lambda keys: self._on_keys(claim, claim.select_keys(keys)))
