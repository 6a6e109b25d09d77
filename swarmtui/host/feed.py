"""Watches the records that the host needs: services and tasks for published ports, and nodes for their roles.

All managers are watched concurrently. Each has applied a prefix of the same log, so the view with the highest index is
the most recent, and neither a leader nor a quorum is needed. If every manager is down, the host keeps using the last
known view.
"""

from collections.abc import Callable, Iterable, MutableMapping
from functools import partial
from typing import Any, Protocol

import attrs
import trio

from swarmtui.host.supervisor import STOP_GRACE_S, NodeCallFailed
from swarmtui.host.task_table import TaskTable
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.records import AnyRecord, Cluster, Node, Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.stopping import time_to_stop_s
from swarmtui.wire.node_calls import RecordsChanged

FIRST_RETRY_S = 0.02  # short, because the node is probably starting and published ports wait for its records
RETRY_S = 0.25
TABLES = (Cluster.TABLE, Node.TABLE, Service.TABLE, Task.TABLE)


class WatchCalls(Protocol):
    async def watch(
        self, node: NodeEntry, tables: tuple[str, ...], on_change: Callable[[RecordsChanged], None]
    ) -> None:
        """Call `on_change` with all records first, then with each change. Raises NodeCallFailed on disconnection."""


@attrs.define
class ManagerView:
    """The records received from one manager."""

    index: int = 0
    services: dict[str, Service] = attrs.field(factory=dict)
    tasks: TaskTable = attrs.field(factory=TaskTable)
    nodes: dict[str, Node] = attrs.field(factory=dict)
    cluster: Cluster | None = None
    _parts: list[RecordsChanged] = attrs.field(factory=list, init=False)

    def apply(self, change: RecordsChanged) -> None:
        """Apply a change. A change that arrives in several parts is buffered, and applied when it is complete."""
        if change.reset:
            self._parts.clear()
        self._parts.append(change)
        if not change.more:
            parts = self._parts
            self._parts = []
            for part in parts:
                self._apply_change_part(part)

    def _apply_change_part(self, change: RecordsChanged) -> None:
        if change.reset:
            self.services = {}
            self.tasks = TaskTable()
            self.nodes = {}
        self.index = change.index
        for record in change.records:
            self._put_record(record)
        for table, id in change.removed:
            self._records_in_table(table).pop(id, None)

    def _records_in_table(self, table: str) -> MutableMapping[str, Any]:
        tables: dict[str, MutableMapping[str, Any]] = {
            Service.TABLE: self.services,
            Task.TABLE: self.tasks,
            Node.TABLE: self.nodes,
        }
        return tables.get(table, {})

    def _put_record(self, record: AnyRecord) -> None:
        match record:
            case Service():
                self.services[record.id] = record
            case Task():
                self.tasks[record.id] = record
            case Node():
                self.nodes[record.id] = record
            case Cluster():
                self.cluster = record
            case _:
                return


class Feed:
    """Watches all managers while `run` runs. `newest_view` is the view with the highest index.

    `changed` is called whenever `newest_view` may have changed.
    """

    def __init__(self, managers: Iterable[NodeEntry], calls: WatchCalls, changed: Callable[[], None]) -> None:
        self._calls = calls
        self._changed = changed
        self._managers = tuple(managers)
        self._views: dict[str, ManagerView] = {}
        self._retained_view = ManagerView()  # the most recent view, kept in case its manager is removed
        self._watches: dict[tuple[str, str], trio.CancelScope] = {}  # keyed by node ID and address
        self._managers_changed = trio.Event()

    @property
    def newest_view(self) -> ManagerView:
        return max([*self._views.values(), self._retained_view], key=lambda view: view.index)

    def set_managers(self, managers: Iterable[NodeEntry]) -> None:
        self._managers = tuple(managers)
        self._managers_changed.set()

    def longest_grace_s(self, node_id: str = "") -> float:
        """Return the longest time that a live task of one node, or of any node, may take to stop."""
        on_node = (task for task in self.newest_view.tasks.values() if node_id in ("", task.node_id))
        live = (
            task for task in on_node if task.status.state >= TaskState.ASSIGNED and not task.status.state.is_terminal
        )
        return max((time_to_stop_s(task.spec.container_spec) for task in live), default=STOP_GRACE_S)

    async def run(self) -> None:
        self._watches.clear()  # an earlier call that failed may have left entries
        async with trio.open_nursery() as nursery:
            while True:
                self._managers_changed = trio.Event()
                managers = {(node.id, node.address): node for node in self._managers}
                for key in [key for key in self._watches if key not in managers]:
                    self._watches.pop(key).cancel()
                for key, node in managers.items():
                    if key not in self._watches:
                        scope = trio.CancelScope()
                        self._watches[key] = scope
                        nursery.start_soon(self._watch_manager, node, scope)
                await self._managers_changed.wait()

    async def _watch_manager(self, node: NodeEntry, scope: trio.CancelScope) -> None:
        """Keep one manager's view up to date, reconnecting as needed, until `scope` is cancelled."""
        view = self._views.get(node.id) or ManagerView()
        self._views[node.id] = view
        pause_s = FIRST_RETRY_S
        with scope:
            while True:
                try:
                    await self._calls.watch(node, TABLES, partial(self._on_change, view))
                except NodeCallFailed:
                    pass  # the manager is down or still starting; its view is kept
                await trio.sleep(pause_s)
                pause_s = min(1.5 * pause_s, RETRY_S)
        # The watch is also cancelled when the manager's address changes. Its view is then kept for the next watch.
        if all(node.id != manager.id for manager in self._managers):
            self._retained_view = self.newest_view
            del self._views[node.id]

    def _on_change(self, view: ManagerView, change: RecordsChanged) -> None:
        previous_view = self.newest_view
        view.apply(change)
        if self.newest_view is view or self.newest_view is not previous_view:
            self._changed()
