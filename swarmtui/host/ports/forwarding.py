"""Forwards each connection of a published port to a running task on any node.

   connection --> the service that publishes the port --> its running tasks, round robin --> the first that accepts

Routing uses the last known services and tasks, so it needs neither a leader nor a quorum. The host knows at once when a
node dies or is paused: it forwards nothing more to that node, and closes existing connections rather than let them
hang. A connection that finds no task waits briefly, so replacing a task causes a delay instead of an error. A node
drains a task here before stopping it. A connection that a network fault cuts off from every task waits until the fault
ends (`network.proxy`).

A program sees each caller once, and no other connection. A container's engine accepts in the program's place, so a
container is dialled only once it is healthy or listens (`listening`), or as the last attempt for a caller.

A connection that has waited in vain goes to a task that is not healthy, if there is one (`unhealthy_callers`). If
that task is still starting in place of a healthy one, the caller must be a task too.

An injected kill is not hidden by waiting: until a task has accepted a connection again, those that find no task are
reset at once.
"""

import enum
from collections.abc import Callable
from functools import partial

import trio

from swarmtui.host.feed import ManagerView
from swarmtui.host.network.proxy import FaultProxy, ProxiedConnection
from swarmtui.host.network.task_index import get_place
from swarmtui.host.ports.connection_counter import ConnectionCounter, Visit
from swarmtui.host.ports.listening.watch import ListenerWatch
from swarmtui.host.ports.state import PortState
from swarmtui.host.ports.targets import PortTarget, is_usable, select_targets, select_unhealthy_targets
from swarmtui.host.ports.unhealthy_callers import UnhealthyCallers
from swarmtui.objects.faults.traffic import OUTSIDE_PLACE
from swarmtui.objects.records import Service, Task
from swarmtui.util import loopback
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.notifier import Notifier
from swarmtui.wire.host_calls import CONNECTION_DRAIN_S, Power

CONNECT_TIMEOUT_S = 0.5  # a task whose queue is full neither accepts nor refuses; the next one is tried after this
BUSY_TIMEOUT_S = 130.0  # how long a caller waits for such tasks: as long as Linux tries to connect
TARGET_TIMEOUT_S = 5.0  # how long a connection waits for a task that accepts it
TARGET_RETRY_S = 0.05

_TaskKey = tuple[str, str]  # node ID and task ID


class _Attempt(enum.Enum):
    ACCEPTED = enum.auto()
    REFUSED = enum.auto()
    BUSY = enum.auto()


class PortForwarder:
    """Forwards the connections of all published ports, and counts them in `counter`.

    `view` returns the known services and tasks. `power` returns a node's state, or None if it is on another machine.
    """

    def __init__(
        self,
        view: Callable[[], ManagerView],
        power: Callable[[str], Power | None],
        proxy: FaultProxy,
        listeners: ListenerWatch,
    ) -> None:
        self._view = view
        self._power = power
        self._listeners = listeners
        self._proxy = proxy
        self._forwarded: dict[_TaskKey, set[trio.CancelScope]] = {}  # the open connections of each task
        self._connection_closed = Notifier()  # notified when one of them has ended
        self._drained: set[_TaskKey] = set()  # tasks that their nodes are stopping
        self._unhealthy = UnhealthyCallers()
        self.counter = ConnectionCounter(self._is_paused)

    # ---------------------------------------------------------------------------------------------------------- targets

    def usable_targets(self, published: PortState) -> list[PortTarget]:
        """Return the tasks that get new connections. After a kill, a task that is still starting gets none."""
        targets = select_targets(self._usable_tasks(published), published.config)
        return [target for target in targets if not (published.killed_task and target.is_starting)]

    def all_targets(self, published: PortState) -> list[PortTarget]:
        """Return the tasks that a connection may reach, if only after it has waited for a healthy one."""
        return [*self.usable_targets(published), *self._unhealthy_targets(published)]

    def _unhealthy_targets(self, published: PortState) -> list[PortTarget]:
        return select_unhealthy_targets(self._usable_tasks(published), published.config)

    def _usable_tasks(self, published: PortState) -> list[Task]:
        tasks = self._view().tasks.of_service(published.service.id)
        return [task for task in tasks if self._is_node_usable(task.node_id) and not self.is_drained(task)]

    def _is_node_usable(self, node_id: str) -> bool:
        return is_usable(self._power(node_id))

    def is_drained(self, task: Task) -> bool:
        return (task.node_id, task.id) in self._drained

    def reopens_at(self, published: PortState) -> float:
        """Return when a port that a kill has closed must reopen, on trio's clock, or infinity if it need not.

        The members of a clustered program may become healthy only once they reach each other through this port. It
        therefore reopens when one of its tasks and some other task have both been unhealthy for TARGET_TIMEOUT_S.
        """
        return self._unhealthy.waiting_since(self._unhealthy_targets(published)) + TARGET_TIMEOUT_S

    # ---------------------------------------------------------------------------------------------------------- changes

    def on_change(self) -> None:
        """React to a change of services, tasks or a node's power state, closing connections to nodes that are down."""
        if any(service.spec.endpoint_spec.ports for service in self._view().services.values()):
            self._unhealthy.update(self._view().tasks.running_but_not_healthy, trio.current_time())
        for (node_id, _), scopes in self._forwarded.items():
            if not self._is_node_usable(node_id):
                for scope in scopes:
                    scope.cancel()
        self._drained = set(filter(self._is_task_alive, self._drained))

    def _is_task_alive(self, key: _TaskKey) -> bool:
        _, task_id = key
        task = self._view().tasks.get(task_id)
        return task is not None and not task.status.state.is_terminal

    async def drain(self, node_id: str, task_id: str) -> None:
        """Stop forwarding new connections to this task, and wait until its open ones are closed."""
        self._drained.add((node_id, task_id))
        while (node_id, task_id) in self._forwarded:
            await self._connection_closed.wait()

    # ------------------------------------------------------------------------------------------------------- forwarding

    async def forward(self, connection: ProxiedConnection, published: PortState) -> None:
        """Forward the connection to one of the port's tasks, until it ends or no task has accepted it in time."""
        visit = self.counter.begin(published.port, published.service.name)
        try:
            target = await self._forward_to_any(connection, published, visit)
        finally:
            self.counter.end(visit, is_broken=connection.relay.is_broken)
        if target is None or not target.task.spec.is_container:
            return
        if connection.relay.replied.is_set():
            self._listeners.note_served(target)
            return
        # An engine drops a caller in the same way as a program that has nothing to say, so ask the kernel which it was.
        self._listeners.note_unanswered([target])
        if connection.relay.was_hung_up_on:
            await self._listeners.recheck([target])

    async def _forward_to_any(
        self, connection: ProxiedConnection, published: PortState, visit: Visit
    ) -> PortTarget | None:
        """Forward to the next task that accepts the connection and return it, or give up after TARGET_TIMEOUT_S.

        Once that time is up, one last round tries the unhealthy tasks and the containers without a listener. A cut
        restarts the timeout, and so does a task whose queue is full.
        """
        deadline = trio.current_time() + TARGET_TIMEOUT_S
        if self._is_draining(published.service):  # the new task may have to wait for the old one's drain
            deadline += CONNECTION_DRAIN_S
        while True:
            changed = self._proxy.changed.upcoming
            began = trio.current_time()
            is_overdue = began >= deadline
            targets = await self._find_reachable_targets(connection, published, is_overdue=is_overdue)
            if connection.relay.is_cut:
                await changed.wait()
                deadline = trio.current_time() + TARGET_TIMEOUT_S
                continue
            deadline += trio.current_time() - began  # the caller lookup does not count towards the timeout
            is_any_busy = False
            for target in await self._order_for_dialling(targets, published, is_overdue=is_overdue):
                attempt = await self._forward_to(target, connection, published, visit)
                if attempt is _Attempt.ACCEPTED:
                    # During a network cut, keep the connection open: the client must not see that the node died.
                    await connection.relay.wait_open()
                    return target
                is_any_busy |= attempt is _Attempt.BUSY
            if is_any_busy and trio.current_time() < visit.arrived_at + BUSY_TIMEOUT_S:
                deadline = trio.current_time() + TARGET_TIMEOUT_S
            elif published.killed_task:
                connection.reset()
                return None
            elif published.service.wants_none or published.scope.cancel_called:
                return None
            elif is_overdue:
                self._listeners.note_unanswered(targets)
                await self._listeners.recheck(targets)
                return None
            self._proxy.arrivals.mark_routed(connection.relay.client)
            retry_at = min(deadline, trio.current_time() + TARGET_RETRY_S) if targets else deadline
            with trio.move_on_at(retry_at):
                await changed.wait()

    async def _find_reachable_targets(
        self, connection: ProxiedConnection, published: PortState, *, is_overdue: bool
    ) -> list[PortTarget]:
        """Return the tasks to try now, without those from which a network fault cuts the caller off."""
        candidates = await self._choose_targets(connection, published, is_overdue=is_overdue)
        if published.killed_task and not connection.targets:
            # If a cut lies between the caller and the killed task, the caller must wait, and not see a reset.
            connection.targets = (published.killed_task,)
        reachable = await self._proxy.filter_reachable(connection, [target.task for target in candidates])
        reachable_ids = {task.id for task in reachable}
        return [target for target in candidates if target.task.id in reachable_ids]

    async def _order_for_dialling(
        self, targets: list[PortTarget], published: PortState, *, is_overdue: bool
    ) -> list[PortTarget]:
        """Return the targets that are ready, starting with the one whose turn it is.

        If none is, a caller that cannot wait is sent to one anyway: a container may forward its port by NAT.
        """
        ready = await self._listeners.select_ready(targets)
        if not ready and is_overdue:
            ready = targets
        elif not ready and published.killed_task:
            ready = [target for target in targets if not self._listeners.is_new(target)]
        first = next(published.round_robin) % len(ready) if ready else 0
        return ready[first:] + ready[:first]

    async def _choose_targets(
        self, connection: ProxiedConnection, published: PortState, *, is_overdue: bool
    ) -> list[PortTarget]:
        """Return the tasks to try now. `is_overdue` says that the connection has waited as long as it may."""
        if usable := self.usable_targets(published):
            return usable
        unhealthy = self._unhealthy_targets(published)
        if not unhealthy:
            return []
        caller = await self._find_unhealthy_caller(connection)
        if published.killed_task:
            # After a kill, only tasks that are unhealthy themselves get through (`unhealthy_callers`).
            return unhealthy if caller else []
        if not is_overdue:
            return self._unhealthy.given_up_on(caller, unhealthy)
        if caller and await self._proxy.is_abandoned(connection):
            self._unhealthy.note_given_up(caller, unhealthy)
            self._proxy.wake()  # its next attempt may be waiting already
        if await self._proxy.identify_caller(connection) in (OUTSIDE_PLACE, None):
            return [target for target in unhealthy if not target.is_for_tasks_only]
        return unhealthy

    async def _find_unhealthy_caller(self, connection: ProxiedConnection) -> str:
        """Return the ID of the task that opened the connection if that task is not healthy, or else ""."""
        place = await self._proxy.identify_caller(connection)
        view = self._view()
        tasks = (view.tasks[id] for id in self._unhealthy.task_ids if id in view.tasks)
        return next((task.id for task in tasks if get_place(task, view) == place), "")

    async def _forward_to(
        self, target: PortTarget, connection: ProxiedConnection, published: PortState, visit: Visit
    ) -> _Attempt:
        """Dial the task, and if it accepts, relay until both sides finish or its node goes down."""
        key = _task_key(target)
        attempt = _Attempt.REFUSED
        if key in self._drained or not self._is_node_usable(target.task.node_id):
            return attempt
        with trio.CancelScope() as scope:
            self._forwarded.setdefault(key, set()).add(scope)  # before dialling, so that `drain` sees it
            try:
                backend = await loopback.connect(target.port, within_s=CONNECT_TIMEOUT_S)
            except trio.TooSlowError:
                attempt = _Attempt.BUSY
            else:
                if backend is not None:
                    attempt = _Attempt.ACCEPTED
                    with backend.socket:
                        await self._relay(target, connection, backend, partial(self._reach, target, published, visit))
            finally:
                self._forwarded[key].remove(scope)
                if not self._forwarded[key]:
                    del self._forwarded[key]
                self._connection_closed.notify()
        return attempt

    async def _relay(
        self,
        target: PortTarget,
        connection: ProxiedConnection,
        backend: trio.SocketStream,
        on_reached: Callable[[], None],
    ) -> None:
        """Relay the connection. If a container has no listener, only its reply shows that the caller has reached it."""
        if not self._listeners.is_known_closed(target):
            on_reached()
            await self._proxy.forward(connection, target.task, backend)
            return

        async def wait_for_reply() -> None:
            await connection.relay.replied.wait()
            self._listeners.note_reply(target)
            on_reached()

        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(wait_for_reply)
            await self._proxy.forward(connection, target.task, backend)
            if not connection.relay.replied.is_set():
                nursery.cancel_scope.cancel()

    def _reach(self, target: PortTarget, published: PortState, visit: Visit) -> None:
        published.killed_task = None
        self.counter.reach(visit, target.task.id)

    def _is_paused(self, task_id: str) -> bool:
        task = self._view().tasks.get(task_id)
        return task is not None and bool(task.status.paused_at)

    def _is_draining(self, service: Service) -> bool:
        """Whether a task of the service is being stopped, and still has open connections."""
        tasks = self._view().tasks
        draining = self._drained & self._forwarded.keys()
        return any(id in tasks and tasks[id].service_id == service.id for _, id in draining)


def _task_key(target: PortTarget) -> _TaskKey:
    return target.task.node_id, target.task.id
