"""Finds the task that opened a connection: by the process that owns its socket, or by a container's address."""

from collections.abc import Awaitable, Callable, Collection

import trio
from msgspec import Struct

from swarmtui.host.network.containers import Container, ContainersUnknown
from swarmtui.host.network.task_index import NoTask, TaskIndex
from swarmtui.objects.faults.traffic import OUTSIDE, OUTSIDE_PLACE, TaskPlace, TrafficRule
from swarmtui.objects.records import Task
from swarmtui.objects.specs import TaskSpec
from swarmtui.platforms.connections import HIDDEN, Ends, find_socket_owners
from swarmtui.util.threads import run_in_thread

RECENT_MAX = 32  # the number of recent callers to remember; they are searched before other processes

Caller = TaskPlace | None  # None if it cannot be identified


class Candidates(Struct, frozen=True):
    """Who an unidentified caller may be. `services` also covers tasks that have just ended or are not known yet."""

    running: tuple[TaskPlace, ...] = ()
    services: frozenset[str] = frozenset()
    ruled_out: frozenset[str] = frozenset()  # services whose connections arrive in another way

    def may_be_across(self, rule: TrafficRule, target: TaskPlace) -> bool:
        """Whether the rule may lie between the unidentified caller and `target`."""
        named_services = set() if rule.is_between_nodes else {end.name for side in rule.sides for end in side}
        return rule.may_separate(self.services | (named_services - self.ruled_out), target)


class Callers:
    """Finds the task that opened each of a batch of connections. Callers that have closed theirs are omitted."""

    def __init__(
        self, index: Callable[[], TaskIndex], containers: Callable[[TaskIndex], Awaitable[list[Container]]]
    ) -> None:
        self._index = index
        self._containers = containers
        self._recent_pids: list[int] = []  # pids, the latest caller first

    def find_candidates(self, *, is_from_container: bool) -> Candidates:
        """Return who could have opened a connection that came through a bridge, or else from this machine."""

        def may_call(spec: TaskSpec) -> bool:
            if is_from_container:
                return spec.is_container
            return not spec.is_container or bool(spec.container_spec.network_mode)  # it may use this machine's network

        index = self._index()
        running = [index.places[id] for id, task in index.live.items() if may_call(task.spec)]
        services = {name for name, service in index.services.items() if may_call(service.spec.task_template)}
        services |= {OUTSIDE, *(place.service for place in running)}
        return Candidates((OUTSIDE_PLACE, *running), frozenset(services), frozenset(index.services.keys() - services))

    async def identify_processes(self, streams: Collection[trio.SocketStream]) -> dict[trio.SocketStream, Caller]:
        """Identify callers on this machine by the processes that own their sockets."""
        index = self._index()
        sockets = _streams_by_caller_address(streams)
        try:
            owners = await run_in_thread(self._find_socket_owners, sockets.keys(), index)
        except OSError:  # out of descriptors; the proxy retries the lookup later
            return dict.fromkeys(streams)
        return {sockets[ends]: _to_caller(owner, index) for ends, owner in owners.items()}

    def _find_socket_owners(self, sockets: Collection[Ends], index: TaskIndex) -> dict[Ends, Task | NoTask]:
        pids = find_socket_owners(sockets, self._recent_pids)
        tasks = {pid: index.find_task(pid) for pid in set(pids.values()) - {HIDDEN}}
        self._recent_pids = list(dict.fromkeys([*tasks, *self._recent_pids]))[:RECENT_MAX]
        return {ends: tasks.get(pid, NoTask.OUTSIDER) for ends, pid in pids.items()}

    async def identify_containers(self, streams: Collection[trio.SocketStream]) -> dict[trio.SocketStream, Caller]:
        """Identify the callers that came through a bridge by their containers' addresses."""
        index = self._index()
        sockets = _streams_by_caller_address(streams)
        try:
            containers = await self._containers(index)
        except ContainersUnknown:
            return dict.fromkeys(streams)
        tasks: dict[str, Task | NoTask] = {}  # by address
        for container in containers:
            tasks.update(dict.fromkeys(container.addresses.values(), container.task or NoTask.UNKNOWN))
        return {
            stream: _to_caller(tasks.get(ends.local[0], NoTask.OUTSIDER), index) for ends, stream in sockets.items()
        }


def _to_caller(owner: Task | NoTask, index: TaskIndex) -> Caller:
    if isinstance(owner, Task):
        return index.places[owner.id]
    return OUTSIDE_PLACE if owner is NoTask.OUTSIDER else None


def _streams_by_caller_address(streams: Collection[trio.SocketStream]) -> dict[Ends, trio.SocketStream]:
    """Return the streams, keyed by the local and remote address of the caller's socket."""
    streams_by_address = {}
    for stream in streams:
        try:
            streams_by_address[Ends(stream.socket.getpeername()[:2], stream.socket.getsockname()[:2])] = stream
        except OSError:  # the connection was reset or closed
            continue
    return streams_by_address
