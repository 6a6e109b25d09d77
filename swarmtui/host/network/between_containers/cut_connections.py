"""Finds the TCP connections that cuts between containers affect, by reading the containers' sockets from /proc.

That needs the engine to run on this machine's kernel. A `connect` that gives up within POLL_INTERVAL_S may be missed.
"""

import math
from collections.abc import Iterable
from contextlib import aclosing, suppress

import trio
from msgspec import Struct

from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.host.network.between_containers.seen import Count, SeenConnections
from swarmtui.host.network.containers import LIST_TIMEOUT_S, Container
from swarmtui.objects.faults.traffic import TrafficRule
from swarmtui.platforms import proc_net
from swarmtui.platforms.containers import container_of_process
from swarmtui.util.threads import run_in_thread

POLL_INTERVAL_S = 0.02


class _WatchedContainer(Struct):
    """A container that is cut off from another. `pid` is 0 if this machine cannot see its process."""

    sender: Sender
    pid: int
    attempts: int = 0  # the value of `proc_net.count_attempts` when its connections were last recorded


class CutConnections:
    """Records the connections of the watched containers to other tasks while `run` runs."""

    def __init__(self) -> None:
        self._watched: dict[str, _WatchedContainer] = {}  # by `Container.run`
        self._seen = SeenConnections()
        self._changed = trio.Event()

    def count(self, rule: TrafficRule, since: float) -> Count | None:
        """Count the connections across the rule that were open at some time after `since`. None means unknown."""
        if any(not watched.pid and watched.sender.is_cut_off([rule]) for watched in self._watched.values()):
            return None
        return self._seen.count(rule, since)

    async def watch(self, senders: Iterable[Sender]) -> None:
        """Watch only these containers from now on, and record their open connections."""
        watched = {}
        for sender in senders:
            previous = self._watched.get(sender.container.run)
            if previous and previous.pid:
                pid = previous.pid
            else:
                pid = await _find_pid(sender.container)
            watched[sender.container.run] = _WatchedContainer(sender, pid)
        self._watched = watched
        await self.record_all()
        self._changed.set()

    async def record_all(self) -> None:
        for watched in self._watched.values():
            await self._record(watched)

    def forget(self) -> None:
        self._watched = {}
        self._seen.clear()

    async def run(self) -> None:
        """Record a container's connections whenever it has connected or retransmitted, until cancelled."""
        while True:
            self._changed = trio.Event()
            visible = [watched for watched in self._watched.values() if watched.pid]
            for watched in visible:
                if proc_net.count_attempts(watched.pid) != watched.attempts:
                    await self._record(watched)
            with trio.move_on_after(POLL_INTERVAL_S if visible else math.inf):
                await self._changed.wait()

    async def _record(self, watched: _WatchedContainer) -> None:
        if watched.pid:
            watched.attempts = proc_net.count_attempts(watched.pid)
            for local, remote, is_waiting in await run_in_thread(proc_net.open_connections, watched.pid):
                self._seen.add(watched.sender, local, remote, is_waiting)


async def _find_pid(container: Container) -> int:
    """Return the pid of the container's first process, or 0. An engine in a virtual machine has other pids."""
    with trio.move_on_after(LIST_TIMEOUT_S), suppress(EngineAway, EngineRefused):
        async with aclosing(Engine(container.engine)) as engine:
            pid: int = (await engine.inspect(container.id))["State"]["Pid"]
        return pid if container_of_process(pid) == container.id else 0
    return 0
