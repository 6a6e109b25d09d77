"""Reads and writes the store for the host, through whichever of this machine's managers are running."""

from collections.abc import Callable, Iterable, Sequence

import attrs

from swarmtui.host.node_client import NodeClient
from swarmtui.host.node_registry import NodeRegistry
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.operations import Transaction
from swarmtui.objects.records import AnyRecord

COMMIT_TIMEOUT_S = 1.0  # for one attempt to commit a transaction


@attrs.frozen
class RunningManagers:
    """`is_node_running` takes a node's ID."""

    _registry: NodeRegistry
    _node_client: NodeClient
    _is_node_running: Callable[[str], bool]

    async def read(self, *tables: str) -> Sequence[AnyRecord] | None:
        """Return the tables' records from a linearizable read, or None if no manager can make one."""
        return await self._node_client.read(self._managers(), *tables)

    async def propose_in_order(self, transactions: Iterable[Transaction]) -> bool:
        """Propose the transactions one after another. Stop and return False at the first that is not committed."""
        for transaction in transactions:
            if not await self._node_client.propose(self._managers(), transaction, COMMIT_TIMEOUT_S):
                return False
        return True

    def _managers(self) -> list[NodeEntry]:
        return [node for node in self._registry.manifest.managers if self._is_node_running(node.id)]
