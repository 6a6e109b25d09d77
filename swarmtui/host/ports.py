"""Published ports: the host listens on 127.0.0.1 and forwards each connection to a running task, on whatever node.

    connection --> the service that publishes the port --> its tasks that run, round robin --> the first that accepts

It goes by what is last known of services and tasks, so it works with no leader and no quorum; and it knows the power of
the nodes before they do, so nothing is ever forwarded to a dead or paused one, and what was already forwarded to it is
broken off rather than left to hang. A connection that finds no task waits a little for one: a task that is being
replaced is a pause for its clients, not an error. Before a node stops a task, it has the task drained here.
A connection that a network fault cuts off from every task waits for as long as that lasts (`network.proxy`).

Connections stand for as long as both ends like, be they idle (websockets, keep-alive), and each costs descriptors. A port
may have as many as there are places left for all: it never takes the last ones, however many hold on to it, and what comes
then waits at that port alone, which is told.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator

import attrs
import trio

from swarmtui.host.events import EventRing
from swarmtui.host.feed import View
from swarmtui.host.network.proxy import Connection, Proxy
from swarmtui.host.network.relay import BROKEN
from swarmtui.host.port_targets import Target, is_forwarded, targets_of
from swarmtui.objects.records import Service
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import PublishMode
from swarmtui.platforms.ports import check_before_bind
from swarmtui.util import descriptors, loopback
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.connection_slots import slots_for
from swarmtui.wire.host_calls import CONNECTION_DRAIN_S, PublishedPort

ADDRESS = "127.0.0.1"
CONNECTIONS_MAX = 4096  # of all published ports together, and fewer where the system allows fewer open files
WAIT_TOLD_S = 1.0  # a connection that waits for longer than this is an event
WAIT_TOLD_AGAIN_S = 60.0
CONNECT_LIMIT_S = 1.0  # a task that neither accepts nor refuses is passed over after this
TARGET_LIMIT_S = 5.0  # how long a connection waits for a task that accepts it
TARGET_RETRY_S = 0.05
LISTENING_AFTER_S = 1.5  # while a container's network comes up, the engine's own dial is repeated after 1 s
LISTEN_RETRY_S = 1.0  # a taken port is tried again after this
ACCEPT_RETRY_S = 0.1  # when the system has no file descriptors left

_TaskKey = tuple[str, str]  # node id and task id


@attrs.define
class _Published:
    """One published port: who publishes it, and whether it is listened to. `problem` is why not, `full` why connections
    wait although it is, `silent` the id of a task that one waited for in vain."""

    port: int
    service: Service
    config: PortConfig
    scope: trio.CancelScope
    listening: bool = False
    problem: str = ""
    full: str = ""
    silent: str = ""
    full_told_at: float = float("-inf")  # trio's clock
    connections: int = 0
    turn: Iterator[int] = attrs.field(factory=itertools.count)


class PublishedPorts:
    """`view` gives what is known of services and tasks, `usable` says whether a node has power (by id)."""

    def __init__(
        self, view: Callable[[], View], usable: Callable[[str], bool], events: EventRing, proxy: Proxy
    ) -> None:
        self._proxy = proxy
        self._view = view
        self._usable = usable
        self._events = events
        self._changed = trio.Event()
        self._published: dict[int, _Published] = {}
        self._refused: dict[int, PublishedPort] = {}
        spare = descriptors.for_connections() - slots_for(PeerRole.HOST)
        self._free = min(CONNECTIONS_MAX, spare // 2)  # each takes two descriptors
        self._left = trio.Event()  # set when a connection has ended
        self._forwarded: dict[_TaskKey, set[trio.CancelScope]] = {}  # of the tasks that have connections
        self._drained: set[_TaskKey] = set()  # their nodes are stopping them
        self._listening: set[_TaskKey] = set()  # not healthy yet, but known to accept connections

    # ------------------------------------------------------------------------------------------------------- reading

    def report(self) -> tuple[PublishedPort, ...]:
        """Every published port, in order."""
        listened = {port: self._report(one) for port, one in self._published.items()}
        return tuple(port for _, port in sorted({**self._refused, **listened}.items()))

    def _report(self, one: _Published) -> PublishedPort:
        targets = self._targets(one)
        trouble = one.full if one.listening else one.problem
        trouble = trouble or next((_silence(target) for target in targets if target.task.id == one.silent), "")
        return PublishedPort(one.port, one.service.name, len(targets), one.listening, trouble)

    def _targets(self, published: _Published) -> list[Target]:
        tasks = (
            task
            for task in self._view().tasks.values()
            if task.service_id == published.service.id
            and self._usable(task.node_id)
            and (task.node_id, task.id) not in self._drained
        )
        return targets_of(tasks, published.config)

    # ------------------------------------------------------------------------------------------------------- changes

    def changed(self) -> None:
        """Services, tasks or the power of a node are not what they were."""
        self._changed.set()
        self._changed = trio.Event()
        self._proxy.wake()
        for (node_id, _), scopes in self._forwarded.items():
            if not self._usable(node_id):
                for scope in scopes:
                    scope.cancel()
        self._drained = set(filter(self._is_alive, self._drained))
        self._listening = set(filter(self._is_alive, self._listening))

    def _is_alive(self, key: _TaskKey) -> bool:
        task = self._view().tasks.get(key[1])
        return task is not None and not task.status.state.is_terminal

    async def drain(self, node_id: str, task_id: str) -> None:
        """Sends this task no more connections, and returns when those that it has are closed."""
        self._drained.add((node_id, task_id))
        while (node_id, task_id) in self._forwarded:
            await self._left.wait()

    async def run(self) -> None:
        """For ever: a listener for each published port. May be run again when it has failed."""
        self._published.clear()
        async with trio.open_nursery() as nursery:
            while True:
                changed = self._changed
                wanted = self._wanted()
                for port in [port for port in self._published if port not in wanted]:
                    self._published.pop(port).scope.cancel()
                for port, (service, config) in wanted.items():
                    known = self._published.get(port)
                    if known is not None:
                        known.service, known.config = service, config
                        continue
                    self._published[port] = _Published(port, service, config, trio.CancelScope())
                    nursery.start_soon(self._serve, self._published[port], nursery)
                await changed.wait()

    def _wanted(self) -> dict[int, tuple[Service, PortConfig]]:
        wanted: dict[int, tuple[Service, PortConfig]] = {}
        self._refused = {}
        services = [service for service in self._view().services.values() if not service.stopped]  # its ports are free
        for service in sorted(services, key=lambda service: (service.created_at, service.id)):
            for config in service.spec.endpoint_spec.ports:
                if config.publish_mode is PublishMode.HOST:
                    continue
                if config.protocol != "tcp":
                    self._refused[config.published_port] = PublishedPort(
                        config.published_port, service.name, trouble=f"{config.protocol} is not forwarded"
                    )
                elif is_forwarded(config):
                    wanted.setdefault(config.published_port, (service, config))
        return wanted

    # ----------------------------------------------------------------------------------------------------- listening

    async def _serve(self, published: _Published, connections: trio.Nursery) -> None:
        """Connections outlive the listener, so that the tasks of a stopped or removed service can finish their requests."""
        with published.scope:
            listener = await self._listen(published)
            async with listener:
                while True:
                    if not self._has_room(published):
                        await trio.lowlevel.wait_readable(listener.socket)  # until a client waits for it
                        await self._wait_for_capacity(published)
                    try:
                        client = await listener.accept()
                    except OSError:
                        await trio.sleep(ACCEPT_RETRY_S)
                        continue
                    published.connections += 1
                    self._free -= 1
                    connections.start_soon(self._connection, client, published)

    def _has_room(self, published: _Published) -> bool:
        return published.connections < self._free

    async def _wait_for_capacity(self, published: _Published) -> None:
        """A client waits at this port. Told if it takes long, though not each time."""
        with trio.move_on_after(WAIT_TOLD_S):
            await self._until_room(published)
            return
        published.full = (
            f"connection limit reached ({published.connections} open); new connections wait until one closes"
        )
        if trio.current_time() >= published.full_told_at + WAIT_TOLD_AGAIN_S:
            published.full_told_at = trio.current_time()
            text = f"{published.service.name}: port {published.port}: {published.full}"
            self._events.emit("host", text, about=published.service.id, data={"port": published.port})
        try:
            await self._until_room(published)
        finally:
            published.full = ""

    async def _until_room(self, published: _Published) -> None:
        while not self._has_room(published):
            await self._left.wait()

    async def _listen(self, published: _Published) -> trio.SocketListener:
        name, port = published.service.name, published.port
        while True:
            try:
                check_before_bind(ADDRESS, port)
                (listener,) = await trio.open_tcp_listeners(port, host=ADDRESS)
            except OSError as error:
                problem = f"{error.strerror or error}; retrying every second"
                if not published.problem:
                    text = f"{name}: cannot listen on port {port}: {problem}"
                    self._events.emit("host", text, about=published.service.id, data={"port": port})
                published.problem = problem
                await trio.sleep(LISTEN_RETRY_S)
                continue
            published.listening = True
            self._events.emit(
                "host", f"{name}: port {port} is published", about=published.service.id, data={"port": port}
            )
            return listener

    # ---------------------------------------------------------------------------------------------------- forwarding

    async def take(self, connection: Connection, port: int) -> bool:
        """Forwards a connection that a bridge accepted, so that its caller stays known. False if the port is not ours."""
        published = self._published.get(port)
        if published is None or not published.listening:
            return False
        await self._forward(connection, published)
        return True

    async def _connection(self, client: trio.SocketStream, published: _Published) -> None:
        try:
            async with client:
                with self._proxy.accept(client) as connection:
                    await self._forward(connection, published)
        except BROKEN:
            return  # one of the two went away, and with it the other
        finally:
            published.connections -= 1
            self._free += 1
            self._note_closed()

    async def _forward(self, connection: Connection, published: _Published) -> None:
        """Forwards to the next task that accepts the connection. Returns without a word if none does in time."""
        deadline = trio.current_time() + TARGET_LIMIT_S
        if self._is_draining(published.service):  # a replacement may not start before that has ended
            deadline += CONNECTION_DRAIN_S
        while trio.current_time() < deadline:
            changed, began = self._proxy.changed, trio.current_time()
            running = {target.task.id: target for target in self._targets(published)}
            reachable = await self._proxy.reachable(connection, [target.task for target in running.values()])
            if connection.relay.is_cut:
                await changed.wait()
                deadline = trio.current_time() + TARGET_LIMIT_S
                continue
            deadline += trio.current_time() - began  # looking up the caller is no time spent waiting for a task
            targets = [running[task.id] for task in reachable]
            first = next(published.turn)
            for offset in range(len(targets)):
                if await self._forward_to(targets[(first + offset) % len(targets)], connection, published):
                    await connection.relay.wait_open()  # a cut also hides that the node has lost its power
                    return
                if trio.current_time() >= deadline:
                    break
            if published.service.wants_none or published.scope.cancel_called:
                return
            with trio.move_on_at(min(deadline, trio.current_time() + TARGET_RETRY_S) if targets else deadline):
                await changed.wait()
        self._tell_silence(published)

    async def _forward_to(self, target: Target, connection: Connection, published: _Published) -> bool:
        """Both directions until both have ended, or until the node loses its power. False if the task does not accept."""
        key, is_accepted = _key(target), False
        if key in self._drained or not self._usable(target.task.node_id):
            return False
        with trio.CancelScope() as scope:
            self._forwarded.setdefault(key, set()).add(scope)  # before dialling, so that `drain` cannot miss it
            try:
                if (backend := await _dial(target.port)) is not None:
                    async with backend:
                        if is_accepted := await self._is_listening(target, backend):
                            published.silent = ""
                            await self._proxy.forward(connection, target.task, backend)
            finally:
                self._forwarded[key].remove(scope)
                if not self._forwarded[key]:
                    del self._forwarded[key]
                self._note_closed()
        return is_accepted

    async def _is_listening(self, target: Target, backend: trio.SocketStream) -> bool:
        """An engine accepts connections for a container that does not listen yet, and then closes them. So the client's request
        is held back until one connection to a starting container has stayed open."""
        if target.is_starting and _key(target) not in self._listening:
            if not await loopback.stays_open(backend, LISTENING_AFTER_S):
                return False
            self._listening.add(_key(target))
        return True

    def _note_closed(self) -> None:
        self._left.set()
        self._left = trio.Event()

    def _is_draining(self, service: Service) -> bool:
        tasks = self._view().tasks
        return any(
            id in tasks and tasks[id].service_id == service.id for _, id in self._drained & self._forwarded.keys()
        )

    def _tell_silence(self, published: _Published) -> None:
        """No task accepted the connection in all that time, though some run. Told once, until one does."""
        targets = [target for target in self._targets(published) if not target.is_starting]
        if not targets or published.silent in [target.task.id for target in targets]:
            return
        published.silent = targets[0].task.id
        text = f"{published.service.name}: port {published.port}: {_silence(targets[0])}"
        self._events.emit("host", text, about=published.service.id, data={"port": published.port})


def _key(target: Target) -> _TaskKey:
    return target.task.node_id, target.task.id


def _silence(target: Target) -> str:
    task = target.task
    hint = ", its $PORT" if target.port == task.status.port else ""
    return f"connections are closed because nothing listens on port {target.port} of {task.name}{hint}"


async def _dial(port: int) -> trio.SocketStream | None:
    with trio.move_on_after(CONNECT_LIMIT_S):
        return await loopback.connect(port)
    return None
