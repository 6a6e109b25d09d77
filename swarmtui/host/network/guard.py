"""Keeps the tasks of tests (`swarmtui.start`) and of other checkouts away from this cluster's forwarded ports.

A temporary cluster gets ports of its own, but a port in source code or a library's default still leads here, where a
test would change the development data. Callers are looked up only while such a cluster runs. Only a caller that is
identified as one of its tasks is refused. If that cannot be told, the caller is served and the test is warned.

Another checkout can make the same mistake. Its tasks and its `run` are refused at the ports that its file gives to its
own services (`datadir.port_watchers`), unless it has asked for another server (`markers.own_ports`, `markers.given`).
"""

import enum
import math
import socket
from collections.abc import Collection, Sequence
from contextlib import aclosing, suppress
from http import HTTPStatus
from pathlib import Path

import attrs
import trio
from msgspec import Struct

from swarmtui.datadir.host_info import is_same_directory, running_host
from swarmtui.datadir.markers.given.file import read_given
from swarmtui.datadir.markers.own_ports import OwnPort, read_own_ports
from swarmtui.datadir.old_port_uses import record_use
from swarmtui.datadir.port_watchers import (
    ToldCaller,
    find_watchers,
    is_run_watcher,
    run_watcher_name,
    tell_watcher,
    watcher_directory,
    watchers_root,
)
from swarmtui.datadir.temporary_clusters import TemporaryCluster, running_temporary_clusters, temporary_root
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, SERVICE
from swarmtui.engine.leftovers import node_engines
from swarmtui.engine.responses import Json
from swarmtui.host.events import EventRing
from swarmtui.host.network.callers import RECENT_MAX
from swarmtui.host.network.containers import LIST_TIMEOUT_S
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import PortNotice
from swarmtui.platforms.connections import HIDDEN, Ends, find_socket_owners
from swarmtui.platforms.containers import container_of_process
from swarmtui.platforms.processes import pid_and_ancestors, read_process, read_variable
from swarmtui.platforms.task_labels import label_belongs_to, label_for, read_label, read_mark
from swarmtui.util.git import are_in_other_repositories
from swarmtui.util.threads import run_in_thread

REPORT_INTERVAL_S = 60.0  # between events about the same port and cluster, because a refused client keeps retrying
PEEK_TIMEOUT_S = 0.1
SERVICE_VARIABLE = "SWARMTUI_SERVICE"


class Match(enum.Enum):
    """Whether a caller is a task of a temporary cluster."""

    NO = enum.auto()
    PERHAPS = enum.auto()
    YES = enum.auto()


@attrs.frozen
class CallerProcess:
    """A caller that this user can inspect. `marks`, `labels` and `pids` are those of the process and its ancestors."""

    marks: Collection[str] = ()  # their values of SWARMTUI_TASK: `cluster/node/task`
    labels: Collection[int] = ()  # the same as numbers, in case that variable is lost (`platforms.task_labels`)
    container_id: str = ""  # "" if it runs in no container
    pids: Collection[int] = ()
    service: str = ""  # the nearest value of SWARMTUI_SERVICE, if any


class BridgePeer(Struct, frozen=True):
    """A container that connects through a bridge."""

    address: str


class Unseen(enum.Enum):
    """Why the process of a caller could not be inspected."""

    GONE = enum.auto()  # It closed its socket before the lookup, perhaps after sending data.
    HIDDEN = enum.auto()  # It runs as another user, as the processes of containers usually do.


Origin = CallerProcess | BridgePeer | Unseen


def may_be_container(origin: Origin) -> bool:
    return bool(origin.container_id) if isinstance(origin, CallerProcess) else origin is not Unseen.GONE


def match_caller(origin: Origin, cluster_id: str, containers: Sequence[Json] | None) -> Match:
    """Decide whether the caller is a task of the cluster that runs `containers`, which is None if they are unknown."""
    if isinstance(origin, CallerProcess) and _is_marked(origin, cluster_id):
        return Match.YES
    if origin is Unseen.GONE or (containers is None and may_be_container(origin)):
        return Match.PERHAPS
    for container in containers or ():
        if _is_container(origin, container):
            return Match.YES
        if origin is Unseen.HIDDEN and (container.get("HostConfig") or {}).get("NetworkMode") == "host":
            return Match.PERHAPS  # No other container can connect from this machine's loopback address.
    return Match.NO


def _is_container(origin: Origin, container: Json) -> bool:
    if isinstance(origin, BridgePeer):
        networks = (container.get("NetworkSettings") or {}).get("Networks") or {}
        return any(network.get("IPAddress") == origin.address for network in networks.values())
    return isinstance(origin, CallerProcess) and origin.container_id == container["Id"]


def _is_marked(process: CallerProcess, cluster_id: str) -> bool:
    """Whether the process or an ancestor was started as a task of this cluster."""
    has_mark = any(mark.startswith(f"{cluster_id}/") for mark in process.marks)
    return has_mark or any(label_belongs_to(label, cluster_id) for label in process.labels)


def caller_for_watcher(process: CallerProcess, watcher: str, port: int) -> ToldCaller | None:
    """Return what to tell the watcher with this name, or None if it has not started the process."""
    if watcher in map(run_watcher_name, process.pids):
        return ToldCaller(port)
    marked = (label_for(mark.removesuffix(".health")) for mark in process.marks)
    for label in (*marked, *process.labels):
        if label_belongs_to(label, watcher):
            return ToldCaller(port, label)
    return None


def is_meant(own: OwnPort | None, service: str, without_dependencies: Collection[str]) -> bool:
    """Whether a checkout has asked that its service reach another server at this port. `service` is "" if unknown."""
    if own is None:
        return True
    is_excused = service in without_dependencies if service else bool(without_dependencies)
    return is_excused and not own.is_served  # `up --no-deps web` is also the way to update only `web`


class PortGuard:
    """Decides which connections the cluster with this ID accepts. It runs the project in the directory `project`.

    `directory` is its `.swarmtui/`, or None for a temporary cluster, which refuses no checkout.
    """

    def __init__(self, cluster_id: str, project: Path, events: EventRing, directory: Path | None = None) -> None:
        self._directory = directory
        self._cluster_id = cluster_id
        self._project = project
        self._events = events
        self._root = temporary_root()
        self._watchers_root = watchers_root()
        self._recent_pids: list[int] = []  # the pids of the latest callers, which are searched first
        self._is_unrelated: dict[Path, bool] = {}  # for the `.swarmtui/` of each project that has one of our ports
        self._reported_at: dict[tuple[int, str], float] = {}

    async def admits(self, client: trio.SocketStream, port: int, *, is_from_container: bool = False) -> bool:
        """Whether to forward this new connection. A refusal is reported in an event, and to its caller's side."""
        clusters = running_temporary_clusters(self._root, self._project)
        # A temporary cluster refuses nobody, or tests that run in parallel would affect each other.
        if not clusters or any(cluster.id == self._cluster_id for cluster in clusters):
            clusters = []
        watchers = await self._find_other_checkouts(port)
        if not clusters and not watchers:
            return True
        origin = await self._find_origin(client, is_from_container)
        for watcher, directory in watchers.items():
            if caller := await _find_unwanted_caller(origin, watcher, directory, port):
                tell_watcher(self._watchers_root, watcher, caller)
                who = "the command of a run" if is_run_watcher(watcher) else "a task"
                cause = "its file gives that port to a service of its own"
                self._report(port, watcher, f"port {port} refused {who} of the checkout in {directory.parent}; {cause}")
                return False
        to_warn = []
        for cluster in clusters:
            containers: list[Json] | None = []
            if may_be_container(origin):
                containers = await _list_containers(cluster.id, cluster.directory)
            match = match_caller(origin, cluster.id, containers)
            if match is Match.YES:
                self._report_refusal(port, cluster)
                return False
            if match is Match.PERHAPS:
                to_warn.append(cluster)
        if to_warn and not await _has_ended_without_data(client):
            for cluster in to_warn:
                record_use(cluster.directory, port, is_task=False)
        return True

    async def _find_other_checkouts(self, port: int) -> dict[str, Path]:
        """Return the `.swarmtui/` of each other checkout that has this port too, by its watcher's name."""
        if self._directory is None:
            return {}
        checkouts = {}
        for watcher in find_watchers(self._watchers_root, port, self._cluster_id):
            directory = watcher_directory(self._watchers_root, watcher)
            if directory is None or is_same_directory(directory, self._directory):
                continue
            if directory not in self._is_unrelated:
                is_unrelated = await run_in_thread(are_in_other_repositories, self._project, directory.parent)
                self._is_unrelated[directory] = is_unrelated
            if not self._is_unrelated[directory]:
                checkouts[watcher] = directory
        return checkouts

    async def _find_origin(self, client: trio.SocketStream, is_from_container: bool) -> Origin:
        with suppress(OSError):  # The connection was reset, or there are no descriptors for the search.
            ends = Ends(client.socket.getpeername()[:2], client.socket.getsockname()[:2])
            if is_from_container:
                return BridgePeer(ends.local[0])
            return await run_in_thread(self._find_process, ends)
        return Unseen.GONE

    def _find_process(self, ends: Ends) -> Origin:
        pid = find_socket_owners([ends], self._recent_pids).get(ends)
        if pid is None:
            return Unseen.GONE
        if pid == HIDDEN:
            return Unseen.HIDDEN
        self._recent_pids = list(dict.fromkeys([pid, *self._recent_pids]))[:RECENT_MAX]
        pids = pid_and_ancestors(pid)
        service = next(filter(None, (read_variable(ancestor, SERVICE_VARIABLE) for ancestor in pids)), "")
        caller = CallerProcess(
            set(map(read_mark, pids)), set(map(read_label, pids)), container_of_process(pid), pids, service
        )
        process = read_process(pid)  # after the reads above, which find nothing if the process has exited
        return Unseen.GONE if process is None or process.zombie else caller

    def _report_refusal(self, port: int, cluster: TemporaryCluster) -> None:
        record_use(cluster.directory, port, is_task=True)
        text = f"port {port} refused a task of the temporary cluster {cluster.name}; a test must use its own port"
        self._report(port, cluster.id, text)

    def _report(self, port: int, caller: str, text: str) -> None:
        key = (port, caller)
        now = trio.current_time()
        if now < self._reported_at.get(key, -math.inf) + REPORT_INTERVAL_S:
            return
        recent = {key: at for key, at in self._reported_at.items() if now < at + REPORT_INTERVAL_S}
        self._reported_at = recent | {key: now}
        self._events.emit(EventKind.HOST, text, data=PortNotice(port=port))


async def _find_unwanted_caller(origin: Origin, watcher: str, directory: Path, port: int) -> ToldCaller | None:
    """Return the caller if the watcher has started it, and has not asked for this server."""
    caller = None
    service = ""
    if isinstance(origin, CallerProcess):
        caller = caller_for_watcher(origin, watcher, port)
        service = origin.service
    if is_run_watcher(watcher):  # it watches only the ports that it has not asked for
        return caller
    if caller is None and may_be_container(origin) and origin is not Unseen.HIDDEN:
        for container in await _list_containers(watcher, directory) or ():
            if _is_container(origin, container):
                caller = ToldCaller(port, container_id=container["Id"])
                service = (container.get("Labels") or {}).get(SERVICE, "")
    if caller is None:
        return None
    own_ports = read_own_ports(directory)
    return None if is_meant(own_ports.find(port), service, read_given(directory).without_dependencies) else caller


async def _has_ended_without_data(client: trio.SocketStream) -> bool:
    """Whether the caller only probed the port, and so changes nothing."""
    with trio.move_on_after(PEEK_TIMEOUT_S):
        try:
            return not await client.socket.recv(1, socket.MSG_PEEK)
        except OSError:  # it was reset, and no data is left to forward
            return True
    return False


async def _list_containers(cluster_id: str, directory: Path) -> list[Json] | None:
    """Return the cluster's running containers, or None if an engine does not list them or the cluster has ended."""
    containers: list[Json] = []
    with trio.move_on_after(LIST_TIMEOUT_S), suppress(EngineAway, EngineRefused):
        for address in node_engines(directory):
            async with aclosing(Engine(address)) as engine:
                containers += await _running_containers(engine, cluster_id)
        return containers if running_host(directory) else None
    return None


async def _running_containers(engine: Engine, cluster_id: str) -> list[Json]:
    """Return the cluster's running and paused containers on one engine. Raises EngineAway and EngineRefused.

    A container can connect before the engine lists it as running. Inspecting it waits until its start is complete.
    """
    containers = []
    for listed in await engine.list_containers({CLUSTER: cluster_id}):
        if listed["State"] in ("running", "paused"):
            containers.append(listed)
            continue
        try:
            inspected = await engine.inspect(listed["Id"])
        except EngineRefused as error:
            if error.status != HTTPStatus.NOT_FOUND:
                raise
        else:
            if inspected["State"]["Running"]:
                containers.append(inspected)
    return containers
