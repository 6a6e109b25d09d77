"""Streams each manager's reports of its Raft messages, while the screen shows them."""

import trio

from swarmtui.client.cluster import Cluster
from swarmtui.client.compatibility import OTHER_RELEASE
from swarmtui.client.errors import ClientError, Refused
from swarmtui.console.backend import Sink
from swarmtui.console.model.observations import MessagesSeen, MessagesUnwatched
from swarmtui.wire.message_calls import WatchMessages
from swarmtui.wire.rpc import CallFailed

RETRY_S = 1.0
UPGRADE_ADVICE = "This cluster runs another release, so no messages are shown.\nWith the newer one, run: swarmtui up"


class MessageFollower:
    """Has one task for each manager in `nursery`. All methods are called in the thread of the trio run."""

    def __init__(self, cluster: Cluster, sink: Sink, nursery: trio.Nursery) -> None:
        self._cluster = cluster
        self._sink = sink
        self._nursery = nursery
        self._scopes: dict[str, trio.CancelScope] = {}
        self._reconnected: dict[str, trio.Event] = {}

    def follow(self, managers: frozenset[str]) -> None:
        if self._scopes and not managers:
            self._sink(MessagesUnwatched())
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
                await self._stream(name)
                with trio.move_on_after(RETRY_S):
                    await self._reconnected[name].wait()

    async def _stream(self, name: str) -> None:
        try:
            async for batch in self._cluster.stream(name, WatchMessages()):
                if name in self._scopes:
                    self._sink(MessagesSeen(name, batch))
        except (ClientError, CallFailed) as error:
            if isinstance(error, Refused) and error.rule == OTHER_RELEASE:
                self._sink(MessagesUnwatched(UPGRADE_ADVICE))
