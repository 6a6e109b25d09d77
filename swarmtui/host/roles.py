"""Applies role changes from the replicated state: updates a node's certificate and log, then notifies the node.

   promotion   empty log, manager's certificate, node.json  ->  ReadRole  ->  the node starts its manager side
   demotion    worker's certificate, node.json              ->  ReadRole  ->  it stops that side and deletes its log

The leader sets the role in the node's record. It sets "worker" only once the node has left the Raft configuration. The
host carries the change out because it holds the certificate authority's key. It ignores older record versions, so a
lagging follower cannot bring back a past role. A stopped node finds its new files when it starts.
"""

from typing import Protocol

import trio

from swarmtui.host.events import EventRing
from swarmtui.host.provision.node_directories import NodeChangeRefused
from swarmtui.host.supervisor import NodeCallFailed
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import NodeRoleChange
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Node
from swarmtui.wire.host_calls import Power

RETRY_S = 0.25
RETRY_DISK_S = 5.0  # the delay before a failed write is retried


class RoleCalls(Protocol):
    async def read_role(self, node: NodeEntry) -> None:
        """Have the node reload its certificate and role, and wait until it has. Raises NodeCallFailed."""


class HostForRoles(Protocol):
    """The parts of the host that RoleKeeper uses."""

    manifest: Manifest

    def node_record(self, node_id: str) -> Node | None: ...
    def power_state(self, node_id: str) -> Power | None: ...
    async def write_role(self, entry: NodeEntry, record: Node) -> Manifest: ...
    def on_entry_changed(self, manifest: Manifest, entry: NodeEntry) -> None:
        """Adopt a new manifest in which `entry` has changed."""


class RoleKeeper:
    """Keeps each local node's files and running role consistent with its record."""

    def __init__(self, host: HostForRoles, calls: RoleCalls, events: EventRing, manifest_lock: trio.Lock) -> None:
        self._host = host
        self._calls = calls
        self._events = events
        self._manifest_lock = manifest_lock
        self._unnotified: set[str] = set()  # IDs of running nodes that have not yet loaded their new role
        self._failed: dict[str, str] = {}  # the last write error, keyed by node ID
        self._changed = trio.Event()

    def on_change(self) -> None:
        """Schedule another check, because a record or a node's power state has changed."""
        self._changed.set()

    async def run(self) -> None:
        """Apply role changes until cancelled, retrying failed writes and notifications."""
        while True:
            self._changed = trio.Event()
            for entry in self._host.manifest.nodes:
                await self._sync_role(entry.id)
            self._unnotified = {
                id for id in self._unnotified if self._host.power_state(id) in (Power.RUNNING, Power.PAUSED)
            }
            if self._unnotified:
                pause_s = RETRY_S
            elif self._failed:
                pause_s = RETRY_DISK_S
            else:
                pause_s = float("inf")
            with trio.move_on_after(pause_s):
                await self._changed.wait()

    async def _sync_role(self, node_id: str) -> None:
        """Write the node's new role to disk if it has one, and notify the node if it has yet to load it."""
        async with self._manifest_lock:
            entry = self._host.manifest.node(node_id)
            record = self._host.node_record(node_id)
            if entry is not None and record is not None and has_new_role(entry, record):
                await self._write_role(entry, record)
        entry = self._host.manifest.node(node_id)
        if entry is not None and node_id in self._unnotified and self._host.power_state(node_id) is Power.RUNNING:
            try:
                await self._calls.read_role(entry)
            except NodeCallFailed:
                return  # the node is starting or unresponsive; `run` retries
            self._unnotified.discard(node_id)

    async def _write_role(self, entry: NodeEntry, record: Node) -> None:
        host = self._host
        try:
            manifest = await host.write_role(entry, record)
        except NodeChangeRefused as error:
            if self._failed.get(entry.id) != str(error):
                self._events.emit(EventKind.HOST, f"{error}; retrying", about=entry.id)
            self._failed[entry.id] = str(error)
            return
        self._failed.pop(entry.id, None)
        new_entry = manifest.node(entry.id)
        assert new_entry is not None
        self._unnotified.add(entry.id)
        host.on_entry_changed(manifest, new_entry)
        text = f"{entry.name} has a {record.role}'s certificate"
        self._events.emit(
            EventKind.HOST, text, about=entry.id, data=NodeRoleChange(role=str(record.role), member=record.member_id)
        )


def has_new_role(entry: NodeEntry, record: Node) -> bool:
    """Whether the node's record has a different and newer role than its manifest entry."""
    is_different = (entry.role, entry.promotions) != (record.role, record.promotions)
    return is_different and record.version > entry.role_version
