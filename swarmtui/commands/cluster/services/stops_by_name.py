"""Guards a stopped service's port again as soon as a command sets out to start that service.

After `stop db`, tasks may use another checkout's server in its place (`health.ports.guarded`). `start web db` may
start web first, and web must not reach that server while db waits for its turn.
"""

from collections.abc import Iterable

import trio

from swarmtui.client.changes import ChangeCalls
from swarmtui.client.power import end_stop_by_name
from swarmtui.objects.records import Service


class StopsByName:
    """The services that `stop` has named, among those that a command is going `to_start`."""

    def __init__(self, cluster: ChangeCalls, to_start: Iterable[Service]) -> None:
        self._cluster = cluster
        self._lock = trio.Lock()  # independent services start concurrently, and each must wait
        self._remaining = [service for service in to_start if service.stopped and service.stopped_by_name]

    async def guard_ports_again(self) -> None:
        """Call this before each start. Raises ClientError."""
        async with self._lock:
            while self._remaining:
                await end_stop_by_name(self._cluster, self._remaining[-1])
                self._remaining.pop()
