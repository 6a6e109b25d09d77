"""The typed client used by the command line, the console and your own programs.

    async with swarmtui.connect() as cluster:
        version = await cluster.kv.put("color", "green")

From the public interface down:

    connection        `connect`; outside trio, asyncio_bridge or blocking_bridge passes calls to a trio_thread
    temporary         `start`, which runs a project on a temporary cluster and connects to it
    start_protocol    its messages to and from the process that owns that cluster
    allowed_uses      collects the shared databases and ports that this cluster was allowed to use, and did
    discovery         finds the cluster's directory
    cluster           `Cluster`, whose methods are in kv, services, nodes, tasks, secrets, events and backup
    atomic_write      the transaction of a write to several keys, and its errors
    locks/            locks, and the writes that they protect
    key_changes       a watch of keys; `streams` lets it outlast a cancelled read
    power_plan, power decide and carry out kill, stop, start and restart of services and tasks
    health            waits until services are healthy; task_ports says which tasks do not listen yet
    confirmed_records reads tasks for `status` and the waits, so that none counts as running after its node has died
    targets           resolves an argument such as leader, web or web.2
    status            queries all nodes; `swarmtui.health` judges their answers
    replicated_state  reads, writes and watches records through any manager; lookups reads single keys
    elections         retries a linearizable read until there is a leader
    requests/         batches requests, finds the leader, and retries a write until its outcome is known
    routing/          keeps the connections to the nodes and the host, and chooses the manager to call

A write goes from `kv.Keys.put` through `requests.writes` and `requests.leader_finder` to `wire.rpc`; `swarmtui.node`
describes the rest of its path. It succeeds, is refused, or has an unknown outcome; `errors` has the exceptions and
their exit codes. A write that gets no response is retried within the client's session, so it is applied at most once.
Unknown is raised when the retries time out. This package never prints and does not depend on a node's internals.

trio raises KeyboardInterrupt at any instruction of the running task. Within `start_soon` or `Event.wait`, that can hang
or crash trio itself, and no lock is released. So reads, writes, streams and locks have `enable_ki_protection`, which
sends it to a checkpoint of the main task instead.

The names below are imported on first use, so that importing `discovery` does not load TLS.
"""

from swarmtui.platforms import IS_WINDOWS, USE_WSL
lazy from swarmtui.client.blocking import BlockingCluster
lazy from swarmtui.client.cluster import Cluster
lazy from swarmtui.client.connection import connect
lazy from swarmtui.client.errors import (
    ClientError,
    Conflict,
    FaultMissedWarning,
    LockHeld,
    LockLost,
    NoCluster,
    NoHost,
    NoLeader,
    NoQuorum,
    NotHealthy,
    NotReached,
    OldPortWarning,
    PlainKeyWarning,
    Refused,
    StartFailed,
    TryAgain,
    Unknown,
)
lazy from swarmtui.client.key_changes import KeyChange
lazy from swarmtui.client.locks import Fence
lazy from swarmtui.client.targets import NoSuchTarget
lazy from swarmtui.client.temporary import start
lazy from swarmtui.wire.node_calls import Consistency

if IS_WINDOWS:
    raise ImportError(USE_WSL)

__all__ = [
    "BlockingCluster",
    "ClientError",
    "Cluster",
    "Conflict",
    "Consistency",
    "FaultMissedWarning",
    "Fence",
    "KeyChange",
    "LockHeld",
    "LockLost",
    "NoCluster",
    "NoHost",
    "NoLeader",
    "NoQuorum",
    "NoSuchTarget",
    "NotHealthy",
    "NotReached",
    "OldPortWarning",
    "PlainKeyWarning",
    "Refused",
    "StartFailed",
    "TryAgain",
    "Unknown",
    "connect",
    "start",
]
