"""Adds, removes and readdresses local nodes. Changes are made one at a time, and saved before any node is notified."""

from collections.abc import Awaitable, Callable

import trio

from swarmtui.agent.task.sweep import kill_marked
from swarmtui.datadir.layout import Layout
from swarmtui.host.events import EventRing
from swarmtui.host.feed import Feed
from swarmtui.host.node_control import NodeControl
from swarmtui.host.provision.node_directories import NodeChangeRefused, change_role, forget_node, make_node, move_node
from swarmtui.host.roles import RoleCalls, RoleKeeper
from swarmtui.host.supervisor import NodeSupervisor
from swarmtui.objects.events import YOU, EventKind
from swarmtui.objects.events.data import NodeRemoval
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Node
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import ForgetNode, MakeNode, MoveNode, Power


class NodeRegistry:
    """Owns the manifest, which lists this machine's nodes. Implements the `roles.HostForRoles` protocol.

    Call `set_dependencies` before any other method.
    """

    def __init__(self, layout: Layout, manifest: Manifest, events: EventRing) -> None:
        self.layout = layout
        self.manifest = manifest
        self._events = events
        self._lock = trio.Lock()  # held during each change of the manifest, also by `roles`
        self.files_lock = trio.Lock()  # keeps a node from starting while the nodes' files are half changed
        # `set_dependencies` assigns the following attributes.
        self._power: NodeControl
        self._feed: Feed
        self._start_supervisor: Callable[[NodeSupervisor], Awaitable[None]]
        self.roles: RoleKeeper

    def set_dependencies(
        self,
        power: NodeControl,
        feed: Feed,
        calls: RoleCalls,
        start_supervisor: Callable[[NodeSupervisor], Awaitable[None]],
    ) -> None:
        """Store the parts of the host that are built after the registry, and create `roles`.

        `power` controls the nodes' processes, and `feed` holds the cluster's records. `calls` tells a node that its
        role has changed. `start_supervisor` runs a new node's supervisor in the host's nursery.
        """
        self._power = power
        self._feed = feed
        self._start_supervisor = start_supervisor
        self.roles = RoleKeeper(self, calls, self._events, self._lock)

    # ---------------------------------------------------------------------------------------------------------- queries

    def node_record(self, node_id: str) -> Node | None:
        """Return the cluster's record of the node, or None if the host has not received one."""
        return self._feed.newest_view.nodes.get(node_id)

    def power_state(self, node_id: str) -> Power | None:
        """Return whether the node is running, paused, killed and so on, or None if it is not on this machine."""
        return self._power.power_state(node_id)

    def manager_addresses(self) -> dict[str, str]:
        """Return the addresses of the local managers by node ID. Each node receives them at startup."""
        return {node.id: node.address for node in self.manifest.managers}

    async def write_role(self, entry: NodeEntry, record: Node) -> Manifest:
        """Write the role in a node's record to its files, and return the new manifest. Raises NodeChangeRefused."""
        return await self._change_files(change_role, entry, record.role, record.promotions, record.version)

    def on_entry_changed(self, manifest: Manifest, entry: NodeEntry) -> None:
        """Adopt a new manifest in which a node's `entry` has a new role or address, and pass that change on."""
        self.manifest = manifest
        supervisor = self._power.supervisors.get(entry.name)
        if supervisor is not None:
            supervisor.node = entry
        self._feed.set_managers(manifest.managers)

    # --------------------------------------------------------------------------------------------------------- commands

    async def _change_files[*Arguments, T](
        self, change: Callable[[Layout, Manifest, *Arguments], T], *arguments: *Arguments
    ) -> T:
        """Run a function of `node_directories` in a thread, because its many fsyncs would stall published ports."""
        async with self.files_lock:
            return await run_in_thread(change, self.layout, self.manifest, *arguments)

    async def add_node(self, call: MakeNode) -> str:
        """Create and start a node, and return its address. Raises NodeChangeRefused, PowerRefused."""
        async with self._lock:
            with trio.CancelScope(shield=True):  # a node whose files exist must also get a supervisor
                self.manifest, entry = await self._change_files(make_node, call.entry)
                supervisor = self._power.add(entry)
                await self._start_supervisor(supervisor)
            self._feed.set_managers(self.manifest.managers)
            self._events.emit(
                EventKind.HOST, f"{entry.name} was created with address {entry.address}", by=YOU, about=entry.id
            )
        await supervisor.start()
        return entry.address

    async def remove_node(self, call: ForgetNode) -> str:
        """Kill a node, delete its directory and return a message. Raises NodeChangeRefused."""
        async with self._lock:
            entry = self.manifest.node(call.node)
            if entry is None:
                return f"no such node on this machine: {call.node}"
            supervisor = self._power.supervisors[entry.name]
            await supervisor.remove()
            await kill_marked(self.manifest.id, entry.id)  # kill any task processes that have outlived the node
            self.manifest = await self._change_files(forget_node, entry)
            self._power.remove_node(entry)
            self._feed.set_managers(self.manifest.managers)
        text = f"{entry.name} was removed and its directory deleted"
        self._events.emit(EventKind.HOST, text, by=YOU, about=entry.id, data=NodeRemoval(node=entry.name))
        return text

    async def change_address(self, call: MoveNode) -> str:
        """Change a stopped node's address, and return the new one. Raises NodeChangeRefused."""
        async with self._lock:
            entry = self.manifest.node(call.node)
            if entry is None:
                raise NodeChangeRefused(f"no such node on this machine: {call.node}")
            if self._power.supervisors[entry.name].has_process:
                raise NodeChangeRefused(
                    f"cannot change the address of {entry.name} while it is running; "
                    f"stop it first: swarmtui stop {entry.name}"
                )
            manifest, moved = await self._change_files(move_node, entry, call.address)
            self.on_entry_changed(manifest, moved)
        self._events.emit(
            EventKind.HOST, f"{moved.name} changed its address to {moved.address}", by=YOU, about=moved.id
        )
        return moved.address
