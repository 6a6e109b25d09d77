"""Handles the calls that the host serves; `wire.calls.ALLOWED` says which callers may make each call."""

from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable
from pathlib import Path
from typing import Any, Protocol

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.output_directory import journal_directory
from swarmtui.host.events import EventRing
from swarmtui.host.faults import InvalidFault
from swarmtui.host.journal import stream_journal
from swarmtui.host.node_control import NodeControl
from swarmtui.host.node_registry import NodeRegistry
from swarmtui.host.ports.dependency_check import DependencyCheck
from swarmtui.host.ports.published import PublishedPorts
from swarmtui.host.provision.node_directories import NodeChangeRefused
from swarmtui.host.supervisor import PowerRefused
from swarmtui.host.task_timers import TaskTimers
from swarmtui.objects.manifest import Manifest
from swarmtui.wire import host_calls
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.certificates import Identity
from swarmtui.wire.node_calls import Done, Observe
from swarmtui.wire.rpc import CallRejected


class HostForAnswers(Protocol):
    """The parts of the host that the call handlers use."""

    power: NodeControl
    task_timers: TaskTimers
    node_registry: NodeRegistry
    ports: PublishedPorts
    dependency_check: DependencyCheck
    events: EventRing
    layout: Layout

    @property
    def manifest(self) -> Manifest: ...
    @property
    def is_shutting_down(self) -> bool: ...
    def report(self) -> host_calls.HostReport: ...
    async def poll_tasks(self, *, reads_all_ports: bool) -> None: ...
    def declare_ports(self, call: host_calls.DeclarePorts) -> None: ...
    def end_announced_zeros(self, names: Iterable[str]) -> None: ...
    def shut_down(self) -> None: ...
    async def wait_until_down(self) -> None: ...


class CallHandlers:
    """Dispatches each call of one connection to the part of the host that handles it."""

    def __init__(self, host: HostForAnswers) -> None:
        self._host = host
        self._announced_zeros: tuple[str, ...] = ()  # by this connection's DeclarePorts

    def close(self) -> None:
        """End what lasts only as long as the connection."""
        self._host.power.release_pace(self)
        if self._announced_zeros:  # the caller may have been interrupted before it wrote them
            self._host.end_announced_zeros(self._announced_zeros)

    def answer(self, call: Call, identity: Identity) -> Coroutine[Any, Any, Answer] | AsyncIterator[Answer]:
        """Return a coroutine for a call with one response, or an iterator for a stream. Raises CallRejected."""
        power = self._host.power
        match call:
            case host_calls.GetHost():
                return self._report(call)
            case host_calls.GetFaults():
                return power.find_faults(call)
            case Observe():
                return self._host.events.read(call.after_seq, follow=call.follow)
            case host_calls.ReadJournal():
                return stream_journal(self._journal_directory(call.node), events_only=call.events_only)
            case host_calls.WatchConnections():
                return self._host.ports.counter.follow()
            case host_calls.PowerNode():
                return self._run_operation(lambda: power.set_power(call))
            case host_calls.UndoLater():
                return self._run_operation(lambda: self._host.task_timers.set(call))
            case host_calls.CutLinks():
                return self._run_operation(lambda: power.cut(call))
            case host_calls.SetLink():
                return self._run_operation(lambda: power.set_link(call))
            case host_calls.SetTraffic():
                return self._run_operation(lambda: power.set_traffic(call))
            case host_calls.SetPace():
                return self._run_operation(lambda: power.set_pace(call, self))
            case host_calls.Heal():
                return self._run_operation(lambda: power.heal(call))
            case host_calls.Undo():
                return self._run_operation(power.undo)
            case host_calls.MakeNode():
                return self._run_operation(lambda: self._host.node_registry.add_node(call))
            case host_calls.ForgetNode():
                return self._run_operation(lambda: self._host.node_registry.remove_node(call))
            case host_calls.MoveNode():
                return self._run_operation(lambda: self._host.node_registry.change_address(call))
            case host_calls.DrainTask():
                return self._drain(identity.node_id, call.task_id)
            case host_calls.CheckPorts():
                return self._host.dependency_check.answer(call)
            case host_calls.DeclarePorts():
                return self._declare_ports(call)
            case host_calls.ShutDown():
                return self._shut_down()
            case _:
                raise CallRejected("not-here", f"{type(call).__name__} must be sent to a node, not to the host")

    def _journal_directory(self, name: str) -> Path:
        """Return the journal directory of the node with this name, or the host's own for "". Raises CallRejected."""
        if not name:
            return journal_directory(self._host.layout.directory)
        node = self._host.manifest.node(name)
        if node is None:
            raise CallRejected("not-here", "no such node on this machine")
        return journal_directory(self._host.layout.directory, node.name)

    async def _report(self, call: host_calls.GetHost) -> host_calls.HostReport:
        await self._host.poll_tasks(reads_all_ports=call.reads_all_ports)
        return self._host.report()

    async def _run_operation(self, operation: Callable[[], Awaitable[str | Done]]) -> Done:
        """Run an operation unless the cluster is shutting down. Its refusal becomes a response, not an exception."""
        if self._host.is_shutting_down:
            return Done(refused="the cluster is shutting down")
        try:
            answer = await operation()
        except (NodeChangeRefused, InvalidFault, PowerRefused) as error:
            summary = error.problem if isinstance(error, PowerRefused) else str(error)
            return Done(refused=str(error), summary=summary)
        return answer if isinstance(answer, Done) else Done(text=answer)

    async def _drain(self, node_id: str, task_id: str) -> Done:
        if self._host.is_shutting_down:  # `down` does not wait for clients
            return Done(refused="the cluster is shutting down")
        await self._host.ports.drain(node_id, task_id)
        return Done()

    async def _declare_ports(self, call: host_calls.DeclarePorts) -> Done:
        self._announced_zeros = call.without_replicas
        self._host.declare_ports(call)
        return Done()

    async def _shut_down(self) -> Done:
        self._host.shut_down()
        await self._host.wait_until_down()
        return Done(text=f"{self._host.manifest.name} is down")
