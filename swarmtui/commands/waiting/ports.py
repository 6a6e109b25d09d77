"""The last part of a wait: each new task gets some time to listen on its port.

The host finds the facts, evaluates them and times each task. This module only reads its report. None of this fails a
command, because a program need not use its port. But a task whose port is taken may crash.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence

import trio

from swarmtui.client.task_ports import find_closed_ports, is_sent_connections
from swarmtui.commands.framework.command import Context
from swarmtui.commands.waiting.polling import Poller
from swarmtui.health.ports import LISTEN_TIMEOUT_S, must_listen, must_listen_somewhere, silent_port_trouble
from swarmtui.health.problems import Problem
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.records import Task
from swarmtui.objects.slots.crash_loops import EXITS_MIN
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import HostReport, SilentPort, TaskPorts

WAIT_MAX_S = LISTEN_TIMEOUT_S + 2.0  # ends the wait even if new tasks or reloads keep coming


class PortWait:
    """What the last poll has shown of the tasks' ports."""

    def __init__(self, context: Context, *, only_servers: bool = False) -> None:
        self._context = context
        self._only_servers = only_servers
        self._deadline = math.inf
        self._watched_ids: defaultdict[str, set[str]] = defaultdict(set)  # the tasks with a taken port, by slot
        self._unopened: list[SilentPort] = []
        self._reloading_services: Sequence[str] = ()
        self.taken: list[SilentPort] = []  # the ports on which another program listens
        self.harmless_conflicts: list[str] = []  # describes those of them that are no problem
        self.awaited: list[SilentPort] = []  # the ports whose tasks still have time

    async def poll(self, verdicts: Sequence[ServiceVerdict], host: HostReport) -> None:
        reported = {ports.task_id: ports for ports in host.task_ports or ()}
        tasks = sorted(_running_tasks(verdicts), key=lambda task: task.slot)
        self._read_taken_ports([reported[task.id] for task in tasks if task.id in reported], host)
        tasks = [task for task in tasks if self._should_listen(task, reported.get(task.id), host)]
        closed_ports = await find_closed_ports(host, tasks, self._context.wall())
        self._unopened = list(closed_ports.values())
        self._deadline = min(self._deadline, trio.current_time() + WAIT_MAX_S)
        has_time = trio.current_time() < self._deadline
        if has_time:
            self.awaited += [port for id, port in closed_ports.items() if id not in reported or reported[id].is_awaited]
        self._reloading_services = host.reloading_services if has_time else ()

    def _read_taken_ports(self, reports: Sequence[TaskPorts], host: HostReport) -> None:
        conflicts = [(ports, taken) for ports in reports for taken in ports.taken]
        unreachable = {silent.service for silent in host.silent_ports if silent.holder}
        self.taken = [taken for _, taken in conflicts]
        self.awaited = [taken for ports, taken in conflicts if self._watch(ports, taken)]
        self.harmless_conflicts = [
            _describe_harmless_conflict(ports, taken) for ports, taken in conflicts if taken.service not in unreachable
        ]

    def _watch(self, ports: TaskPorts, taken: SilentPort) -> bool:
        """Return whether to keep watching the task. A slot is watched for as many tasks as make a crash loop."""
        if not ports.is_starting:
            return False
        self._watched_ids[taken.task].add(ports.task_id)
        return len(self._watched_ids[taken.task]) <= EXITS_MIN

    def _should_listen(self, task: Task, ports: TaskPorts | None, host: HostReport) -> bool:
        if host.task_ports is None:  # an older host
            return is_sent_connections(task) and (must_listen(task) or not self._only_servers)
        if ports is None:  # the host's first poll will tell
            return True
        return is_sent_connections(task) and not (self._only_servers and ports.is_optional)

    @property
    def is_observing(self) -> bool:
        """Whether it waits to see what becomes of a taken port or a reload. That must not use up --wait-timeout."""
        return bool(self._reloading_services) or any(port.holder for port in self.awaited)

    @property
    def reasons(self) -> list[str]:
        """A reason to wait for each task that may still begin to listen on its port."""
        reasons = [f"{silent.task} is not listening on port {silent.port} yet" for silent in self.awaited]
        return reasons + [f"{name} does not answer on its port" for name in self._reloading_services]

    def optional_ports(self, problems: Sequence[Problem]) -> list[SilentPort]:
        """Return the first port of each service that has opened none, but has no problem. It may be a debugger's."""
        by_service = {port.service: port for port in reversed(self._unopened)}
        names = by_service.keys() - {problem.subject for problem in problems}
        return [by_service[name] for name in sorted(names)]


def starting_webs(verdicts: Sequence[ServiceVerdict], host: HostReport) -> list[TaskPorts]:
    """Return the new tasks of a Procfile's `web` that listen nowhere yet."""
    web_ids = {task.id for task in _running_tasks(verdicts) if must_listen_somewhere(task)}
    return [ports for ports in host.task_ports or () if ports.task_id in web_ids and ports.is_starting]


async def wait_until_started(context: Context, tasks: Sequence[TaskPorts]) -> None:
    """Wait until each of these tasks listens somewhere, has ended, or has had its time."""
    task_ids = {ports.task_id for ports in tasks}
    with trio.move_on_after(WAIT_MAX_S):
        async for _ in Poller():
            host = await context.cluster.host.report()
            if not any(ports.is_starting for ports in host.task_ports or () if ports.task_id in task_ids):
                return


def _running_tasks(verdicts: Sequence[ServiceVerdict]) -> Iterator[Task]:
    return (task for verdict in verdicts for task in verdict.tasks if is_running(task))


def _describe_harmless_conflict(ports: TaskPorts, taken: SilentPort) -> str:
    """A server such as Vite moves to another port, so its `$PORT` misleads."""
    if ports.listeners:
        numbers = ", ".join(str(listener.port) for listener in ports.listeners)
        return f"{taken.task} listens on port {numbers}; its $PORT ({taken.port}) belongs to {taken.holder}"
    return f"{silent_port_trouble(taken).text}; that matters only if {taken.service} uses its $PORT"
