"""Reads from the host's report on which ports the tasks listen, for the waits that give a new task time to do so."""

from collections.abc import Iterable

from swarmtui.health.ports.troubles import LISTEN_TIMEOUT_S, closed_port, declared_ports, local_ports
from swarmtui.health.readiness import is_younger
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.platforms.ports import has_listener
from swarmtui.util import loopback
from swarmtui.wire.host_calls import HostReport, SilentPort


def is_sent_connections(task: Task) -> bool:
    """Whether a published port leads to the task, other than one that a container engine publishes."""
    return bool(task.ports and task.status.port)


async def find_closed_ports(host: HostReport, tasks: Iterable[Task], now: float) -> dict[str, SilentPort]:
    """Return, by task ID, the first port of each running task that has none of its declared ports open.

    One open port is enough, because the others may be optional. `now` is the wall clock's time.
    """
    reported = {ports.task_id: ports for ports in host.task_ports or ()}
    closed_ports = {}
    for task in tasks:
        if not is_running(task) or not declared_ports(task):
            continue
        if task.id in reported:
            if closed := reported[task.id].closed:
                closed_ports[task.id] = closed
        elif is_younger(task, LISTEN_TIMEOUT_S, now):
            will_be_reported = host.task_ports is not None
            if will_be_reported or not await _listens_under_older_host(task):
                closed_ports[task.id] = closed_port(task)
    return closed_ports


async def _listens_under_older_host(task: Task) -> bool:
    if task.spec.is_container:
        return await loopback.is_any_accepting(local_ports(task), loopback.HANG_UP_S)
    return any(map(has_listener, local_ports(task)))
