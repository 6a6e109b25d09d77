"""The last part of the wait of `up`: each new task gets some time to listen on its port.

None of this fails `up`, because a program need not use its port. But a task whose port is taken may crash meanwhile.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

import trio

from swarmtui.client.task_ports import find_closed_ports, is_sent_connections
from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.port_notes import TakenPort, find_taken_ports
from swarmtui.health.ports import LISTEN_TIMEOUT_S, must_listen
from swarmtui.health.readiness import is_younger
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.records import Task
from swarmtui.objects.slots.crash_loops import EXITS_MIN
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import HostReport, SilentPort


class PortWait:
    """What the polls have seen of the tasks' ports."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._created_at = context.wall()
        self._began_at: float | None = None  # the time of the first poll, on trio's clock
        self._watched_ids: defaultdict[str, set[str]] = defaultdict(set)  # the tasks with a taken port, by slot
        self._unopened: list[SilentPort] = []
        self._server_names: set[str] = set()  # the services whose tasks must listen
        self.taken: list[TakenPort] = []
        self.awaited: list[SilentPort] = []  # the ports whose tasks still have time
        self.reloading_services: Sequence[str] = ()

    async def poll(self, verdicts: Sequence[ServiceVerdict], host: HostReport) -> None:
        self.taken = [taken for verdict in verdicts for taken in find_taken_ports(self._context, verdict.tasks)]
        self.awaited = [taken.port for taken in self.taken if self._watch(taken)]
        with_taken_port = {taken.task.service_id for taken in self.taken}
        tasks = [task for verdict in verdicts if verdict.service.id not in with_taken_port for task in verdict.tasks]
        closed_ports = await find_closed_ports(host, filter(is_sent_connections, tasks), self._context.wall())
        self._unopened = list(closed_ports.values())
        self._server_names = {task.service_name for task in tasks if is_running(task) and must_listen(task)}
        self._began_at = self._began_at or trio.current_time()
        has_time = trio.current_time() - self._began_at < LISTEN_TIMEOUT_S
        if has_time:
            self.awaited += [closed_ports[task.id] for task in tasks if task.id in closed_ports and self._is_new(task)]
        self.reloading_services = host.reloading_services if has_time else ()

    def _is_new(self, task: Task) -> bool:
        began_during_wait = task.status.timestamp >= self._created_at
        return began_during_wait or is_younger(task, LISTEN_TIMEOUT_S, self._context.wall())

    @property
    def is_observing(self) -> bool:
        """Whether it waits to see what becomes of a taken port or a reload. That must not use up --wait-timeout."""
        return bool(self.reloading_services) or any(port.holder for port in self.awaited)

    @property
    def silent_ports(self) -> tuple[SilentPort, ...]:
        """The ports on which their tasks should have answered at the last poll, but did not."""
        taken_ports = (taken.port for taken in self.taken if taken.is_needed)
        return (*taken_ports, *(port for port in self._unopened if port.service in self._server_names))

    @property
    def optional_ports(self) -> tuple[SilentPort, ...]:
        """The first port of each other service that has opened none. It may be a debugger's, so it is no problem."""
        by_service = {port.service: port for port in reversed(self._unopened)}
        return tuple(by_service[name] for name in sorted(by_service.keys() - self._server_names))

    def _watch(self, taken: TakenPort) -> bool:
        """Return whether to keep watching the task. A slot is watched for as many tasks as make a crash loop."""
        task = taken.task
        if taken.other_ports or not is_younger(task, LISTEN_TIMEOUT_S, self._context.wall()):
            return False
        self._watched_ids[task.name].add(task.id)
        return len(self._watched_ids[task.name]) <= EXITS_MIN
