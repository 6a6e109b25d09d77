"""Finds out with test connections when a task begins to listen, if nothing can read its sockets."""

import math

import trio

from swarmtui.health.ports.troubles import LISTEN_TIMEOUT_S, local_ports, must_listen
from swarmtui.objects.records import Task
from swarmtui.util import loopback

RETRY_S = 0.25
# Behind an engine, a server that closes each connection at once looks like a closed port, so its tests never end.
LATE_RETRY_S = 2.0
# An engine's first attempt to reach a new container may get no answer at all, and it tries again after a second.
FIRST_HANG_UP_S = 1.5


async def wait_until_accepted(task: Task) -> None:
    """Return when the task has accepted one connection.

    Only a server is tested beyond its time to open a port, because another program's late port may be a debugger's.
    """
    hang_up_s = FIRST_HANG_UP_S if task.spec.is_container else loopback.HANG_UP_S
    ports = local_ports(task)
    late_at = trio.current_time() + LISTEN_TIMEOUT_S
    with trio.move_on_at(math.inf if must_listen(task) else late_at):
        while ports and not await loopback.is_any_accepting(ports, hang_up_s):
            hang_up_s = 2 * loopback.HANG_UP_S  # generous, because an error loses a request
            await trio.sleep(RETRY_S if trio.current_time() < late_at else LATE_RETRY_S)
