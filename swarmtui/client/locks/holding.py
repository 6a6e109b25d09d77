"""The locks of one connection: acquires each, runs its block, and ends its lease however the block ends."""

import math
import os
import re
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio

from swarmtui.client.arguments import as_text
from swarmtui.client.errors import LockLost, Refused, closed_error
from swarmtui.client.locks.acquiring import Contender
from swarmtui.client.locks.claim import LockClaim
from swarmtui.client.locks.fence import Fence, holder_block
from swarmtui.client.locks.lease import LockLease, default_ttl_s
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.lock_keys import short_holder
from swarmtui.objects.operations import VALUE_BYTES_MAX
from swarmtui.objects.records import Lease

LOCK_NAME = re.compile(r"[A-Za-z0-9_.:-]{1,128}")


class Locks:
    """Implements `cluster.kv.lock`."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state
        self._leases: list[LockLease] = []  # those that are not released yet

    @asynccontextmanager
    @trio.lowlevel.enable_ki_protection
    async def hold(
        self, name: str, timeout_s: float | None, ttl_s: float | None, grace_s: float, holder: str
    ) -> AsyncIterator[Fence]:
        """Hold the lock while the body runs. See `Keys.lock`. Raises LockHeld, LockLost and the errors of a write."""
        if ttl_s is None:
            ttl_s = default_ttl_s(self._state.connections.manifest.raft.election_timeout_s, grace_s)
        value = as_text("holder", holder or _holder_name()).encode()
        _check_arguments(name, ttl_s, grace_s, value)
        if timeout_s is None:
            timeout_s = math.inf
        began = trio.current_time()
        version = 0
        while not version:
            claim = LockClaim(name, Lease(id=new_id(), holder=short_holder(value), ttl_s=ttl_s), value)
            lease = self._start_lease(claim, grace_s)
            contender = Contender(lease, began, timeout_s)
            try:
                with lease.scope:
                    version = await contender.acquire()
                    if version:
                        lease.begin_holding()
                        fence = Fence(name, version, lease)
                        with holder_block(fence):
                            yield fence
            finally:
                lease.end()
                if not contender.has_met_outage:
                    await lease.wait_for_release()
        if lease.loss_reason:
            raise LockLost(name, lease.loss_reason)

    def _start_lease(self, claim: LockClaim, grace_s: float) -> LockLease:
        """Run a new lease in the connection's nursery, so that its release can outlast the block."""
        connections = self._state.connections
        if connections.is_closed:
            raise closed_error()
        lease = LockLease(self._state, claim, grace_s)
        connections.nursery.start_soon(self._run_lease, lease)
        self._leases.append(lease)
        return lease

    @trio.lowlevel.enable_ki_protection
    async def _run_lease(self, lease: LockLease) -> None:
        await lease.run()
        self._leases.remove(lease)

    @property
    def unreleased_claims(self) -> list[LockClaim]:
        return [lease.claim for lease in self._leases]

    async def close(self) -> None:
        """Release all locks, because the connection closes. Blocks that still run in other tasks are cancelled."""
        leases = list(self._leases)
        for lease in leases:
            if not lease.has_ended:
                lease.mark_lost("its connection was closed")
                lease.scope.cancel()
                lease.end()
        for lease in leases:
            await lease.wait_for_release()


def _check_arguments(name: str, ttl_s: float, grace_s: float, holder: bytes) -> None:
    if not LOCK_NAME.fullmatch(name):
        raise Refused("invalid", f"invalid lock name {name!r}: expected 1 to 128 letters, digits or . _ : -")
    if not 0 <= grace_s < ttl_s / 2:
        requirement = f"grace_s must be at least 0 and less than half of ttl_s, which is {ttl_s:g} s"
        raise Refused("invalid", f"invalid grace period {grace_s:g} s: {requirement}")
    if len(holder) > VALUE_BYTES_MAX:
        raise Refused("invalid", f"a holder can be at most {VALUE_BYTES_MAX} bytes, not {len(holder)}")


def _holder_name() -> str:
    """Describe this process for other clients, as in `web.2 on n3, pid 4711`."""
    service, slot, node = (os.environ.get(f"SWARMTUI_{suffix}", "") for suffix in ("SERVICE", "SLOT", "NODE"))
    location = f"{service}.{slot} on {node}" if service and node else socket.gethostname()
    return f"{location}, pid {os.getpid()}"
