"""Reads each manager's own value of the key that the user used last.

A manager is read again only after it has applied more entries.
"""

import hmac
import os

import trio

from swarmtui.client.cluster import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.console.backend import Sink
from swarmtui.console.model.key_values import KeyUsed, ValuePeriod, ValueSeen, unset_at
from swarmtui.console.model.value_colours import COLOUR_OF_NAME, Value
from swarmtui.objects.line_text import describe_value
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import Consistency, GetKey, Mark, Records
from swarmtui.wire.rpc import CallFailed

READ_INTERVAL_S = 0.1  # the least time between two reads of one manager
READ_TIMEOUT_S = 2.0
FIRST_READ_WAIT_S = 0.1  # how long a manager that does not answer can delay the user's command
TAG_LETTERS = 16


class ValueFollower:
    """Has one task for each manager in `nursery`, so that a paused one does not delay the others."""

    def __init__(self, cluster: Cluster, sink: Sink, nursery: trio.Nursery) -> None:
        self._cluster = cluster
        self._sink = sink
        self._nursery = nursery
        self._key = ""
        self._has_followed = False
        self._readers: dict[str, trio.CancelScope] = {}
        self._applied: dict[str, int] = {}  # the index that each manager last reported
        self._has_applied_more: dict[str, trio.Event] = {}
        self._tag_secret = os.urandom(32)  # without it, a recording's tags would let a hidden value be guessed

    async def follow(self, key: str) -> None:
        """Follow this key from now on, or none for "". Wait briefly for its values, which a write may replace."""
        self._key = key
        self._has_followed = True
        self._sink(KeyUsed(key))
        for reader in self._readers.values():
            reader.cancel()
        self._readers.clear()
        if not key:
            return
        first_reads = [self._start_reader(node.name) for node in self._cluster.manifest.managers]
        with trio.move_on_after(FIRST_READ_WAIT_S):
            for first_read in first_reads:
                await first_read.wait()

    async def follow_if_set(self, key: str) -> None:
        """Follow a key if it holds a colour, as after W in an earlier console, unless the user has chosen one."""

        async def follow_if_held_by(node: str) -> None:
            period = await self._read(node, key)
            if period is not None and period.value.text in COLOUR_OF_NAME and not self._has_followed:
                await self.follow(key)

        async with trio.open_nursery() as nursery:
            for node in self._cluster.manifest.managers:
                nursery.start_soon(follow_if_held_by, node.name)

    def on_mark(self, node: str, mark: Mark) -> None:
        if not mark.raft_role:  # a worker, which may be promoted later
            self._applied.pop(node, None)
        elif self._key and mark.applied != self._applied.get(node):
            self._applied[node] = mark.applied
            if node in self._readers:
                self._has_applied_more[node].set()
            else:
                self._start_reader(node)

    def forget_node(self, node: str) -> None:
        """Read the node again with its next mark, because its connection was lost."""
        self._applied.pop(node, None)

    def _start_reader(self, node: str) -> trio.Event:
        """Return an event that is set once the first read has ended."""
        first_read = trio.Event()
        self._readers[node] = trio.CancelScope()
        self._has_applied_more[node] = trio.Event()
        self._nursery.start_soon(self._read_after_changes, node, self._key, self._readers[node], first_read)
        return first_read

    async def _read_after_changes(self, node: str, key: str, scope: trio.CancelScope, first_read: trio.Event) -> None:
        with scope:
            while True:
                self._sink(ValueSeen(node, key, await self._read(node, key)))
                first_read.set()
                await trio.sleep(READ_INTERVAL_S)
                await self._has_applied_more[node].wait()
                self._has_applied_more[node] = trio.Event()

    async def _read(self, node: str, key: str) -> ValuePeriod | None:
        try:
            answer: Records = await self._cluster.ask(node, GetKey(key, Consistency.STALE), READ_TIMEOUT_S)
        except ClientError, CallFailed:
            self.forget_node(node)
            return None
        record = next(iter(answer.records), None)
        if not isinstance(record, KeyValue):
            return unset_at(answer.index)
        tag = hmac.digest(self._tag_secret, record.value, "sha256").hex()[:TAG_LETTERS]
        return ValuePeriod(Value(describe_value(record.value), tag), record.version, answer.index)
