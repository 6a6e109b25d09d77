"""Finds running tasks that are not listening on the port that their connections are sent to.

A program may need a while to listen, or never do so, as one that knows nothing of `$PORT`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable

import attrs
import trio

from swarmtui.objects.addresses import process_ports
from swarmtui.objects.fixed_ports import is_own
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.util import loopback
from swarmtui.util.exception_groups import open_unwrapping_nursery

LISTEN_PATIENCE_S = 10.0  # for a program to listen on its port
CONNECT_LIMIT_S = 1.0
HANG_UP_S = 0.05
ASKED_MAX = 100  # tasks; so many say enough


@attrs.frozen
class Silent:
    """A task that answers at none of its ports; `port` is the first."""

    task: Task
    port: int
    is_given: bool  # as `$PORT`, rather than by its number

    def __str__(self) -> str:
        name = self.task.name
        where = (
            f"$PORT ({self.port}) of {name}: the program must listen there"
            if self.is_given
            else f"port {self.port} of {name}"
        )
        return f"nothing is listening on {where}; see: swarmtui logs {self.task.service_name}"


async def silent_tasks(
    services: Iterable[tuple[Service, Iterable[Task]]], accepts: Callable[[int], Awaitable[bool]]
) -> list[Silent]:
    """Of the running tasks of services that publish ports, those that accept no connection."""
    asked = [one for service, tasks in services for task in tasks if (one := _asked(service, task))][:ASKED_MAX]
    answering: set[str] = set()

    async def ask(task: Task, port: int) -> None:
        if await accepts(port):
            answering.add(task.id)

    async with open_unwrapping_nursery() as nursery:
        for silent, ports in asked:
            for port in ports:
                nursery.start_soon(ask, silent.task, port)
    return [silent for silent, _ in asked if silent.task.id not in answering]


async def accepts(port: int) -> bool:
    """Something of this machine accepts a connection there, and does not hang up at once: so does an engine that finds nobody
    listening in its container."""
    with trio.move_on_after(CONNECT_LIMIT_S):
        if stream := await loopback.connect(port):
            async with stream:
                return await loopback.stays_open(stream, HANG_UP_S)
    return False


def _asked(service: Service, task: Task) -> tuple[Silent, set[int]] | None:
    """Where a task may listen. Of several ports of its own one is enough: others may be for a debugger that nobody started."""
    published = service.spec.endpoint_spec.ports
    port = task.status.port
    if (
        not published
        or not port
        or task.status.state is not TaskState.RUNNING
        or task.desired_state > TaskState.RUNNING
    ):
        return None
    own = {one.published_port for one in published if is_own(one)}
    if task.status.ports:  # of a container: it listens there by another number
        ports = {one.published_port for one in task.status.ports}
        return Silent(task, task.status.ports[0].target_port, is_given=False), ports
    return Silent(task, port, is_given=any(not one.target_port for one in published)), {*process_ports(task), *own}
