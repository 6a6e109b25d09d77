"""The time and the nodes of the fake cluster."""

from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.states import NodeRole

NOW = 1_700_000_000.0


def entry(number: int, role: NodeRole = NodeRole.MANAGER) -> NodeEntry:
    return NodeEntry(
        id=f"node{number}".ljust(25, "0"),
        name=f"n{number}",
        role=role,
        address=f"127.0.0.1:{7100 + number}",
        labels={"zone": "abc"[(number - 1) % 3]},
    )
