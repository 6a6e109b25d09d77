"""Lets containers reach services that run as processes, by forwarding from the container networks' bridge addresses.

   container --web:8000--> bridge address:8000 --> the program at 127.0.0.1:8000, or that published port's tasks

The bridges are the host's only addresses besides loopback. It forwards only the `ports` of process services, and only
for callers on the bridge's own network; each stack has its own networks. It opens a port only once a program listens on
that port on loopback. A program that binds 0.0.0.0 needs no forwarding, and could not bind if the host held the port.

`engine/hosts_file` records the bridge addresses and adds the service names to the containers' hosts files.
"""

import contextlib
import ipaddress
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import NamedTuple

import trio

from swarmtui.datadir.markers.moved_ports import UnreadablePortTable, read_port_table
from swarmtui.engine.hosts_file import BRIDGE_NAME, NAMES_NAME, format_names, read_bridges, stack_file_path
from swarmtui.host.feed import ManagerView
from swarmtui.host.network.proxy import FaultProxy, ProxiedConnection
from swarmtui.host.network.relay import BROKEN
from swarmtui.host.ports.published import ACCEPT_RETRY_S, PublishedPorts
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.objects.records import Service, Task
from swarmtui.objects.stacks import service_aliases, stack_of
from swarmtui.objects.states import TaskState
from swarmtui.platforms.listeners import linux_listeners
from swarmtui.storage.files import replace_file
from swarmtui.util import descriptors, loopback

CONNECTIONS_MAX = 1024  # lower if the descriptor limit is low; further connections are closed at once
FAST_POLL_INTERVAL_S = 0.1  # while waiting for a bridge or a program to appear
POLL_INTERVAL_S = 1.0


def listening_ports() -> dict[int, str]:
    """Map each listening port to the loopback address it is bound to, or "" for other addresses. Does not connect."""
    addresses: dict[int, str] = {}
    for listener in linux_listeners():
        loopback_address = listener.address if listener.address in loopback.ADDRESSES else ""
        addresses[listener.port] = addresses.get(listener.port) or loopback_address
    return addresses


def _stack_of_service(service: Service) -> str:
    return stack_of(service.spec.task_template.container_spec.labels)


def _needs_bridge(service: Service) -> bool:
    template = service.spec.task_template
    return template.is_container and bool(template.container_spec.attachments)


def _process_services(view: ManagerView, stack: str) -> list[Service]:
    return [
        service
        for service in view.services.values()
        if not service.spec.task_template.is_container and _stack_of_service(service) == stack
    ]


def process_ports(view: ManagerView, stack: str = "") -> set[int]:
    """Return the ports of a stack's process services. The stack "" holds the services that belong to no stack.

    A service's target port is omitted while one of its tasks is stopping. The replacement task may bind that port on
    all addresses, which would fail if the host were listening on it at a bridge address.
    """
    ports: set[int] = set()
    for service in _process_services(view, stack):
        for port in service.spec.endpoint_spec.ports:
            numbers = {port.published_port, port.target_port} - {0}
            if any(map(_is_stopping, view.tasks.of_service(service.id))):
                numbers.discard(port.target_port)
            ports |= numbers
    return ports


def _is_stopping(task: Task) -> bool:
    return task.status.state in (TaskState.STARTING, TaskState.RUNNING) and task.desired_state > TaskState.RUNNING


def with_old_numbers(ports: Collection[int], table: PortTable) -> dict[int, int]:
    """Map each number that containers may call to one of these ports.

    A bridge belongs to one cluster, so `web:8000` keeps working there after `up --free-ports` has moved that port.
    """
    old_numbers = {change.old: change.new for change in table.tcp_changes if change.new in ports}
    return old_numbers | {port: port for port in ports}


class _Forwarding(NamedTuple):
    """Connections to `called_port` of the bridge go to `port`, which listens on the loopback `address`."""

    bridge: ipaddress.IPv4Interface
    called_port: int
    port: int
    address: str


def _listening_tasks(view: ManagerView, port: int) -> list[Task]:
    """Return the process tasks that may be listening on this fixed port, with started tasks first."""
    processes = (
        task for task in view.tasks.with_ports if not (task.spec.is_container or task.status.state.is_terminal)
    )
    tasks = [task for task in processes if any(config.target_port == port for config in task.ports)]
    return sorted(tasks, key=lambda task: task.status.state, reverse=True)


class BridgePorts:
    """The forwarders on the bridges of one cluster.

    `changed` returns an event that is set when `view` changes. `save` runs a file write and reports its failure.
    """

    def __init__(
        self,
        directory: Path,
        cluster_id: str,
        view: Callable[[], ManagerView],
        changed: Callable[[], trio.Event],
        save: Callable[[Callable[[], None]], None],
        ports: PublishedPorts,
        proxy: FaultProxy,
    ) -> None:
        self._ports = ports
        self._proxy = proxy
        self._directory = directory
        self._cluster_id = cluster_id
        self._view = view
        self._changed = changed
        self._save = save
        self._free_slots = min(CONNECTIONS_MAX, descriptors.connection_budget() // 8)
        self._open: dict[_Forwarding, trio.CancelScope] = {}
        self._names: dict[str, str] = {}  # the last written content of each stack's names file

    def clear_files(self) -> None:
        """Delete the recorded bridge addresses before the nodes start: other networks may be using them by now."""
        for name in (BRIDGE_NAME, NAMES_NAME):
            with contextlib.suppress(OSError):
                for file in self._directory.glob(f"{name}*"):
                    file.unlink()

    async def run(self) -> None:
        """Keep the forwarders up to date until cancelled. May be called again after an error."""
        self._open.clear()
        async with trio.open_nursery() as nursery:
            while True:
                changed = self._changed()
                with trio.move_on_after(await self._sync_listeners(nursery)):
                    await changed.wait()

    async def _sync_listeners(self, nursery: trio.Nursery) -> float:
        """Open and close listeners to match the services, and return the seconds until the next poll."""
        view = self._view()
        stacks = {"", *map(_stack_of_service, view.services.values())}
        bridges: dict[str, Sequence[ipaddress.IPv4Interface]] = {}
        ports: set[tuple[ipaddress.IPv4Interface, int, int]] = set()  # each with the called port before it
        for stack in stacks:
            if stack_bridges := read_bridges(self._directory, stack):
                bridges[stack] = stack_bridges
                called_ports = with_old_numbers(process_ports(view, stack), self._moved_ports())
                ports.update((bridge, *numbers) for bridge in stack_bridges for numbers in called_ports.items())
        listening = listening_ports() if ports else {}
        for port in self._ports.refusing_ports():
            listening.pop(port, None)
        wanted_listeners = {
            _Forwarding(bridge, called, port, listening[port]) for bridge, called, port in ports if listening.get(port)
        }
        for key in self._open.keys() - wanted_listeners:
            self._open.pop(key).cancel()
        for key in wanted_listeners - self._open.keys():
            with contextlib.suppress(OSError):  # the engine is down, or the program already listens on the bridge
                (listener,) = await trio.open_tcp_listeners(key.called_port, host=str(key.bridge.ip))
                self._open[key] = trio.CancelScope()
                nursery.start_soon(self._serve, listener, self._open[key], nursery, key)
        stacks_needing_bridge = {
            _stack_of_service(service) for service in view.services.values() if _needs_bridge(service)
        }
        for stack in stacks:
            services = _process_services(view, stack)
            names = sorted(name for service in services for name in service_aliases(stack, service.name))
            gateways = [str(bridge.ip) for bridge in bridges.get(stack, ())]
            self._write_names(stack, format_names(gateways, names, has_containers=stack in stacks_needing_bridge))
        is_awaited = stacks_needing_bridge - bridges.keys() or any(port not in listening for _, _, port in ports)
        # Keep polling even when nothing is awaited: `swarmtui run` may create a bridge at any time.
        return FAST_POLL_INTERVAL_S if is_awaited else POLL_INTERVAL_S

    def _moved_ports(self) -> PortTable:
        try:
            return read_port_table(self._directory, self._cluster_id)
        except UnreadablePortTable:  # commands and tasks report it
            return NO_MOVED_PORTS

    def _write_names(self, stack: str, names: str) -> None:
        """Write a stack's names file if it has changed. `names` holds its bridge addresses and service names."""

        def write() -> None:
            with contextlib.suppress(OSError):  # the disk is full; the next poll retries
                replace_file(stack_file_path(self._directory, NAMES_NAME, stack), names.encode(), durable=False)
                self._names[stack] = names

        if names != self._names.get(stack):
            self._save(write)

    async def _serve(
        self,
        listener: trio.SocketListener,
        scope: trio.CancelScope,
        connections: trio.Nursery,
        key: _Forwarding,
    ) -> None:
        """Accept connections on one bridge port. Open connections outlive the listener, so that requests can finish."""
        with scope, listener.socket, self._proxy.arrivals.watch(listener) as queue:
            while True:
                try:
                    client = await queue.accept()
                except OSError:
                    await trio.sleep(ACCEPT_RETRY_S)
                    continue
                connections.start_soon(self._forward, client, key.bridge, key.port, key.address)

    async def _forward(
        self, client: trio.SocketStream, bridge: ipaddress.IPv4Interface, port: int, address: str
    ) -> None:
        """Forward a container's connection to the tasks of a published port, or else to the program at `address`."""
        self._free_slots -= 1
        try:
            with client.socket, contextlib.suppress(*BROKEN):
                # Linux accepts packets for any local address on any interface, so the peer's address must be checked.
                if self._free_slots < 0 or ipaddress.ip_address(client.socket.getpeername()[0]) not in bridge.network:
                    return
                if await self._ports.guard.admits(client, port, is_from_container=True):
                    with self._proxy.accept(client, is_from_container=True) as connection:
                        if not await self._ports.forward_from_bridge(connection, port):
                            await self._forward_to_program(connection, address, port)
        finally:
            self._proxy.arrivals.mark_routed(client)
            self._free_slots += 1

    async def _forward_to_program(self, connection: ProxiedConnection, address: str, port: int) -> None:
        """Forward to the program that listens at this loopback address, once no cut lies in between."""
        while True:
            await self._proxy.filter_reachable(connection, _listening_tasks(self._view(), port)[:1])
            if not connection.relay.is_cut:
                break
            await connection.relay.wait_open()
        async with await loopback.dial(address, port) as backend:
            self._proxy.arrivals.mark_routed(connection.relay.client)
            await connection.relay.run(backend)
