"""Streams every change of the locks' keys from a manager, and reports a summary a few times a second."""

import contextlib
import time

import trio

from swarmtui.client.cluster import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.console.backend import Sink
from swarmtui.console.model.locks import LocksSeen, LockTable
from swarmtui.objects.lock_keys import LOCK_PREFIX
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import RecordsChanged, WatchRecords
from swarmtui.wire.rpc import CallFailed

# Within this time the next waiter takes its turn, and the leader's event says whether a lease has expired.
REPORT_DELAY_S = 0.25
RETRY_S = 1.0


class LocksFollower:
    """`stream` is run for one manager after another, and `report` all the time."""

    def __init__(self, sink: Sink) -> None:
        self._sink = sink
        self._table = LockTable()
        self._changed = trio.Event()

    async def stream(self, cluster: Cluster, source: str) -> None:
        """Continue from the last change that any manager has sent, until cancelled."""
        while True:
            self._table.begin_stream()
            call = WatchRecords((KeyValue.TABLE,), LOCK_PREFIX, after=self._table.index, each=True)
            with contextlib.suppress(ClientError, CallFailed):  # the task that observes this node reports the failure
                async for change in cluster.stream(source, call):
                    if isinstance(change, RecordsChanged):
                        self._table.apply(change, time.time())
                        self._changed.set()
            await trio.sleep(RETRY_S)

    async def report(self) -> None:
        reported = LocksSeen()
        while True:
            await self._changed.wait()
            await trio.sleep(REPORT_DELAY_S)
            self._changed = trio.Event()
            summary = self._table.summary()
            if summary != reported:
                self._sink(summary)
                reported = summary
