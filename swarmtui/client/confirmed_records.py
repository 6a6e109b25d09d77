"""Reads records in which no dead task is running. `health.unconfirmed` decides which tasks may be dead."""

from collections.abc import Awaitable, Callable, Mapping, Sequence

from swarmtui.health.unconfirmed import mark_unconfirmed, nodes_to_ask
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.host_calls import NodePower
from swarmtui.wire.node_calls import NodeReport, Records

NODE_REPORT_TIMEOUT_S = 2.0

ReadRecords = Callable[[], Awaitable[Records]]
AskNode = Callable[[str, float], Awaitable[NodeReport | None]]  # takes a node's name and a timeout


async def read_confirmed(
    read: ReadRecords,
    nodes: Sequence[NodePower],
    ask: AskNode,
    earlier_reports: Mapping[str, NodeReport] = frozendict(),
) -> Records:
    """Read the records, and mark the unconfirmed tasks of these nodes. Only a node in doubt is asked."""
    records = await read()
    new_reports: dict[str, NodeReport] = {}

    async def ask_node(name: str) -> None:
        if report := await ask(name, NODE_REPORT_TIMEOUT_S):
            new_reports[name] = report

    async with open_unwrapping_nursery() as nursery:
        for name in nodes_to_ask(records, nodes):
            if name not in earlier_reports:
                nursery.start_soon(ask_node, name)
    if new_reports:  # a node may have told the leader of its dead tasks since the first read
        records = await read()
    return mark_unconfirmed(records, nodes, {**earlier_reports, **new_reports})
