"""The typed client used by the command line, the console and your own programs.

    async with swarmtui.connect() as cluster:
        version = await cluster.kv.put("color", "green")

Each part builds on the ones above it:

    discovery         finds the cluster
    connections       the nodes (roster), a connection to each (links), the leader and unresponsive managers (suspects)
    hedged_requests   queries several managers and uses the first acceptable response
    status, quorum    query all nodes and determine the leader and the fault tolerance
    targets           what a word such as leader, web or web.2 means
    writes            retries a write until its outcome is known, using sessions, leader_finder and write_watchdog
    replicated_state  reads, writes and watches records through any manager
    lookups           reads keys, confirmed by quorum_reads and batched by coalescing
    health            waits until services are healthy; silent_tasks finds those that do not listen yet
    power             kills, stops and restarts services and tasks
    kv, locks, services, nodes, tasks, secrets, host, events, backup   the methods that programs call
    cluster           `Cluster`, the public interface to all of these
    connection        `connect`; outside trio, asyncio_bridge or blocking_bridge passes calls to a trio_thread
    temporary         `start`, which runs a project on a temporary cluster and connects to it

A write succeeds, is refused, or has an unknown outcome; `errors` has the exceptions and their exit codes. A write that gets no
response is retried within the client's session, so it is applied at most once. Unknown is raised when the retries time out.
This package never prints and does not depend on a node's internals.

The names below are imported on first use, so that importing `discovery` does not load TLS.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

from swarmtui.platforms import IS_WINDOWS, USE_WSL

if IS_WINDOWS:
    raise ImportError(USE_WSL)

if TYPE_CHECKING:
    from swarmtui.client.blocking import BlockingCluster
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.connection import connect
    from swarmtui.client.errors import (
        ClientError,
        Conflict,
        NoCluster,
        NoHost,
        NoLeader,
        NoQuorum,
        NotHealthy,
        NotReached,
        Refused,
        StartFailed,
        TryAgain,
        Unknown,
    )
    from swarmtui.client.locks import Fence, LockHeld, LockLost
    from swarmtui.client.temporary import start

__all__ = [
    "BlockingCluster",
    "ClientError",
    "Cluster",
    "Conflict",
    "Fence",
    "LockHeld",
    "LockLost",
    "NoCluster",
    "NoHost",
    "NoLeader",
    "NoQuorum",
    "NotHealthy",
    "NotReached",
    "Refused",
    "StartFailed",
    "TryAgain",
    "Unknown",
    "connect",
    "start",
]

_HOMES = {
    "Cluster": "cluster",
    "BlockingCluster": "blocking",
    "connect": "connection",
    "start": "temporary",
    "Fence": "locks",
    "LockHeld": "locks",
    "LockLost": "locks",
}
"""The module of each name; all others are `errors`."""


def __getattr__(name: str) -> Any:
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    value = globals()[name] = getattr(import_module(f"{__name__}.{_HOMES.get(name, 'errors')}"), name)
    return value
