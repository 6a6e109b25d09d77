"""Streams each manager's Raft steps, from those that it has kept."""

from contextlib import suppress

import trio

from swarmtui.client.cluster import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.console.backend import Sink
from swarmtui.console.model.observations import StepsSeen
from swarmtui.wire.rpc import CallFailed
from swarmtui.wire.step_calls import WatchSteps

RETRY_S = 1.0


class StepFollower:
    """Has one task for each manager in `nursery`."""

    def __init__(self, cluster: Cluster, sink: Sink, nursery: trio.Nursery) -> None:
        self._cluster = cluster
        self._sink = sink
        self._nursery = nursery
        self._scopes: dict[str, trio.CancelScope] = {}
        self._reconnected: dict[str, trio.Event] = {}

    def follow(self, managers: set[str]) -> None:
        for name in self._scopes.keys() - managers:
            self._scopes.pop(name).cancel()
        for name in managers - self._scopes.keys():
            self._scopes[name] = trio.CancelScope()
            self._nursery.start_soon(self._stream_until_cancelled, name, self._scopes[name])

    def on_node_linked(self, name: str) -> None:
        """Watch a manager that has returned at once, because it is about to catch up."""
        if name in self._reconnected:
            self._reconnected[name].set()

    async def _stream_until_cancelled(self, name: str, scope: trio.CancelScope) -> None:
        with scope:
            while True:
                self._reconnected[name] = trio.Event()
                with suppress(ClientError, CallFailed):
                    async for batch in self._cluster.stream(name, WatchSteps()):
                        self._sink(StepsSeen(batch))
                with trio.move_on_after(RETRY_S):
                    await self._reconnected[name].wait()
