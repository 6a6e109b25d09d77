"""Ends the effect of `stop db` on other services, before a command that starts db starts any of them.

After `stop db`, tasks may use another checkout's server in its place (`health.ports.guarded`). `start web db` may
start web first, and web must not reach that server while db waits for its turn.
"""

from collections.abc import Collection

import trio

from swarmtui.client.changes import ChangeCalls
from swarmtui.client.power import end_stop_by_name
from swarmtui.objects.records import Service


class StopsByName:
    """`started` are all services that the command starts or restarts."""

    def __init__(self, cluster: ChangeCalls, started: Collection[Service]) -> None:
        self._cluster = cluster
        self._lock = trio.Lock()  # independent services start concurrently, and each must wait
        self._remaining: list[Service] = []
        if len(started) > 1:  # the start of a single service ends its stop in the same write
            self._remaining = [service for service in started if service.stopped and service.stopped_by_name]

    async def end(self) -> None:
        """Call this before each start. Raises ClientError."""
        async with self._lock:
            while self._remaining:
                await end_stop_by_name(self._cluster, self._remaining[-1])
                self._remaining.pop()
