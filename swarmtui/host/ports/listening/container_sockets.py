"""Reads the sockets of a container's network namespace.

They are in /proc if the container runs on our kernel and we can see it. Otherwise, as with an engine in a virtual
machine, `cat` reads the same tables inside the container.
"""

import ipaddress
import math
from collections.abc import Sequence
from contextlib import aclosing, suppress
from pathlib import Path

import trio
from msgspec.structs import replace

from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.leftovers import node_engines
from swarmtui.health.ports.history import Ipv6Listener, TaskFacts
from swarmtui.host.ports.listening.port_facts import sum_up_port
from swarmtui.platforms import proc_net
from swarmtui.platforms.containers import container_of_process
from swarmtui.platforms.sock_diag import Socket
from swarmtui.util.threads import run_in_thread

ENGINE_TIMEOUT_S = 5.0
OUTPUT_BYTES_MAX = 16 * 1024 * 1024  # about 100,000 sockets; the listeners come first
STDOUT = 1
READ_TABLES = ("cat", *(f"/proc/net/{table}" for table in proc_net.TABLES))


class ContainerSockets:
    """Reads the facts of these `ports` inside one container. `directory` is the cluster's."""

    def __init__(self, directory: Path, container_id: str, ports: Sequence[int]) -> None:
        self._directory = directory
        self._id = container_id
        self._ports = ports
        self._engine_address = ""
        self._pid = 0
        self._counters: proc_net.Counters | None = None  # those at the time of `_facts`
        self._facts = TaskFacts()
        self._read_at = -math.inf
        self.needs_exec = False  # whether the container runs, but is not in our /proc
        self.is_unreadable = False  # whether it has no `cat` either

    async def read(self, *, may_exec: bool, age_max_s: float) -> TaskFacts | None:
        """Return the facts, or None if they cannot be read now.

        The tables in /proc take milliseconds to read. So they are read again only if the kernel's counters have
        changed, or after `age_max_s`: the counters do not show that one listener has taken the place of another.
        """
        with trio.move_on_after(ENGINE_TIMEOUT_S), suppress(EngineAway, EngineRefused):
            if not (self._pid or self.needs_exec):
                await self._locate()
            if not self.needs_exec:
                return await self._read_proc(age_max_s)
            if may_exec and not self.is_unreadable:
                return await self._read_by_exec()
        return None

    async def _locate(self) -> None:
        """Find the container's engine and its main process, if it runs."""
        for address in node_engines(self._directory):
            async with aclosing(Engine(address)) as engine:
                with suppress(EngineAway, EngineRefused):
                    pid = await self._ask_for_pid(engine)
                    self._engine_address = address
                    if self._is_in_container(pid):
                        self._pid = pid
                    elif pid:  # ask again, because the process may just have exited
                        self.needs_exec = pid == await self._ask_for_pid(engine)
                    return
        raise EngineAway("no engine has the container")

    async def _ask_for_pid(self, engine: Engine) -> int:
        container = await engine.inspect(self._id)
        return int(container["State"].get("Pid") or 0)

    def _is_in_container(self, pid: int) -> bool:
        """In a development container or under WSL, the engine's PID names another process here."""
        return container_of_process(pid) == self._id

    async def _read_proc(self, age_max_s: float) -> TaskFacts:
        now = trio.current_time()
        counters = proc_net.read_counters(self._pid)
        has_queue = any(port.waiting_callers for port in self._facts.ports.values())  # no counter shows an accept
        if counters and counters == self._counters and not has_queue and now < self._read_at + age_max_s:
            return self._facts
        if counters is None or not self._is_in_container(self._pid):
            self._pid = 0  # it has stopped, and `docker restart` gives it another process
            self._counters = None
            return TaskFacts()
        sockets = await run_in_thread(proc_net.read_sockets, self._pid, counters.used_tables)
        # Count again, so that a caller that was refused just before a listener opened is not held against it.
        self._facts = self._sum_up(sockets, proc_net.read_counters(self._pid))
        self._counters = counters
        self._read_at = now
        return self._facts

    async def _read_by_exec(self) -> TaskFacts | None:
        output = bytearray()
        async with aclosing(Engine(self._engine_address)) as engine:
            exec_id = await engine.create_exec(self._id, READ_TABLES)
            with suppress(EngineRefused):  # Podman's answer for a missing program; Docker prints an error instead
                async with aclosing(await engine.attach_exec(exec_id)) as attachment:
                    async for stream, data in attachment:
                        if stream == STDOUT and len(output) < OUTPUT_BYTES_MAX:
                            output += data
        text = output.decode("ascii", "replace")
        if proc_net.HEADING not in text:
            self.is_unreadable = self._read_at == -math.inf  # if `cat` has worked before, the container is stopping
            return None
        self._read_at = trio.current_time()
        return self._sum_up(proc_net.parse_sockets(map(str.split, text.splitlines())))

    def _sum_up(self, sockets: Sequence[Socket], counters: proc_net.Counters | None = None) -> TaskFacts:
        listeners = [socket for socket in sockets if socket.is_listening and _can_engine_reach(socket.address)]
        ports = {}
        for port in self._ports:
            ipv6_listener = _find_ipv6_listener(port, listeners, counters) if counters else None
            ports[port] = replace(sum_up_port(port, sockets, _can_engine_reach), ipv6_listener=ipv6_listener)
        return TaskFacts(ports, has_other_listener=any(listener.port not in ports for listener in listeners))


def _find_ipv6_listener(port: int, listeners: Sequence[Socket], counters: proc_net.Counters) -> Ipv6Listener | None:
    at_port = [listener for listener in listeners if listener.port == port]
    if {listener.address for listener in at_port} != {"::"}:
        return None
    return Ipv6Listener(max(listener.inode for listener in at_port), counters.passive_opens, counters.sent_resets)


def _can_engine_reach(address: str) -> bool:
    return not ipaddress.ip_address(address).is_loopback
