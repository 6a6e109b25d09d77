"""Follows the connections of the cluster's tasks to its watched ports. While it has none, nothing is polled."""

import math
import os
from collections.abc import Callable, Collection, Iterable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from time import time as wall_time

import trio
from msgspec import Struct

from swarmtui.datadir.markers.given.file import read_given
from swarmtui.datadir.markers.moved_ports import UnreadablePortTable, read_port_table
from swarmtui.datadir.port_watchers import PortWatcher
from swarmtui.health.ports.watched import (
    WatchedPort,
    find_watched_ports,
    is_given_up,
    ports_of_failed_tasks,
)
from swarmtui.health.ports.wrong_server import describe_wrong_connection
from swarmtui.host.events import EventRing
from swarmtui.host.feed import ManagerView
from swarmtui.host.network.task_index import NoTask, TaskIndex, get_place
from swarmtui.host.poller import RECENT_S, Poller
from swarmtui.host.ports.listening.watch import POLL_INTERVAL_S, PORTABLE_POLL_INTERVAL_S, TASK_BATCH_S
from swarmtui.host.ports.own_ports import OwnPortRecord
from swarmtui.inspection.connection_scan import ConnectionScan
from swarmtui.inspection.holder_cache import HolderCache
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import PortNotice
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import creation_order, is_running
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState
from swarmtui.platforms import sock_diag
from swarmtui.platforms.containers import container_of_process
from swarmtui.platforms.sock_diag import Address
from swarmtui.util.notifier import Notifier
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import WrongConnection

NOTE_S = 60.0  # how long a note outlasts its task's last connection
TOLD_BATCH_S = 0.1  # the callers of which other clusters tell within this time are handled together


class _Sighting(Struct):
    """The connections of one task to one port."""

    connection: WrongConnection
    watched: WatchedPort
    last_at: float  # on trio's clock

    @property
    def is_recent(self) -> bool:
        return trio.current_time() < self.last_at + NOTE_S


class WrongServerWatch:
    """`directory` is the cluster's, and `view` returns the known services and tasks.

    `taken_ports` returns the ports that another program is known to hold, each with its service's name.
    """

    def __init__(
        self,
        directory: Path,
        cluster_id: str,
        view: Callable[[], ManagerView],
        node_pids: Callable[[], Collection[int]],
        taken_ports: Callable[[], Collection[tuple[int, str]]],
        own_ports: OwnPortRecord,
        events: EventRing,
    ) -> None:
        self._directory = directory
        self._cluster_id = cluster_id
        self._view = view
        self._node_pids = node_pids
        self._taken_ports = taken_ports
        self._own_ports = own_ports
        self._events = events
        self._changed = Notifier()
        self._poller = Poller()
        self._scan = ConnectionScan()
        self._holders = HolderCache()
        self._scanned_at = -math.inf
        self._watcher = PortWatcher(cluster_id, directory)
        self._watched_ports: dict[int, WatchedPort] = {}
        self._guarded_ports: dict[int, WatchedPort] = {}  # at which other clusters refuse the tasks
        self._excused_services: Collection[str] = ()  # those that were started with --no-deps
        self._sightings: dict[tuple[str, int], _Sighting] = {}  # by task ID and port; kept while the task is known
        self._reported: tuple[WrongConnection, ...] = ()  # as of the last call of `on_report_changed`

    async def run(self, on_report_changed: Callable[[], None]) -> None:
        """Follow the connections until cancelled. Can be restarted."""
        with closing(self._watcher):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._poller.run, partial(self._poll, on_report_changed))
                nursery.start_soon(self._follow_told_callers)
                while True:
                    changed = self._changed.upcoming
                    self.update_ports()
                    # Pause after the update and not before it, because new tasks do not wait for a guard to begin.
                    await trio.sleep(TASK_BATCH_S)
                    await changed.wait()

    def on_change(self) -> None:
        """React to a change of the services, the tasks or the taken ports."""
        self._changed.notify()

    # ------------------------------------------------------------------------------------------------------- the ports

    def update_ports(self) -> None:
        """Bring the watched and the guarded ports up to date at once."""
        table = self._read_table()
        taken = [*self._taken_ports(), *self._taken_ports_of_failed_tasks()]
        had_watched_ports = bool(self._watched_ports)
        view = self._view()
        self._watched_ports = find_watched_ports(view.services.values(), view.tasks.values(), table, taken)
        self._guarded_ports = self._own_ports.update(view.services.values(), table)
        self._watcher.watch(self._guarded_ports)
        if self._watched_ports:
            self._excused_services = read_given(self._directory).without_dependencies
            if not had_watched_ports:
                self._poller.request()

    def _read_table(self) -> PortTable:
        try:
            return read_port_table(self._directory, self._cluster_id)
        except UnreadablePortTable:  # commands and tasks report it
            return NO_MOVED_PORTS

    def _taken_ports_of_failed_tasks(self) -> Iterable[tuple[int, str]]:
        """Without `sock_diag`, only a poll can tell whether they are taken."""
        tasks = self._view().tasks
        service_ids = dict.fromkeys(task.service_id for task in tasks.with_ports)  # a successor may have no port
        ports = ports_of_failed_tasks([*tasks.of_service(id) for id in service_ids])
        if ports and sock_diag.is_available():
            with suppress(OSError):
                held_ports = {listener.port for listener in sock_diag.listeners()}
                return [(port, name) for port, name in ports.items() if port in held_ports]
        return ports.items()

    # ------------------------------------------------------------------------------------------------- the connections

    async def _follow_told_callers(self) -> None:
        while True:
            await self._watcher.wait_until_told()
            await trio.sleep(TOLD_BATCH_S)
            await self._poller.request().wait()

    async def _poll(self, on_report_changed: Callable[[], None], is_requested: bool) -> float:
        view = self._view()
        self._sightings = {key: sighting for key, sighting in self._sightings.items() if key[0] in view.tasks}
        told = self._watcher.take()
        if self._watched_ports or told:
            index = TaskIndex(view, self._cluster_id, self._node_pids())
            connected = await self._find_open_connections(index)
            told |= self._watcher.take()  # the scan may have seen a connection just before its refusal
            tasks = ((index.find_labelled(caller.label, caller.container_id), caller.port) for caller in told)
            refused = {(task.id, (LOOPBACK, port)) for task, port in tasks if task is not None}
            for task_id, address in sorted(connected | refused):
                await self._record(task_id, address, index, is_refused=(task_id, address) in refused)
        if (report := self.report()) != self._reported:
            self._reported = report
            on_report_changed()
        if not self._watched_ports and not report:
            return math.inf
        return POLL_INTERVAL_S if sock_diag.is_available() else PORTABLE_POLL_INTERVAL_S

    async def _find_open_connections(self, index: TaskIndex) -> set[tuple[str, Address]]:
        """Return each one's task ID and the address that it called. Polls can be requested many times a second."""
        if trio.current_time() < self._scanned_at + RECENT_S:
            return set()
        self._scanned_at = trio.current_time()
        with suppress(OSError):  # out of descriptors
            return await run_in_thread(self._scan.find_callers, set(self._watched_ports), partial(_find_task_id, index))
        return set()

    async def _record(self, task_id: str, address: Address, index: TaskIndex, *, is_refused: bool) -> None:
        """Record a connection, unless it is a right one. The first of a service to a port gets an event."""
        port = address[1]
        holder = await run_in_thread(self._holders.find, address, partial(_is_own_listener, index))
        task = self._view().tasks.get(task_id)
        watched = (self._guarded_ports if is_refused else self._watched_ports).get(port)
        if holder is None or task is None or watched is None or (not is_refused and self._is_intended(task, watched)):
            return
        earlier = self._sightings.get((task_id, port))
        is_known = earlier is not None or self._has_recent_sighting(task.service_name, port)
        connection = WrongConnection(
            service=task.service_name,
            task=str(get_place(task, self._view())),
            port=port,
            meant_service=watched.service,
            holder=holder.describe(),
            since=earlier.connection.since if earlier else wall_time(),
            new_port=watched.new_port,
            can_move=watched.can_move,
            is_refused=is_refused or (earlier is not None and earlier.connection.is_refused),
        )
        self._sightings[task_id, port] = _Sighting(connection, watched, trio.current_time())
        if not is_known:
            text = f"{task.service_name}: {describe_wrong_connection(connection)}"
            self._events.emit(EventKind.HOST, text, about=task.service_id, data=PortNotice(port=port))

    def _has_recent_sighting(self, service: str, port: int) -> bool:
        recent = (sighting.connection for sighting in self._sightings.values() if sighting.is_recent)
        return any(connection.service == service and connection.port == port for connection in recent)

    def _is_intended(self, task: Task, watched: WatchedPort) -> bool:
        """Whether the task may use another server. A named stack is not part of the project."""
        if stack_of(task.spec.container_spec.labels):
            return True
        if any(service.name == watched.service and is_given_up(service) for service in self._view().services.values()):
            return True
        return task.service_name in self._excused_services and not watched.is_served

    # ------------------------------------------------------------------------------------------------------ the report

    async def refresh(self) -> None:
        """Bring the report up to date."""
        if self._watched_ports or self._sightings or self._taken_ports():  # no event tells of a new listener at ::1
            self.update_ports()
            await self._poller.request().wait()

    def report(self) -> tuple[WrongConnection, ...]:
        """Return the recent connections of the tasks that have not been replaced."""
        recent = {key: sighting for key, sighting in self._sightings.items() if sighting.is_recent}
        if not recent:
            return ()
        tasks = _unreplaced_tasks(self._view().tasks.values())
        return tuple(
            sighting.connection
            for (task_id, port), sighting in recent.items()
            if task_id in tasks
            and not self._is_intended(tasks[task_id], self._watched_ports.get(port, sighting.watched))
        )


def _find_task_id(index: TaskIndex, pid: int) -> str | None:
    task = index.find_task(pid)
    if task is NoTask.OUTSIDER and (container_id := container_of_process(pid)):  # it uses this machine's network
        task = index.find_labelled(0, container_id) or NoTask.OUTSIDER
    if isinstance(task, Task):
        return task.id
    return "" if task is NoTask.OUTSIDER else None


def _is_own_listener(index: TaskIndex, pid: int) -> bool:
    return pid == os.getpid() or _find_task_id(index, pid) != ""


def _unreplaced_tasks(tasks: Collection[Task]) -> dict[str, Task]:
    """Return them by ID. A successor counts only once it starts, or a task that keeps exiting would get no note.

    A task that still runs has not been replaced, although it is not the newest after a rollback.
    """
    started = sorted((task for task in tasks if task.status.state >= TaskState.STARTING), key=creation_order)
    newest = {task.name: creation_order(task) for task in started}

    def has_successor(task: Task) -> bool:
        return task.name in newest and creation_order(task) < newest[task.name]

    return {task.id: task for task in tasks if is_running(task) or not has_successor(task)}
