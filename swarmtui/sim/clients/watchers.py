"""Simulated watchers of the clients' keys, with the real `ChangeReader` and the real store's changes.

A watcher lists the keys on some node, starts its watch a while later, and moves between nodes at random. Restarts,
snapshots and short queues make it meet gaps. Watchers only read and have their own randomness, so they do not change
the course of a run.
"""

import random
from collections import deque
from collections.abc import Iterable

from swarmtui.client.key_changes import ChangeReader
from swarmtui.node.reporting.record_steps import all_records, each_change, wanted_changes
from swarmtui.sim.checkers.history import Operation
from swarmtui.sim.checkers.watch_history import Watched, check_watch
from swarmtui.sim.clients.kv import KEY_PREFIX
from swarmtui.sim.nodes.machine import StoreMachine
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.store import Store
from swarmtui.store.watch import WATCH_CHANGES_MAX, Resync
from swarmtui.wire.node_calls import RecordsChanged

STEP_S = 0.05  # mean time between a watcher's steps
START_S = 1.0  # mean time before a watcher lists the keys, and from then until it watches
MOVE_SHARE = 0.05  # chance that a step breaks the stream
QUEUE_LIMITS = (1, 5, WATCH_CHANGES_MAX)  # changes that a node queues for a stream; the small limits cause gaps


class Watchers:
    def __init__(self, cluster: Testbed) -> None:
        self.cluster = cluster
        self.all = [Watcher(cluster, f"w{n}") for n in range(1, cluster.parameters.watchers + 1)]

    def begin(self) -> None:
        for watcher in self.all:
            self.cluster.after(watcher.rng.expovariate(1 / START_S), watcher.list_keys)

    def check(self, history: Iterable[Operation]) -> None:
        """Let each watch catch up with the recovered cluster, end it, and check it. Raises InvariantViolation."""
        for watcher in self.all:
            if (watched := watcher.finish()) is not None:
                check_watch(watched, history)
                self.cluster.counts["watched changes"] += len(watched.changes)
                self.cluster.counts["watched changes missed"] += sum(change.missed for change in watched.changes)


class Watcher:
    """One watcher. `watch` is None until it has listed the keys, and `stream` while it is connected to no node."""

    def __init__(self, cluster: Testbed, name: str) -> None:
        self.cluster = cluster
        self.name = name
        self.rng = random.Random(f"watcher {cluster.seed} {name}")
        self.watch: tuple[Watched, ChangeReader] | None = None
        self.stream: WatchStream | None = None
        self.is_finished = False

    def list_keys(self) -> None:
        if self.is_finished:
            return
        store = _store(self._choose_node())
        if store is None or not store.index:
            self.cluster.after(STEP_S, self.list_keys)
            return
        self.watch = (
            Watched(self.name, KEY_PREFIX, store.index, _versions(store)),
            ChangeReader(KEY_PREFIX, store.index),
        )
        self.cluster.after(self.rng.expovariate(1 / START_S), self._step)

    def finish(self) -> Watched | None:
        """Catch up with the leader and end the watch. Return None if it never began or there is no leader."""
        self.is_finished = True
        store = _store(self.cluster.leader)
        if self.watch is None or store is None:
            return None
        self._connect(self.cluster.leader)
        self._receive(share=1.0)
        self._connect(None)
        watched, _ = self.watch
        watched.final = _versions(store)
        return watched

    def _step(self) -> None:
        if self.is_finished:
            return
        if self.stream is None or self.stream.is_broken or self.rng.random() < MOVE_SHARE:
            self._connect(self._choose_node())
        self._receive(share=0.9)
        self.cluster.after(self.rng.expovariate(1 / STEP_S), self._step)

    def _choose_node(self) -> SimulatedNode:
        return self.rng.choice(list(self.cluster.nodes.values()))

    def _connect(self, node: SimulatedNode | None) -> None:
        """Close the current stream, and open a new one to `node` unless that is None or is not running."""
        assert self.watch is not None
        if self.stream is not None:
            self.stream.changes.close()
        store = _store(node)
        self.stream = None
        if node is not None and store is not None:
            _, reader = self.watch
            self.stream = WatchStream(node, store, reader, self.rng.choice(QUEUE_LIMITS))

    def _receive(self, share: float) -> None:
        """Read the stream's items, each with the chance `share`, so that a stream can break within an update."""
        assert self.watch is not None
        watched, reader = self.watch
        if self.stream is not None:
            self.stream.send_changes()
            while self.stream.in_flight and self.rng.random() < share:
                watched.changes += reader.receive(self.stream.in_flight.popleft())


class WatchStream:
    """A node's side of one WatchRecords call."""

    def __init__(self, node: SimulatedNode, store: Store, reader: ChangeReader, queue_limit: int) -> None:
        self.node = node
        self.store = store
        self.call = reader.begin_stream()
        self.changes = store.watch(self.call.after, queue_limit, self.call.tables)
        self.in_flight: deque[RecordsChanged] = deque()

    @property
    def is_broken(self) -> bool:
        """Whether the node has stopped, paused or replaced its store since the stream was opened."""
        return _store(self.node) is not self.store

    def send_changes(self) -> None:
        """Put the new changes in flight, or all the keys if the store can no longer tell what has changed."""
        changes = self.changes.take()
        if isinstance(changes, Resync):
            self.in_flight += all_records(self.store, frozenset(self.call.tables), self.call.prefix)
        else:
            self.in_flight += each_change(wanted_changes(changes, self.call), self.store.index)


def _store(node: SimulatedNode | None) -> Store | None:
    """Return the node's store, or None if the node is down or paused or has no real store."""
    if node is None or not node.is_running or not isinstance(node.machine, StoreMachine):
        return None
    return node.machine.store


def _versions(store: Store) -> dict[str, int]:
    return {key.id: key.version for key in store.keys(KEY_PREFIX)}
