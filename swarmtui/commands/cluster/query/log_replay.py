"""Finds the managers that are still starting because their log is long. Releases up to 0.9.0 can leave such logs.

A manager starts in two phases. It first reads its log from disk, with its port still closed, and then replays it by
applying the entries. Restarting a slow manager does not help, because both phases begin again.
"""

import time
from collections.abc import Iterable
from typing import TYPE_CHECKING

from swarmtui.client.errors import ClientError, NotReached
from swarmtui.wire.host_calls import NodePower, Power
from swarmtui.wire.node_calls import GetStatus

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.status import ClusterStatus

READING_S_MAX = 300.0  # a manager that has not opened its port after this long is stuck
BACKLOG_ENTRIES_MIN = 10_000  # fewer are applied within a moment


async def managers_reading_logs(cluster: Cluster, nodes: Iterable[NodePower]) -> list[str]:
    """Return the names of the managers among `nodes` whose process runs but has not opened its port yet."""
    reading = []
    for node in nodes:
        is_starting = node.power is Power.RUNNING and time.time() - node.since < READING_S_MAX
        if node.role == "manager" and is_starting and await _is_port_closed(cluster, node.name):
            reading.append(node.name)
    return reading


async def _is_port_closed(cluster: Cluster, name: str) -> bool:
    try:
        await cluster.ask(name, GetStatus())
    except ClientError as error:
        return isinstance(error, NotReached) and error.refused
    return False


def entries_to_replay(status: ClusterStatus) -> int:
    """Return the most committed entries that a manager has yet to apply, or 0 if that is not worth waiting for."""
    backlog = max(((node.commit or 0) - (node.applied or 0) for node in status.nodes), default=0)
    return backlog if backlog >= BACKLOG_ENTRIES_MIN else 0
