"""Writes keys only if the writer still holds its locks. The store checks that in the write's own transaction."""

from collections.abc import Sequence
from contextlib import ExitStack

import trio

from swarmtui.client.arguments import wrong_type
from swarmtui.client.errors import Conflict, LockLost, Refused
from swarmtui.client.locks.claim import ClaimState
from swarmtui.client.locks.fence import Fence, lease_of
from swarmtui.client.locks.lease import REVOKED_REASON, LockLease, read_lock_keys
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.operations import OPERATIONS_MAX, Operation, Result, Transaction, Verdict

GUARDS_MAX = OPERATIONS_MAX - 1
RELEASED_REASON = "it has been released"


@trio.lowlevel.enable_ki_protection
async def write_guarded(
    state: ReplicatedState, block_fences: Sequence[Fence], named_fence: Fence | None, *operations: Operation
) -> Result:
    """Commit the operations if the locks are still held. Raises LockLost if one is not, or the errors of a write.

    `block_fences` are those of the blocks around the caller. `named_fence` is required, wherever it comes from.
    """
    fences = [fence for fence in block_fences if fence != named_fence and _applies(lease_of(fence), state)]
    if named_fence is not None:
        _check_named_fence(named_fence, state)
        fences.append(named_fence)
    fences = fences[-GUARDS_MAX:]
    guards = [lease_of(fence).claim.require_held(fence.version) for fence in fences]
    with ExitStack() as stack:
        for lease in map(lease_of, fences):
            if lease.state is state:  # another connection's lease may belong to another thread
                stack.enter_context(lease.delaying_release())
        try:
            return await state.transact(Transaction((*guards, *operations)))
        except Refused as refusal:
            if guards and len(guards) + len(operations) > OPERATIONS_MAX:
                raise Refused(refusal.rule, f"{refusal}; each lock that guards the write counts as one") from None
            for fence in fences:
                if _may_come_from_guard(refusal, fence):
                    await _raise_if_lost(lease_of(fence), state)
            raise


def _check_named_fence(fence: Fence, state: ReplicatedState) -> None:
    if not isinstance(fence, Fence):
        raise wrong_type("fence", "a Fence", fence)
    lease = fence._lease
    if lease is None or lease.cluster_id != state.connections.manifest.id:
        raise Refused("invalid", f"the fence of lock {fence.name} does not come from a lock of this cluster")
    if lease.has_ended:
        raise LockLost(fence.name, lease.loss_reason or RELEASED_REASON)


def _applies(lease: LockLease, state: ReplicatedState) -> bool:
    """Whether the lock is this connection's, and was not released before the write got to run."""
    was_released = lease.has_ended and not lease.loss_reason
    return lease.state is state and not was_released


def _may_come_from_guard(refusal: Refused, fence: Fence) -> bool:
    """A refusal does not say which operation failed, and the write itself can fail in the same two ways."""
    if isinstance(refusal, Conflict):
        return refusal.expected == fence.version
    return refusal.rule == Verdict.ABSENT


async def _raise_if_lost(lease: LockLease, state: ReplicatedState) -> None:
    claim = lease.claim
    if claim.standing(await read_lock_keys(state, claim)) is ClaimState.HOLDING:
        return
    if lease.state is state or not lease.has_ended:
        lease.mark_lost(REVOKED_REASON)
    raise LockLost(claim.name, lease.loss_reason or RELEASED_REASON) from None
