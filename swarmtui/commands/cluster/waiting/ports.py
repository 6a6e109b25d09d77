"""The last part of a wait: each new task gets some time to listen on its port.

The host finds the facts, evaluates them and times each task. This module only reads its report. None of this fails a
command, because a program need not use its port. But a task whose port is taken may crash.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

import trio
from msgspec import Struct

from swarmtui.client.task_ports import find_closed_ports, is_sent_connections
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.context import Context
from swarmtui.health.ports.troubles import LISTEN_TIMEOUT_S, silent_port_trouble
from swarmtui.health.problems import Problem
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.health.working import describe_unchecked_ports
from swarmtui.objects.records import Task
from swarmtui.objects.slots.crash_loops import EXITS_MIN
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import HostReport, SilentPort, TaskPorts
lazy from swarmtui.client.cluster import Cluster

WAIT_MAX_S = LISTEN_TIMEOUT_S + 2.0  # ends the wait even if new tasks or reloads keep coming


class PortFindings(Struct, frozen=True, kw_only=True):
    """What one poll has shown of the tasks' ports."""

    taken: Sequence[SilentPort] = ()  # the ports on which another program listens
    harmless_conflicts: Sequence[str] = ()  # describes those of them that are no problem
    unopened: Sequence[SilentPort] = ()  # the first port of each task that has opened none
    awaited: Sequence[SilentPort] = ()  # the taken and unopened ports whose tasks still have time
    reloading_services: Sequence[str] = ()  # those that still have time to answer again
    is_outdated: bool = False  # the host's poll has not ended, so any service may be among those

    @property
    def is_observing(self) -> bool:
        """Whether the wait is to see what becomes of a taken port or a reload. That must not use up --wait-timeout."""
        return bool(self.reloading_services) or any(port.holder for port in self.awaited)

    @property
    def reasons(self) -> list[str]:
        """A reason to wait for each task that may still begin to listen on its port."""
        reasons = [f"{silent.task} is not listening on port {silent.port} yet" for silent in self.awaited]
        if self.is_outdated:
            return reasons + [describe_unchecked_ports(name) for name in self.reloading_services]
        return reasons + [f"{name} does not answer on its port" for name in self.reloading_services]

    def optional_ports(self, problems: Sequence[Problem]) -> list[SilentPort]:
        """Return the first port of each service that has opened none, but has no problem. It may be a debugger's."""
        by_service = {port.service: port for port in reversed(self.unopened)}
        names = by_service.keys() - {problem.subject for problem in problems}
        return [by_service[name] for name in sorted(names)]


class PortWait:
    """Turns each poll into findings. It remembers only what limits the wait."""

    def __init__(self, context: Context, *, only_servers: bool = False) -> None:
        self._context = context
        self._only_servers = only_servers
        self._deadline: float | None = None  # WAIT_MAX_S after the first poll
        self._watched_ids: defaultdict[str, set[str]] = defaultdict(set)  # the tasks with a taken port, by slot

    async def poll(self, verdicts: Sequence[ServiceVerdict], host: HostReport) -> PortFindings:
        tasks = sorted(_running_tasks(verdicts), key=lambda task: task.slot)
        reports_by_id = {ports.task_id: ports for ports in host.task_ports or ()}
        reports = [reports_by_id[task.id] for task in tasks if task.id in reports_by_id]
        watched = self._watch_taken_ports(reports)

        servers = [task for task in tasks if self._should_listen(task, reports_by_id.get(task.id), host)]
        closed_ports = await find_closed_ports(host, servers, self._context.wall())
        overdue_ids = {ports.task_id for ports in reports if not ports.is_awaited}
        opening = [port for task_id, port in closed_ports.items() if task_id not in overdue_ids]

        if self._deadline is None:
            self._deadline = trio.current_time() + WAIT_MAX_S
        has_time = trio.current_time() < self._deadline
        return PortFindings(
            taken=[*ports.taken for ports in reports],
            harmless_conflicts=_harmless_conflicts(reports, host),
            unopened=list(closed_ports.values()),
            awaited=watched + opening if has_time else watched,
            reloading_services=host.reloading_services if has_time else (),
            is_outdated=host.has_outdated_ports,
        )

    def _watch_taken_ports(self, reports: Sequence[TaskPorts]) -> list[SilentPort]:
        """Return the taken ports whose tasks may yet crash. A slot is watched until its tasks make a crash loop."""
        watched = []
        for ports in reports:
            if not ports.is_starting:
                continue
            for taken in ports.taken:
                ids_in_slot = self._watched_ids[taken.task]
                ids_in_slot.add(ports.task_id)
                if len(ids_in_slot) <= EXITS_MIN:
                    watched.append(taken)
        return watched

    def _should_listen(self, task: Task, ports: TaskPorts | None, host: HostReport) -> bool:
        if ports is None:  # the host's first poll will tell
            return True
        return is_sent_connections(task) and not (self._only_servers and ports.is_optional)


async def wait_until_started(cluster: Cluster, tasks: Sequence[TaskPorts]) -> None:
    """Wait until each of these tasks listens somewhere, has ended, or has had its time."""
    task_ids = {ports.task_id for ports in tasks}
    with trio.move_on_after(WAIT_MAX_S):
        async for _ in Poller():
            host = await cluster.host.report()
            if not any(ports.is_starting for ports in host.task_ports or () if ports.task_id in task_ids):
                return


def _running_tasks(verdicts: Sequence[ServiceVerdict]) -> Iterator[Task]:
    return (task for verdict in verdicts for task in verdict.tasks if is_running(task))


def _harmless_conflicts(reports: Sequence[TaskPorts], host: HostReport) -> list[str]:
    """Describe the taken ports that leave their services reachable."""
    unreachable = {silent.service for silent in host.silent_ports if silent.holder}
    return [
        _describe_harmless_conflict(ports, taken)
        for ports in reports
        for taken in ports.taken
        if taken.service not in unreachable
    ]


def _describe_harmless_conflict(ports: TaskPorts, taken: SilentPort) -> str:
    """A server such as Vite moves to another port, so its `$PORT` misleads."""
    if ports.listeners:
        numbers = ", ".join(str(listener.port) for listener in ports.listeners)
        return f"{taken.task} listens on port {numbers}; its $PORT ({taken.port}) belongs to {taken.holder}"
    return f"{silent_port_trouble(taken).text}; that matters only if {taken.service} uses its $PORT"
