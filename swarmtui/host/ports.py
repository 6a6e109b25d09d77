"""Serves published ports. The host listens on 127.0.0.1, and forwards each connection to a running task on any node.

   connection --> the service that publishes the port --> its running tasks, round robin --> the first that accepts

Routing uses the last known services and tasks, so it needs neither a leader nor a quorum. The host knows at once when a
node dies or is paused: it forwards nothing more to that node, and closes existing connections rather than let them
hang. A connection that finds no task waits briefly, so replacing a task causes a delay instead of an error. A node
drains a task here before stopping it. A connection that a network fault cuts off from every task waits until the fault
ends (`network.proxy`). The tasks of the project's temporary clusters are refused (`network.guard`).

A connection that has waited in vain goes to a task that is not healthy, if there is one (`unhealthy_callers`).

An injected kill is not hidden by waiting. The port is closed until a task is ready, and until one has accepted a
connection, those that find no task are reset at once.

Connections have no idle timeout, and each costs two descriptors. All ports share a pool of connection slots. A port
accepts a connection only while it uses fewer slots than remain free, so one busy port cannot starve the others. Further
clients wait at that port, and an event reports it.
"""

from __future__ import annotations

import errno
import itertools
from collections.abc import Callable, Iterator

import trio
from msgspec import Struct, field

from swarmtui.host.connection_counter import ConnectionCounter, Visit
from swarmtui.host.events import EventRing
from swarmtui.host.feed import ManagerView
from swarmtui.host.network.guard import PortGuard
from swarmtui.host.network.proxy import FaultProxy, ProxiedConnection
from swarmtui.host.network.relay import BROKEN
from swarmtui.host.network.task_index import get_place
from swarmtui.host.port_holder import is_held_by_leaving_task
from swarmtui.host.port_targets import (
    PortTarget,
    is_forwarded,
    is_usable,
    killed_tasks,
    select_targets,
    select_unhealthy_targets,
    started_tasks,
)
from swarmtui.host.unhealthy_callers import UnhealthyCallers
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import PublishMode, TaskState
from swarmtui.platforms.ports import check_before_bind
from swarmtui.util import descriptors, loopback
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.connection_slots import slot_limit_for
from swarmtui.wire.host_calls import CONNECTION_DRAIN_S, Power, PublishedPort

ADDRESS = "127.0.0.1"
CONNECTIONS_MAX = 4096  # for all published ports together; lower if the descriptor limit is low
WAIT_REPORT_AFTER_S = 1.0  # a connection that waits for a slot longer than this is reported in an event
WAIT_REPORT_INTERVAL_S = 60.0
CONNECT_TIMEOUT_S = 1.0  # a task that neither accepts nor refuses is skipped after this
TARGET_TIMEOUT_S = 5.0  # how long a connection waits for a task that accepts it
TARGET_RETRY_S = 0.05
LISTENING_AFTER_S = 1.5  # must exceed the 1 s that an engine waits before it redials a new container
LISTEN_RETRY_S = 1.0  # the retry delay when the port is in use
ACCEPT_RETRY_S = 0.1  # the retry delay when the system is out of file descriptors

_TaskKey = tuple[str, str]  # node ID and task ID


class _Published(Struct):
    """The state of one published port.

    `problem` is why the host cannot listen on it, `full` is why new connections have to wait, and `unresponsive_task`
    is the ID of a running task that accepted no connection. `killed` is a task that was killed since the port last
    reached a task.
    """

    port: int
    service: Service
    config: PortConfig
    scope: trio.CancelScope
    listening: bool = False
    problem: str = ""
    bind_errno: int = 0
    full: str = ""
    unresponsive_task: str = ""
    killed: Task | None = None
    full_reported_at: float = float("-inf")  # on trio's clock
    connections: int = 0
    turn: Iterator[int] = field(default_factory=itertools.count)


class PublishedPorts:
    """All published ports. `view` returns the known services and tasks, and `power` a node's state.

    The state of a node on another machine is None.
    """

    def __init__(
        self,
        view: Callable[[], ManagerView],
        power: Callable[[str], Power | None],
        events: EventRing,
        proxy: FaultProxy,
        guard: PortGuard,
    ) -> None:
        self._proxy = proxy
        self.guard = guard
        self._view = view
        self._power = power
        self._events = events
        self._changed = trio.Event()
        self._published: dict[int, _Published] = {}
        self._refused: dict[int, PublishedPort] = {}
        spare = descriptors.connection_budget() - slot_limit_for(PeerRole.HOST)
        self._free_slots = min(CONNECTIONS_MAX, spare // 2)  # free connection slots; each takes two descriptors
        self._connection_closed = trio.Event()  # set when a connection has ended
        self._forwarded: dict[_TaskKey, set[trio.CancelScope]] = {}  # the open connections of each task
        self._drained: set[_TaskKey] = set()  # tasks that their nodes are stopping
        self._listening: set[_TaskKey] = set()  # tasks that are not healthy yet, but known to accept connections
        self._started: set[str] = set()  # the IDs of the tasks that had a program at the last change
        self._unhealthy = UnhealthyCallers()
        self.counter = ConnectionCounter(self._is_paused)

    # ---------------------------------------------------------------------------------------------------------- queries

    def report(self) -> tuple[PublishedPort, ...]:
        listened = {port: self._port_report(published) for port, published in self._published.items()}
        return tuple(port for _, port in sorted({**self._refused, **listened}.items()))

    def _port_report(self, published: _Published) -> PublishedPort:
        targets = self._usable_targets(published)
        trouble = published.full if published.listening else published.problem
        trouble = trouble or next(
            (_not_listening_message(target) for target in targets if target.task.id == published.unresponsive_task), ""
        )
        return PublishedPort(
            published.port,
            published.service.name,
            len(targets),
            published.listening,
            trouble,
            published.bind_errno,
            is_killed=self._is_closed(published),
        )

    def _usable(self, node_id: str) -> bool:
        return is_usable(self._power(node_id))

    def _usable_tasks(self, published: _Published) -> list[Task]:
        tasks = (task for task in self._view().tasks.values() if task.service_id == published.service.id)
        return [task for task in tasks if self._usable(task.node_id) and (task.node_id, task.id) not in self._drained]

    def _usable_targets(self, published: _Published) -> list[PortTarget]:
        targets = select_targets(self._usable_tasks(published), published.config)
        return [target for target in targets if not (published.killed and target.is_starting)]

    def _unhealthy_targets(self, published: _Published) -> list[PortTarget]:
        return select_unhealthy_targets(self._usable_tasks(published), published.config)

    def _opens_for_members_at(self, published: _Published) -> float:
        """Return when a port that was closed after a kill opens for tasks that may need each other, or infinity."""
        return self._unhealthy.waiting_since(self._unhealthy_targets(published)) + TARGET_TIMEOUT_S

    def _is_closed(self, published: _Published) -> bool:
        """Whether the kernel should refuse new connections. During a cut it must not: some callers get no answer."""
        if published.killed is None or published.service.wants_none or published.service.is_job:
            return False
        if self._usable_targets(published) or self._proxy.may_be_cut_off(published.killed):
            return False
        return trio.current_time() < self._opens_for_members_at(published)

    # ------------------------------------------------------------------------------------------------------- changes

    def on_change(self) -> None:
        """React to a change of services, tasks or a node's power state, closing connections to nodes that are down."""
        self._changed.set()
        self._changed = trio.Event()
        self._proxy.wake()
        self._note_kills()
        if any(service.spec.endpoint_spec.ports for service in self._view().services.values()):
            self._unhealthy.update(self._view().tasks.values(), trio.current_time())
        for (node_id, _), scopes in self._forwarded.items():
            if not self._usable(node_id):
                for scope in scopes:
                    scope.cancel()
        self._drained = set(filter(self._is_task_alive, self._drained))
        self._listening = set(filter(self._is_task_alive, self._listening))

    def _note_kills(self) -> None:
        services = {id for id, service in self._view().services.items() if service.spec.endpoint_spec.ports}
        tasks = [task for task in self._view().tasks.values() if task.service_id in services]
        undrained = (task for task in tasks if (task.node_id, task.id) not in self._drained)
        for task in killed_tasks(undrained, self._started, self._power):
            self._set_killed(task.service_id, task)
        self._started = started_tasks(tasks, self._power)

    def _set_killed(self, service_id: str, task: Task | None) -> None:
        for published in self._published.values():
            if published.service.id == service_id:
                published.killed = task

    def _is_task_alive(self, key: _TaskKey) -> bool:
        task = self._view().tasks.get(key[1])
        return task is not None and not task.status.state.is_terminal

    async def drain(self, node_id: str, task_id: str) -> None:
        """Stop forwarding new connections to this task, and wait until its open ones are closed."""
        self._drained.add((node_id, task_id))
        if task := self._view().tasks.get(task_id):
            self._set_killed(task.service_id, None)  # an update or a restart holds connections, also after a kill
        while (node_id, task_id) in self._forwarded:
            await self._connection_closed.wait()

    async def run(self) -> None:
        """Keep a listener on each published port until cancelled. Can be restarted after an error."""
        self._published.clear()
        async with trio.open_nursery() as nursery:
            while True:
                changed = self._changed
                wanted_ports = self._wanted_ports()
                for port in [port for port in self._published if port not in wanted_ports]:
                    self._published.pop(port).scope.cancel()
                    self.counter.set_closed(port, is_closed=True)
                self.counter.keep_only({service.name for service in self._view().services.values()})
                for port, (service, config) in wanted_ports.items():
                    published = self._published.get(port)
                    if published is not None:
                        published.service = service
                        published.config = config
                        if published.killed:
                            self._proxy.wake()  # the new settings may open the port
                        continue
                    self._published[port] = _Published(port, service, config, trio.CancelScope())
                    nursery.start_soon(self._serve, self._published[port], nursery)
                await changed.wait()

    def _wanted_ports(self) -> dict[int, tuple[Service, PortConfig]]:
        wanted_ports: dict[int, tuple[Service, PortConfig]] = {}
        self._refused = {}
        # Stopped services free their ports.
        services = [service for service in self._view().services.values() if not service.stopped]
        for service in sorted(services, key=lambda service: (service.created_at, service.id)):
            for config in service.spec.endpoint_spec.ports:
                if config.publish_mode is PublishMode.HOST:
                    continue
                if config.protocol != "tcp":
                    self._refused[config.published_port] = PublishedPort(
                        config.published_port, service.name, trouble=f"{config.protocol} is not forwarded"
                    )
                elif is_forwarded(config):
                    wanted_ports.setdefault(config.published_port, (service, config))
        return wanted_ports

    # ----------------------------------------------------------------------------------------------------- listening

    async def _serve(self, published: _Published, connections: trio.Nursery) -> None:
        """Listen on one port, except while it is closed after a kill."""
        with published.scope:
            while True:
                async with trio.open_nursery() as accepting:
                    accepting.start_soon(self._accept, published, connections)
                    while not self._is_closed(published):
                        await self._proxy.changed.wait()
                    accepting.cancel_scope.cancel()
                published.listening = False
                self.counter.set_closed(published.port, is_closed=True)
                while self._is_closed(published):
                    with trio.move_on_at(self._opens_for_members_at(published)):
                        await self._proxy.changed.wait()

    async def _accept(self, published: _Published, connections: trio.Nursery) -> None:
        """Accept connections on one port. Open connections outlive the listener, so that requests can finish."""
        async with await self._listen(published) as listener:
            with self._proxy.arrivals.watch(listener) as queue:
                while True:
                    if not self._has_free_slot(published):
                        queue.stop_waiters()
                        await trio.lowlevel.wait_readable(listener.socket)  # wait for a client
                        await self._wait_for_capacity(published)
                    try:
                        client = await queue.accept()
                    except OSError:
                        await trio.sleep(ACCEPT_RETRY_S)
                        continue
                    published.connections += 1
                    self._free_slots -= 1
                    connections.start_soon(self._serve_connection, client, published)

    def _has_free_slot(self, published: _Published) -> bool:
        return published.connections < self._free_slots

    async def _wait_for_capacity(self, published: _Published) -> None:
        """Wait for a free connection slot. A long wait is reported, at most once per WAIT_REPORT_INTERVAL_S."""
        with trio.move_on_after(WAIT_REPORT_AFTER_S):
            await self._wait_for_slot(published)
            return
        published.full = (
            f"connection limit reached ({published.connections} open); new connections wait until one closes"
        )
        if trio.current_time() >= published.full_reported_at + WAIT_REPORT_INTERVAL_S:
            published.full_reported_at = trio.current_time()
            text = f"{published.service.name}: port {published.port}: {published.full}"
            self._events.emit("host", text, about=published.service.id, data={"port": published.port})
        try:
            await self._wait_for_slot(published)
        finally:
            published.full = ""

    async def _wait_for_slot(self, published: _Published) -> None:
        while not self._has_free_slot(published):
            await self._connection_closed.wait()

    async def _listen(self, published: _Published) -> trio.SocketListener:
        name = published.service.name
        port = published.port
        while True:
            try:
                check_before_bind(ADDRESS, port)
                (listener,) = await trio.open_tcp_listeners(port, host=ADDRESS)
            except OSError as error:
                if error.errno == errno.EADDRINUSE and await is_held_by_leaving_task(port, self._view()):
                    await trio.sleep(LISTEN_RETRY_S)
                    continue
                problem = f"{error.strerror or error}; retrying every second"
                if not published.problem:
                    text = f"{name}: cannot listen on port {port}: {problem}"
                    self._events.emit("host", text, about=published.service.id, data={"port": port})
                published.problem = problem
                published.bind_errno = error.errno or 0
                await trio.sleep(LISTEN_RETRY_S)
                continue
            if published.problem or not published.killed:
                text = f"{name}: port {port} is published"
                self._events.emit("host", text, about=published.service.id, data={"port": port})
            published.listening = True
            published.problem = ""
            published.bind_errno = 0
            self.counter.set_closed(port, is_closed=False)
            return listener

    # ---------------------------------------------------------------------------------------------------- forwarding

    async def forward_from_bridge(self, connection: ProxiedConnection, port: int) -> bool:
        """Forward a container's connection to a published port's tasks. Return False if the port is not served here."""
        published = self._published.get(port)
        if published is None or not (published.listening or self._is_closed(published)):
            return False
        await self._forward(connection, published)
        return True

    async def _serve_connection(self, client: trio.SocketStream, published: _Published) -> None:
        try:
            async with client:
                if await self.guard.admits(client, published.port):
                    with self._proxy.accept(client) as connection:
                        await self._forward(connection, published)
        except BROKEN:
            return  # one side disconnected, and both are now closed
        finally:
            self._proxy.arrivals.mark_routed(client)
            published.connections -= 1
            self._free_slots += 1
            self._notify_closed()

    async def _forward(self, connection: ProxiedConnection, published: _Published) -> None:
        visit = self.counter.begin(published.port, published.service.name)
        try:
            await self._forward_to_any(connection, published, visit)
        finally:
            self.counter.end(visit, is_broken=connection.relay.is_broken)

    async def _forward_to_any(self, connection: ProxiedConnection, published: _Published, visit: Visit) -> None:
        """Forward to the next task that accepts the connection, or give up after TARGET_TIMEOUT_S."""
        deadline = trio.current_time() + TARGET_TIMEOUT_S
        if self._is_draining(published.service):  # the new task may have to wait for the old one's drain
            deadline += CONNECTION_DRAIN_S
        is_overdue = False
        while not is_overdue:
            changed = self._proxy.changed
            began = trio.current_time()
            is_overdue = began >= deadline
            candidates = await self._choose_targets(connection, published, is_overdue=is_overdue)
            if published.killed and not connection.targets:
                connection.targets = (published.killed,)  # so that a cut hides the kill
            reachable = await self._proxy.filter_reachable(connection, [target.task for target in candidates])
            if connection.relay.is_cut:
                await changed.wait()
                deadline = trio.current_time() + TARGET_TIMEOUT_S
                is_overdue = False
                continue
            deadline += trio.current_time() - began  # the caller lookup does not count towards the timeout
            reachable_ids = {task.id for task in reachable}
            targets = [target for target in candidates if target.task.id in reachable_ids]
            first = next(published.turn)
            for offset in range(len(targets)):
                if await self._forward_to(targets[(first + offset) % len(targets)], connection, published, visit):
                    # During a network cut, keep the connection open: the client must not see that the node died.
                    await connection.relay.wait_open()
                    return
                if trio.current_time() >= deadline and not is_overdue:
                    break
            if published.killed:
                connection.reset()
                return
            if published.service.wants_none or published.scope.cancel_called:
                return
            self._proxy.arrivals.mark_routed(connection.relay.client)
            with trio.move_on_at(min(deadline, trio.current_time() + TARGET_RETRY_S) if targets else deadline):
                await changed.wait()
        self._report_not_listening(published)

    async def _choose_targets(
        self, connection: ProxiedConnection, published: _Published, *, is_overdue: bool
    ) -> list[PortTarget]:
        """Return the tasks to try now. `is_overdue` says that the connection has waited as long as it may."""
        if usable := self._usable_targets(published):
            return [] if is_overdue else usable
        unhealthy = self._unhealthy_targets(published)
        if not unhealthy:
            return []
        caller = await self._find_unhealthy_caller(connection)
        if published.killed:
            return unhealthy if caller else []
        if not is_overdue:
            return self._unhealthy.given_up_on(caller, unhealthy)
        if caller and await self._proxy.is_abandoned(connection):
            self._unhealthy.note_given_up(caller, unhealthy)
            self._proxy.wake()  # its next attempt may be waiting already
        return unhealthy

    async def _find_unhealthy_caller(self, connection: ProxiedConnection) -> str:
        """Return the ID of the task that opened the connection if that task is not healthy, or else ""."""
        place = await self._proxy.identify_caller(connection)
        view = self._view()
        tasks = (view.tasks[id] for id in self._unhealthy.task_ids if id in view.tasks)
        return next((task.id for task in tasks if get_place(task, view) == place), "")

    async def _forward_to(
        self, target: PortTarget, connection: ProxiedConnection, published: _Published, visit: Visit
    ) -> bool:
        """Relay until both sides finish or the task's node goes down. Return False if the task does not accept."""
        key = _task_key(target)
        is_accepted = False
        if key in self._drained or not self._usable(target.task.node_id):
            return False
        with trio.CancelScope() as scope:
            self._forwarded.setdefault(key, set()).add(scope)  # before dialling, so that `drain` sees it
            try:
                if (backend := await _connect_to_local_port(target.port)) is not None:
                    async with backend:
                        if is_accepted := await self._is_listening(target, backend):
                            published.unresponsive_task = ""
                            published.killed = None
                            self.counter.reach(visit, target.task.id)
                            await self._proxy.forward(connection, target.task, backend)
            finally:
                self._forwarded[key].remove(scope)
                if not self._forwarded[key]:
                    del self._forwarded[key]
                self._notify_closed()
        return is_accepted

    async def _is_listening(self, target: PortTarget, backend: trio.SocketStream) -> bool:
        """Check that a starting container really listens, by waiting to see whether one connection stays open.

        An engine accepts connections for a container that does not listen yet, and then closes them. If the task has
        started meanwhile, return False, because dialling it again is faster than waiting.
        """
        key = _task_key(target)
        if target.is_starting and target.task.spec.is_container and key not in self._listening:
            for _ in range(round(LISTENING_AFTER_S / TARGET_RETRY_S)):
                if not await loopback.stays_open(backend, TARGET_RETRY_S) or self._is_running(target.task.id):
                    return False
            self._listening.add(key)
        return True

    def _is_running(self, task_id: str) -> bool:
        task = self._view().tasks.get(task_id)
        return task is not None and task.status.state is TaskState.RUNNING

    def _is_paused(self, task_id: str) -> bool:
        task = self._view().tasks.get(task_id)
        return task is not None and bool(task.status.paused_at)

    def _notify_closed(self) -> None:
        self._connection_closed.set()
        self._connection_closed = trio.Event()

    def _is_draining(self, service: Service) -> bool:
        tasks = self._view().tasks
        draining = self._drained & self._forwarded.keys()
        return any(id in tasks and tasks[id].service_id == service.id for _, id in draining)

    def _report_not_listening(self, published: _Published) -> None:
        """Emit an event saying that no task accepts connections. Repeat it only after a task has accepted one."""
        targets = [target for target in self._usable_targets(published) if not target.is_starting]
        if not targets or published.unresponsive_task in [target.task.id for target in targets]:
            return
        published.unresponsive_task = targets[0].task.id
        text = f"{published.service.name}: port {published.port}: {_not_listening_message(targets[0])}"
        self._events.emit("host", text, about=published.service.id, data={"port": published.port})


def _task_key(target: PortTarget) -> _TaskKey:
    return target.task.node_id, target.task.id


def _not_listening_message(target: PortTarget) -> str:
    task = target.task
    hint = ", its $PORT" if target.port == task.status.port else ""
    return f"connections are closed because nothing listens on port {target.port} of {task.name}{hint}"


async def _connect_to_local_port(port: int) -> trio.SocketStream | None:
    with trio.move_on_after(CONNECT_TIMEOUT_S):
        return await loopback.connect(port)
    return None
