"""Streams the stored cluster, nodes, services and tasks from the most up-to-date manager, which is the *source*.

Each node's status updates show how far it has got. When another manager becomes a better source, the stream is
cancelled, and a new one begins with all records. The locks come from the same source.
"""

import time
from collections.abc import Collection, Mapping

import trio

from swarmtui.client.cluster import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.console.backend import Sink
from swarmtui.console.live.locks_follower import LocksFollower
from swarmtui.console.model.observations import RecordsSeen
from swarmtui.console.model.record_cache import RecordCache
from swarmtui.wire.node_calls import Mark, RecordsChanged, WatchRecords
from swarmtui.wire.rpc import CallFailed

TABLES = ("cluster", "node", "service", "task")
RETRY_S = 0.2
SOURCE_CHECK_S = 0.25  # the minimum time between two checks for a better source of records
SOURCE_SILENT_S = 2.5  # a manager that has been silent for this long is not used as the source


class RecordsFollower:
    """`run` follows the records, while other tasks report the nodes with `on_mark` and `forget_node`."""

    def __init__(self, sink: Sink) -> None:
        self.records = RecordCache()
        self.source = ""  # "" until a manager has been heard from
        self._sink = sink
        self._locks = LocksFollower(sink)
        self._marks: dict[str, tuple[Mark, float]] = {}  # each node's latest status update, and when it arrived
        self._source_checked_at = 0.0
        self._stream_scope = trio.CancelScope()  # cancelling it makes `run` choose the source again
        self._mark_received = trio.Event()  # `run` waits for it while there is no manager to choose
        self._records_received = trio.Event()  # `refresh` waits for it

    @property
    def heard_nodes(self) -> Collection[str]:
        return self._marks.keys()

    async def run(self, cluster: Cluster) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._locks.report)
            await self._follow_best_source(cluster)

    async def _follow_best_source(self, cluster: Cluster) -> None:
        while True:
            source = best_records_source(self._recent_marks())
            if not source:
                self._mark_received = trio.Event()
                await self._mark_received.wait()
                continue
            self.source = source
            with trio.CancelScope() as self._stream_scope:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._locks.stream, cluster, source)
                    await self._stream(cluster)
                    nursery.cancel_scope.cancel()
                await trio.sleep(RETRY_S)

    async def _stream(self, cluster: Cluster) -> None:
        try:
            async for change in cluster.stream(self.source, WatchRecords(TABLES)):
                if isinstance(change, RecordsChanged):
                    self._on_change(change)
        except ClientError, CallFailed:
            return  # the task that observes this node reports the failure

    def _on_change(self, change: RecordsChanged) -> None:
        self.records.apply(change)
        self._sink(RecordsSeen(self.source, change))
        if not change.more and not self._stream_scope.cancel_called:
            self._records_received.set()
            self._records_received = trio.Event()

    async def refresh(self) -> None:
        """Begin a new stream, and wait until it has delivered all records as they are now."""
        self._stream_scope.cancel()
        await self._records_received.wait()

    def on_mark(self, node: str, mark: Mark) -> None:
        """Record a node's status, and end the stream if another manager has become a better source."""
        now = time.monotonic()
        self._marks[node] = (mark, now)
        self._mark_received.set()
        if node != self.source and now >= self._source_checked_at + SOURCE_CHECK_S:
            self._source_checked_at = now
            if self._has_better_source():
                self._stream_scope.cancel()

    def forget_node(self, node: str) -> None:
        self._marks.pop(node, None)

    def _has_better_source(self) -> bool:
        marks = self._recent_marks()
        best = best_records_source(marks)
        if not best or best == self.source:
            return False
        return should_switch_source(marks.get(self.source), marks[best])

    def _recent_marks(self) -> dict[str, Mark]:
        now = time.monotonic()
        return {node: mark for node, (mark, heard_at) in self._marks.items() if now - heard_at < SOURCE_SILENT_S}


def best_records_source(marks: Mapping[str, Mark]) -> str:
    """Choose the manager to read records from, based on the nodes' status updates. Return "" if there is none."""
    managers = {node: mark for node, mark in marks.items() if mark.last}  # a worker has no log
    return max(managers, key=lambda node: (managers[node].holds_quorum, managers[node].applied, node), default="")


def should_switch_source(current: Mark | None, best: Mark | None) -> bool:
    """Whether to switch sources because the current one is silent, behind or on the minority side of a partition.

    Being one entry behind is enough, because an idle cluster may never write another.
    """
    if current is None or best is None:
        return current is None
    is_in_minority = best.holds_quorum and best.term > current.term
    return best.applied > current.applied or is_in_minority
