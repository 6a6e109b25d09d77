"""A lock for applications: `async with cluster.kv.lock("deploy") as fence`.

    holding          a lock's block from beginning to end; start here
    reusable         the object that the user enters, and can enter again
    claim            the keys of a lock and their rules, without I/O
    acquiring        takes the holder's key, or waits in the queue for it
    lease            renews the lease that those keys depend on, and releases it
    fence            what the block gets, and which locks the running code holds
    handled_errors   whether that code is cleaning up after a loss (`asyncio_block`: in asyncio)
    guarded_writes   makes that code's writes depend on its locks

**Losing the lock.** If a renewal was *sent* at time t, no leader expires the lease before t + TTL (see
`manager.leases`), so the holder can rely on its own clock. The body is cancelled one grace period before that time, and
LockLost is raised once it has exited. A body that blocks the event loop prevents renewals and can be cancelled only at
its next await, so run blocking code in a thread. LockLost is raised even if the body never awaits. A suspended holder
cannot notice the loss in time. So the store checks the lock with each of its writes, and any other resource must reject
a fencing token lower than one it has seen.

**Waiting.** A waiter has nothing to protect, so it has no deadline. If its lease does expire, it queues again.

**Dead holders.** A killed holder keeps the lock until its lease expires. A closed connection is no proof of death: the
holder may be connected to another manager and still rely on its lease. So leases are short, but outlast a change of
leader. Each new leader restarts their TTL.
"""

from swarmtui.client.errors import LockHeld, LockLost
from swarmtui.client.locks.fence import Fence

__all__ = ["Fence", "LockHeld", "LockLost"]
