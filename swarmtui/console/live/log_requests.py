"""Requests Raft log ranges from nodes: rate-limited, one at a time per node, and only the latest request."""

import trio

from swarmtui.client import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.console.backend import Sink
from swarmtui.console.model.observations import LogSeen
from swarmtui.wire.node_calls import LogLines, LogRange
from swarmtui.wire.rpc import CallFailed

REQUEST_INTERVAL_S = 0.1  # the minimum time between two requests to the same node
RESPONSE_TIMEOUT_S = 2.0


class LogRequests:
    """Keeps the latest requested range for each node. One task per node sends it once the previous request is done."""

    def __init__(self, cluster: Cluster, sink: Sink, nursery: trio.Nursery) -> None:
        self._cluster = cluster
        self._sink = sink
        self._requests: dict[str, tuple[int, int]] = {}
        self._wakeups: dict[str, trio.Event] = {}
        self._node_added = trio.Event()  # set on the first request for a node's log
        nursery.start_soon(self._run)

    def request(self, node: str, first: int, last: int) -> None:
        """Request a range of a node's log, replacing any request that has not been sent yet."""
        self._requests[node] = (first, last)
        if node in self._wakeups:
            self._wakeups[node].set()
        else:
            self._node_added.set()

    async def _run(self) -> None:
        async with trio.open_nursery() as nursery:
            while True:
                for node in [node for node in self._requests if node not in self._wakeups]:
                    self._wakeups[node] = trio.Event()
                    self._wakeups[node].set()
                    nursery.start_soon(self._send_requests, node)
                await self._node_added.wait()
                self._node_added = trio.Event()

    async def _send_requests(self, node: str) -> None:
        while True:
            await self._wakeups[node].wait()
            self._wakeups[node] = trio.Event()
            first, last = self._requests.pop(node)
            try:
                answer = await self._cluster.ask(node, LogRange(first, last), RESPONSE_TIMEOUT_S)
                if isinstance(answer, LogLines):
                    self._sink(LogSeen(node, answer))
            except ClientError, CallFailed:
                pass  # the screen repeats the request while it lacks these rows
            await trio.sleep(REQUEST_INTERVAL_S)
