"""Writes a key only if the writer still holds its locks. The store checks that in the write's own transaction."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack

from swarmtui.client.errors import Conflict, LockLost, Refused
from swarmtui.client.locks.claim import ClaimState
from swarmtui.client.locks.fence import Fence, lease_of
from swarmtui.client.locks.lease import REVOKED_REASON, LockLease
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.operations import OPERATIONS_MAX, Put, Remove, Result, Transaction, Verdict

GUARDS_MAX = OPERATIONS_MAX - 1


async def write_guarded(state: ReplicatedState, fences: Sequence[Fence], operation: Put | Remove) -> Result:
    """Commit the operation if the locks are still held. Raises LockLost if one is not, or the errors of a write."""
    fences = [fence for fence in fences if _applies(lease_of(fence), state)][-GUARDS_MAX:]
    guards = [lease_of(fence).claim.require_held(fence.version) for fence in fences]
    with ExitStack() as stack:
        for fence in fences:
            stack.enter_context(lease_of(fence).delaying_release())
        try:
            return await state.transact(Transaction((*guards, operation)))
        except Refused as refusal:
            for fence in fences:
                if _may_come_from_guard(refusal, fence):
                    await _raise_if_lost(lease_of(fence))
            raise


def _applies(lease: LockLease, state: ReplicatedState) -> bool:
    """Whether the lock is this connection's, and was not released before the write got to run."""
    was_released = lease.has_ended and not lease.loss_reason
    return lease.state is state and not was_released


def _may_come_from_guard(refusal: Refused, fence: Fence) -> bool:
    """A refusal does not say which operation failed, and the write itself can fail in the same two ways."""
    if isinstance(refusal, Conflict):
        return refusal.expected == fence.version
    return refusal.rule == Verdict.ABSENT


async def _raise_if_lost(lease: LockLease) -> None:
    claim = lease.claim
    if claim.standing(await lease.read_keys()) is not ClaimState.HOLDING:
        lease.mark_lost(REVOKED_REASON)
        raise LockLost(claim.name, lease.loss_reason) from None
