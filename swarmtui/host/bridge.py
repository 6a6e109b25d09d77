"""Lets containers reach processes: the host listens on the bridges of the cluster's networks, its only addresses besides
loopback.

    container --web:8000--> the bridge's address, port 8000 --> the program at 127.0.0.1:8000, or the tasks of that published port

Only the `ports` of services that are processes, and only for callers on that network; a stack has its own. A port is opened after somebody listens on
its loopback twin, never before: a program that listens on 0.0.0.0 needs no forwarder, and could not start beside one.
`engine/hosts_file` tells where the bridge is, and gives containers the names.
"""

from __future__ import annotations

import contextlib
import ipaddress
from collections.abc import Callable
from pathlib import Path

import trio

from swarmtui.engine.hosts_file import BRIDGE_NAME, NAMES_NAME, file_of, read_bridges
from swarmtui.host.feed import View
from swarmtui.host.network.proxy import Connection, Proxy
from swarmtui.host.network.relay import BROKEN
from swarmtui.host.ports import ACCEPT_RETRY_S, PublishedPorts
from swarmtui.objects.records import Service, Task
from swarmtui.objects.stacks import names_within, stack_of
from swarmtui.objects.states import TaskState
from swarmtui.platforms.listeners import linux_listeners
from swarmtui.storage.files import replace_file
from swarmtui.util import descriptors, loopback

CONNECTIONS_MAX = 1024  # and fewer where the system allows few open files; one more is closed at once
SOON_S = 0.1  # between two looks while a bridge or a program is awaited
LOOK_S = 1.0


def listeners() -> dict[int, str]:
    """The ports that are listened on, each with its loopback address or else "". Read from the kernel: a trial connection would show
    in the program's log."""
    found: dict[int, str] = {}
    for one in linux_listeners():
        found[one.port] = found.get(one.port) or (one.address if one.address in loopback.ADDRESSES else "")
    return found


def _stack(service: Service) -> str:
    return stack_of(service.spec.task_template.container_spec.labels)


def _processes(view: View, stack: str) -> list[Service]:
    return [one for one in view.services.values() if not one.spec.task_template.is_container and _stack(one) == stack]


def process_ports(view: View, stack: str = "") -> set[int]:
    """A program's own port is given up while its task ends: the next one may want it on all addresses."""
    ending = {
        task.service_id
        for task in view.tasks.values()
        if task.desired_state > TaskState.RUNNING and task.status.state in (TaskState.STARTING, TaskState.RUNNING)
    }
    found: set[int] = set()
    for service in _processes(view, stack):
        for port in service.spec.endpoint_spec.ports:
            found |= {port.published_port, port.target_port} - {0, port.target_port if service.id in ending else 0}
    return found


def _listening_tasks(view: View, port: int) -> list[Task]:
    """The processes that may be listening on this fixed port, first those that have started."""
    tasks = [
        task
        for task in view.tasks.values()
        if not (task.spec.is_container or task.status.state.is_terminal)
        and any(config.target_port == port for config in task.ports)
    ]
    return sorted(tasks, key=lambda task: task.status.state, reverse=True)


class BridgePorts:
    """Of the cluster in `directory`. `changed` gives the event that is set when `view` is another; `save` does a write that may fail."""

    def __init__(
        self,
        directory: Path,
        view: Callable[[], View],
        changed: Callable[[], trio.Event],
        save: Callable[[Callable[[], None]], None],
        ports: PublishedPorts,
        proxy: Proxy,
    ) -> None:
        self._ports, self._proxy = ports, proxy
        self._directory, self._view, self._changed, self._save = directory, view, changed, save
        self._free = min(CONNECTIONS_MAX, descriptors.for_connections() // 8)
        self._open: dict[tuple[ipaddress.IPv4Interface, int, str], trio.CancelScope] = {}
        self._names: dict[str, str] = {}  # by stack

    def forget(self) -> None:
        """While no node runs: the address of an earlier network may be anybody's by now."""
        for name in (BRIDGE_NAME, NAMES_NAME):
            with contextlib.suppress(OSError):
                for file in self._directory.glob(f"{name}*"):
                    file.unlink()

    async def run(self) -> None:
        """For ever. May be run again when it has failed."""
        self._open.clear()
        async with trio.open_nursery() as nursery:
            while True:
                changed = self._changed()
                with trio.move_on_after(await self._look(nursery)):
                    await changed.wait()

    async def _look(self, nursery: trio.Nursery) -> float:
        """Opens and closes what is due; says when to look again."""
        view = self._view()
        stacks = {"", *map(_stack, view.services.values())}
        bridges = {stack: found for stack in stacks if (found := read_bridges(self._directory, stack))}
        ports = {
            (bridge, port) for stack, own in bridges.items() for bridge in own for port in process_ports(view, stack)
        }
        heard = listeners() if ports else {}
        wanted = {(bridge, port, heard[port]) for bridge, port in ports if heard.get(port)}
        for key in self._open.keys() - wanted:
            self._open.pop(key).cancel()
        for key in wanted - self._open.keys():
            with contextlib.suppress(OSError):  # the bridge is away with its engine, or the program listens there too
                (listener,) = await trio.open_tcp_listeners(key[1], host=str(key[0].ip))
                self._open[key] = trio.CancelScope()
                nursery.start_soon(self._serve, listener, self._open[key], nursery, key)
        for stack in stacks:
            names = sorted(name for one in _processes(view, stack) for name in names_within(stack, one.name))
            gateways = ",".join(str(bridge.ip) for bridge in bridges.get(stack, ()))
            self._say(stack, " ".join((gateways, *names)) if gateways else "")
        templates = [(_stack(one), one.spec.task_template) for one in view.services.values()]
        needed = {stack for stack, one in templates if one.is_container and one.container_spec.attachments}
        is_awaited = needed - bridges.keys() or any(port not in heard for _, port in ports)
        return SOON_S if is_awaited else LOOK_S  # `run` may bring the first container

    def _say(self, stack: str, names: str) -> None:
        def write() -> None:
            with contextlib.suppress(OSError):  # a full disk: again at the next look
                replace_file(file_of(self._directory, NAMES_NAME, stack), names.encode(), durable=False)
                self._names[stack] = names

        if names != self._names.get(stack):
            self._save(write)

    async def _serve(
        self,
        listener: trio.SocketListener,
        scope: trio.CancelScope,
        connections: trio.Nursery,
        key: tuple[ipaddress.IPv4Interface, int, str],
    ) -> None:
        """Its connections outlive it: a program that ends in order still answers them."""
        with scope, listener.socket:
            while True:
                try:
                    connections.start_soon(self._forward, await listener.accept(), *key)
                except OSError:
                    await trio.sleep(ACCEPT_RETRY_S)

    async def _forward(self, client: trio.SocketStream, bridge: ipaddress.IPv4Interface, port: int, to: str) -> None:
        self._free -= 1
        try:
            with client.socket, contextlib.suppress(*BROKEN):
                # Linux takes packets for any of its addresses on any interface: the address alone keeps nobody out.
                if self._free >= 0 and ipaddress.ip_address(client.socket.getpeername()[0]) in bridge.network:
                    with self._proxy.accept(client, is_from_container=True) as connection:
                        if not await self._ports.take(connection, port):
                            await self._forward_to_program(connection, to, port)
        finally:
            self._free += 1

    async def _forward_to_program(self, connection: Connection, address: str, port: int) -> None:
        await self._proxy.reachable(connection, _listening_tasks(self._view(), port)[:1])
        await connection.relay.wait_open()
        async with await trio.open_tcp_stream(address, port) as backend:
            await connection.relay.run(backend)
