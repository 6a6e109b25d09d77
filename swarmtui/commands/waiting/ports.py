"""The last part of a wait: each new task gets some time to listen on its port.

None of this fails a command, because a program need not use its port. But a task whose port is taken may crash.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

import attrs
import trio

from swarmtui.client.task_ports import find_closed_ports, is_sent_connections
from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.port_notes import TakenPort, find_taken_ports
from swarmtui.health.ports import LISTEN_TIMEOUT_S, must_listen
from swarmtui.health.problems import Problem
from swarmtui.health.readiness import is_younger
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.records import Task
from swarmtui.objects.slots.crash_loops import EXITS_MIN
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import HostReport, SilentPort


class PortWait:
    """What the polls have seen of the tasks' ports."""

    def __init__(self, context: Context, *, only_servers: bool = False) -> None:
        self._context = context
        self._only_servers = only_servers
        self._created_at = context.wall()
        self._began_at: float | None = None  # the time of the first poll, on trio's clock
        self._watched_ids: defaultdict[str, set[str]] = defaultdict(set)  # the tasks with a taken port, by slot
        self._unopened: list[SilentPort] = []
        self._server_names: set[str] = set()  # the services whose tasks must listen
        self.taken: list[TakenPort] = []
        self.awaited: list[SilentPort] = []  # the ports whose tasks still have time
        self._reloading_services: Sequence[str] = ()

    async def poll(self, verdicts: Sequence[ServiceVerdict], host: HostReport) -> None:
        self.taken = [taken for verdict in verdicts for taken in find_taken_ports(self._context, verdict.tasks)]
        self.awaited = [taken.port for taken in self.taken if self._watch(taken)]
        with_taken_port = {taken.task.service_id for taken in self.taken}
        tasks = [task for verdict in verdicts if verdict.service.id not in with_taken_port for task in verdict.tasks]
        if self._only_servers:
            tasks = _possible_servers(tasks, host)
        closed_ports = await find_closed_ports(host, filter(is_sent_connections, tasks), self._context.wall())
        self._unopened = list(closed_ports.values())
        self._server_names = {task.service_name for task in tasks if is_running(task) and must_listen(task)}
        self._began_at = self._began_at or trio.current_time()
        has_time = trio.current_time() - self._began_at < LISTEN_TIMEOUT_S
        if has_time:
            # The host's period begins a little later than ours, and `status` reports nothing until it is over.
            new_ids = {ports.task_id for ports in host.task_ports or () if ports.is_awaited}
            new_ids.update(task.id for task in tasks if self._is_new(task))
            self.awaited += [port for task_id, port in closed_ports.items() if task_id in new_ids]
        self._reloading_services = host.reloading_services if has_time else ()

    def _is_new(self, task: Task) -> bool:
        began_during_wait = task.status.timestamp >= self._created_at
        return began_during_wait or is_younger(task, LISTEN_TIMEOUT_S, self._context.wall())

    @property
    def is_observing(self) -> bool:
        """Whether it waits to see what becomes of a taken port or a reload. That must not use up --wait-timeout."""
        return bool(self._reloading_services) or any(port.holder for port in self.awaited)

    @property
    def reasons(self) -> list[str]:
        """A reason to wait for each task that may still begin to listen on its port."""
        reasons = [f"{silent.task} is not listening on port {silent.port} yet" for silent in self.awaited]
        return reasons + [f"{name} does not answer on its port" for name in self._reloading_services]

    @property
    def notes(self) -> list[str]:
        """What the user should know of the taken ports that are no problem."""
        return [taken.note for taken in self.taken if not taken.is_needed]

    def with_findings(self, host: HostReport) -> HostReport:
        """Add to the report the ports on which their tasks should have answered at the last poll, but did not."""
        taken_ports = (taken.port for taken in self.taken if taken.is_needed)
        unopened_ports = (port for port in self._unopened if port.service in self._server_names)
        return attrs.evolve(host, silent_ports=(*taken_ports, *unopened_ports, *host.silent_ports))

    def optional_ports(self, problems: Sequence[Problem]) -> list[SilentPort]:
        """Return the first port of each service that has opened none, but has no problem. It may be a debugger's."""
        by_service = {port.service: port for port in reversed(self._unopened)}
        names = by_service.keys() - self._server_names - {problem.subject for problem in problems}
        return [by_service[name] for name in sorted(names)]

    def _watch(self, taken: TakenPort) -> bool:
        """Return whether to keep watching the task. A slot is watched for as many tasks as make a crash loop."""
        task = taken.task
        if taken.other_ports or not is_younger(task, LISTEN_TIMEOUT_S, self._context.wall()):
            return False
        self._watched_ids[task.name].add(task.id)
        return len(self._watched_ids[task.name]) <= EXITS_MIN


def _possible_servers(tasks: Sequence[Task], host: HostReport) -> list[Task]:
    """Leave out the tasks that need not open a port. Only the host knows whether a program has listened before."""
    if host.task_ports is None:  # an older host
        return [task for task in tasks if must_listen(task)]
    optional_ids = {ports.task_id for ports in host.task_ports if ports.is_optional}
    return [task for task in tasks if task.id not in optional_ids]
