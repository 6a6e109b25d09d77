"""Reads the tables from which a wait decides whether tasks run."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial

import trio

from swarmtui.client.confirmed_records import read_confirmed
from swarmtui.commands.cluster.query.views import HOST_TIMEOUT_S, TableSnapshot, fetch, tables_from_records
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import TryLater
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import NodePower
from swarmtui.wire.node_calls import Consistency

_TABLES = ("service", "task", "node")


async def fetch_confirmed(context: Context, service_id: str = "") -> TableSnapshot:
    """Fetch the services, tasks and nodes. A task that may have died with its node is preparing, not running."""
    if context.connected_swarm is not None:  # only the host knows more than the managers, and a swarm has none
        return await fetch(context, *_TABLES, service_id=service_id)
    cluster = context.cluster
    nodes: Sequence[NodePower] = ()
    with trio.move_on_after(HOST_TIMEOUT_S), suppress(ExpectedError):
        nodes = (await cluster.host.report()).nodes
    read = partial(cluster.records, *_TABLES, service_id=service_id, consistency=Consistency.VIEW)
    records = await read_confirmed(read, nodes, cluster.report)
    if records.refused:
        raise TryLater(records.refused)
    return tables_from_records(records)
