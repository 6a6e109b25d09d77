"""A service behind a published port, with servers as its tasks."""

import os
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import attrs
import trio

from swarmtui.host.events import EventRing
from swarmtui.host.feed import ManagerView
from swarmtui.host.network.guard import PortGuard
from swarmtui.host.network.task_network import TaskNetwork
from swarmtui.host.ports.listening.watch import ListenerWatch
from swarmtui.host.ports.published import PublishedPorts
from swarmtui.objects.compose_containers import COMPOSE_LABEL
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, EndpointSpec, PortConfig, ReplicatedMode, ServiceSpec, TaskSpec
from swarmtui.objects.states import Runtime, TaskState
from swarmtui.wire.host_calls import Power, PublishedPort
from tests.support.ports import free_port
from tests.support.waiting import until

Serve = Callable[[trio.SocketStream], Awaitable[None]]
CLUSTER_ID = "ports"


class PortsOfEarlierListeners(PublishedPorts):
    """The ports of services that have listened before, so that they accept callers from the start."""

    def _may_have_listener(self, published) -> bool:
        return True


@attrs.define
class PublishedService:
    """A service `web` whose tasks are listeners in this process, and its published ports."""

    port: int
    nursery: trio.Nursery
    directory: Path = Path(os.devnull)
    is_new: bool = False  # whether its port refuses callers until a task listens
    task_address: str = "127.0.0.1"
    view: ManagerView = attrs.field(factory=ManagerView)
    dead: set[str] = attrs.field(factory=set)
    killed: set[str] = attrs.field(factory=set)
    events: EventRing = attrs.field(factory=EventRing)
    event_texts: list[str] = attrs.field(factory=list)
    scopes: dict[int, trio.CancelScope] = attrs.field(factory=dict)
    network: TaskNetwork = attrs.field(init=False)
    listeners: ListenerWatch = attrs.field(init=False)
    ports: PublishedPorts = attrs.field(init=False)

    def __attrs_post_init__(self) -> None:
        self.events = EventRing(on_event=lambda event: self.event_texts.append(event.text))
        self.network = TaskNetwork(self.directory, CLUSTER_ID, lambda: self.view, set, self.events)
        guard = PortGuard(CLUSTER_ID, self.directory, self.events, self.directory)
        self.listeners = ListenerWatch(self.directory, lambda: self.view, self.power)
        kind = PublishedPorts if self.is_new else PortsOfEarlierListeners
        self.ports = kind(lambda: self.view, self.power, self.events, self.network.proxy, guard, self.listeners)
        self.publish("web", self.port)

    def power(self, node_id: str) -> Power:
        return Power.KILLED if node_id in self.killed else Power.EXITED if node_id in self.dead else Power.RUNNING

    def publish(self, name: str, port: int, *, replicas: int = 3, protocol: str = "tcp") -> None:
        endpoint = EndpointSpec((PortConfig(port, protocol=protocol),))
        spec = ServiceSpec(name, mode=ReplicatedMode(replicas), endpoint_spec=endpoint)
        self.view.services[name] = Service(id=name, spec=spec, created_at=len(self.view.services))
        self.ports.on_change()

    async def task(self, slot: int, serve: Serve, *, node: str = "") -> None:
        """Start a task of `web` in this slot, by default on the node `N<slot>`."""
        scope = trio.CancelScope()
        self.scopes[slot] = scope
        port = await self.nursery.start(self._listen, serve, scope)
        self.add_task(slot, port, node=node)

    def add_task(self, slot: int, port: int, *, node: str = "", **fields) -> None:
        status = TaskStatus(TaskState.RUNNING, port=port)
        self.view.tasks[f"t{slot}"] = Task(
            id=f"t{slot}",
            service_id="web",
            service_name="web",
            slot=slot,
            node_id=node or f"N{slot}",
            status=status,
            **fields,
        )
        self.ports.on_change()

    async def _listen(self, serve: Serve, scope: trio.CancelScope, task_status: trio.TaskStatus[int]) -> None:
        async def handle(stream: trio.SocketStream) -> None:
            try:
                await serve(stream)
            except trio.BrokenResourceError:
                return

        with scope:
            listeners = await trio.open_tcp_listeners(free_port(), host=self.task_address)
            async with trio.open_nursery() as nursery:
                await nursery.start(partial(trio.serve_listeners, handle, listeners))
                task_status.started(listeners[0].socket.getsockname()[1])

    def crash(self, slot: int) -> None:
        """Close a task's listener without updating the view."""
        self.scopes[slot].cancel()

    def kill(self, slot: int) -> None:
        self.crash(slot)
        task = self.view.tasks[f"t{slot}"]
        status = attrs.evolve(task.status, state=TaskState.FAILED, ended_by_user=True)
        self.view.tasks[task.id] = attrs.evolve(task, status=status)
        self.ports.on_change()

    async def outcome(self) -> str:
        """Connect, half-close, and return how the connection ends."""
        with trio.socket.socket() as client:
            try:
                await client.connect(("127.0.0.1", self.port))
                with suppress(OSError):  # it may have been reset already
                    client.shutdown(trio.socket.SHUT_WR)
                return (await client.recv(100)).decode() or "closed"
            except (ConnectionRefusedError, ConnectionResetError) as error:
                return "refused" if isinstance(error, ConnectionRefusedError) else "reset"

    async def listening(self, port: int | None = None) -> None:
        await until(lambda: self.published(port or self.port).listening, "it listens")

    def published(self, port: int) -> PublishedPort:
        return next((one for one in self.ports.report() if one.port == port), PublishedPort(port, ""))

    async def get(self, request: bytes = b"hello") -> bytes:
        """Send one request on a new connection and return the response, or b"" if the connection breaks."""
        try:
            async with await trio.open_tcp_stream("127.0.0.1", self.port) as stream:
                await stream.send_all(request)
                await stream.send_eof()
                return b"".join([data async for data in stream])
        except OSError, trio.BrokenResourceError:
            return b""


@asynccontextmanager
async def published_service(
    directory: Path = Path(os.devnull), *, is_new: bool = False
) -> AsyncIterator[PublishedService]:
    async with trio.open_nursery() as nursery:
        web = PublishedService(free_port(), nursery, directory, is_new)
        nursery.start_soon(web.ports.run)
        nursery.start_soon(web.network.run)
        nursery.start_soon(web.listeners.run, web.ports.on_listeners_changed)
        yield web
        nursery.cancel_scope.cancel()


def named(name: bytes) -> Serve:
    """Return a handler that reads until end-of-file and then sends `name`."""

    async def serve(stream: trio.SocketStream) -> None:
        async for _ in stream:
            pass
        await stream.send_all(name)

    return serve


async def silent(stream: trio.SocketStream) -> None:
    await trio.sleep_forever()


CONTAINER = TaskSpec(ContainerSpec(), runtime=Runtime.CONTAINER)
COMPOSE = attrs.evolve(CONTAINER, container_spec=ContainerSpec(labels={COMPOSE_LABEL: "true"}))
SERVER = attrs.evolve(COMPOSE, container_spec=attrs.evolve(COMPOSE.container_spec, args=("serve", "$PORT")))
