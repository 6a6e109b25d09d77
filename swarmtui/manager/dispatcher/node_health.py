"""Decides whether each node is Ready, Unknown, Disconnected or Down, and records why.

A node is marked Down on one of two kinds of evidence:

    death     its session ended and its address refuses connections   at once, if the cluster has `death_is_down`
    silence   no message has arrived from it for `node_timeout`       after that timeout

A new leader has no sessions yet. It probes every Ready node that has not registered, and gives nodes twice the timeout
to register, counted from the election. A node that has had no session for `UNKNOWN_AFTER_S` is marked Unknown, so that
no new tasks are placed on it. While the cluster is shutting down, a node's absence does not count against it.

Silence counts only while the leader has a majority. Otherwise a leader that is cut off would mark every node Down in
its own log, and those entries could commit when the quorum returns.
"""

from collections.abc import Iterable, Iterator
from typing import ClassVar

import attrs

from swarmtui.manager.dispatcher.silence_clock import SilenceClock
from swarmtui.manager.reconciler import Decision, Moment, Reconciler, get_cluster
from swarmtui.manager.shutdown import is_shutting_down
from swarmtui.objects.dispatch import NEW_LEADER_PATIENCE, Register
from swarmtui.objects.operations import Update
from swarmtui.objects.records import Cluster, Node, NodeStatus
from swarmtui.objects.states import NodeState
from swarmtui.store import Change, Store

UNKNOWN_AFTER_S = 1.5
PROBE_FIRST_S = 0.01
PROBE_MAX_S = 0.5


class NodeHealthMonitor(Reconciler):
    """Writes each node's status to the store. Keys are node IDs.

    A node that has a session is Ready, unless this monitor has decided that it is Down or Disconnected.

    Just after the cluster starts, a node may not be listening yet. If a node has had no session with this leader, a
    refused connection to it therefore counts only from the monotonic time `trust_refusals_from`.
    """

    name: ClassVar[str] = "health"
    tables: ClassVar[frozenset[str]] = frozenset({Node.TABLE, Cluster.TABLE})

    def __init__(self, store: Store, moment: Moment, *, trust_refusals_from: float = 0.0) -> None:
        super().__init__(store, lambda: "")  # this loop creates no records, so it needs no new IDs
        self.silence = SilenceClock()
        self.timed_out_nodes: list[str] = []
        """Nodes whose heartbeat timed out. The dispatcher ends their sessions and clears the list."""
        self._registered: dict[str, Register] = {}  # the nodes that have a session, each with its Register message
        self._missing: dict[str, _MissingNode] = {}
        self._verdicts: dict[str, tuple[NodeState, str]] = {}  # the nodes judged Down or Disconnected, with the reason
        self._trust_refusals_from = max(trust_refusals_from, moment.now)
        self._no_quorum_s = moment.no_quorum_s  # as of the last step

    # ---- inputs

    def on_registered(self, register: Register, moment: Moment) -> None:
        node_id = register.node_id
        self._registered[node_id] = register
        self._missing.pop(node_id, None)
        self._verdicts.pop(node_id, None)
        self.silence.start(node_id, moment.now, get_cluster(self.store).node_timeout_s)
        self.mark_dirty([node_id])

    def on_session_ended(self, node_id: str, reason: str, moment: Moment) -> None:
        """Start probing a node whose session ended. Its heartbeat timeout keeps running."""
        if self._registered.pop(node_id, None) is None:
            return
        self._missing[node_id] = _MissingNode(moment.now, reason, trusted_from=moment.now, probe_at=moment.now)
        self.requeue_at(node_id, moment.now + UNKNOWN_AFTER_S)

    def on_node_stopping(self, node_id: str) -> None:
        """Mark a node that is being stopped as Disconnected, so that no new tasks are placed on it."""
        node = self.store.get(Node, node_id)
        if node is not None and node.status.state is NodeState.READY and not is_shutting_down(self.store):
            self._verdicts[node_id] = (NodeState.DISCONNECTED, "it is being stopped")
            self.mark_dirty([node_id])

    def on_probe_result(self, node_id: str, refused: bool, moment: Moment) -> None:
        """Mark the node Down if it refused the connection, or else probe it again with backoff."""
        missing = self._missing.get(node_id)
        if missing is None:
            return
        missing.is_probing = False
        if refused and moment.now >= missing.trusted_from and self._refused_connection_means_down():
            if missing.reason:
                why = f"its session ended ({missing.reason}) and it refuses connections"
            else:
                why = "it has no session and it refuses connections"
            self._set_verdict(node_id, NodeState.DOWN, why)
            return
        missing.probe_at = moment.now + missing.pause_s
        if refused:
            missing.probe_at = max(missing.probe_at, missing.trusted_from)
        missing.pause_s = min(missing.pause_s * 2, PROBE_MAX_S)

    def _refused_connection_means_down(self) -> bool:
        cluster = get_cluster(self.store)
        return cluster.death_is_down and not cluster.shutting_down

    def _set_verdict(self, node_id: str, state: NodeState, why: str) -> None:
        self._verdicts[node_id] = (state, why)
        if state is NodeState.DOWN:
            self._missing.pop(node_id, None)
            self._registered.pop(node_id, None)
            self.silence.forget(node_id)
        self.mark_dirty([node_id])

    def on_gap(self, now: float) -> None:
        """Restart all timeouts, because this process was suspended."""
        self.silence.on_gap(now)
        for missing in self._missing.values():
            missing.since = now

    # ---- decisions

    def take_due_probes(self, now: float) -> list[tuple[str, str]]:
        """Return the ID and address of each node to probe now. The caller passes each result to `on_probe_result`."""
        due: list[tuple[str, str]] = []
        if not self._refused_connection_means_down():
            return due
        for node_id, missing in self._missing.items():
            node = self.store.get(Node, node_id)
            if missing.is_probing or missing.probe_at is None or missing.probe_at > now:
                continue
            if node is None or not node.status.address:
                missing.probe_at = None
                continue
            missing.is_probing = True
            due.append((node_id, node.status.address))
        return due

    def step(self, moment: Moment) -> Iterator[Decision | None]:
        self._expire_heartbeats(moment)
        return super().step(moment)

    def _expire_heartbeats(self, moment: Moment) -> None:
        """Judge nodes as Down after too long a silence. Time without a quorum or in a shutdown does not count."""
        if moment.no_quorum_s > self._no_quorum_s:
            self.silence.discount(moment.no_quorum_s - self._no_quorum_s, moment.now)
            self._no_quorum_s = moment.no_quorum_s
        if is_shutting_down(self.store):
            if self.silence.deadline is not None and self.silence.deadline <= moment.now:
                self.silence.on_gap(moment.now)
            return
        for node_id, silent_s in self.silence.pop_expired(moment.now):
            self._set_verdict(node_id, NodeState.DOWN, f"no heartbeat for {silent_s:.1f} s")
            self.timed_out_nodes.append(node_id)

    @property
    def deadline(self) -> float | None:
        deadlines = [super().deadline, self.silence.deadline]
        if self._refused_connection_means_down():
            deadlines += [missing.probe_at for missing in self._missing.values() if not missing.is_probing]
        return min((when for when in deadlines if when is not None), default=None)

    def on_change(self, change: Change, moment: Moment) -> None:
        match change.after or change.before:
            case Node() as node if change.after is None:
                self._missing.pop(node.id, None)
                self._registered.pop(node.id, None)
                self._verdicts.pop(node.id, None)
                self.silence.forget(node.id)
            case Node() as node if change.before is None and node.id not in self._registered:
                self._expect_registration([node], moment)
            case Cluster():
                timeout_s = get_cluster(self.store).node_timeout_s
                for node_id in self._registered:
                    self.silence.start(node_id, moment.now, timeout_s)

    def rescan(self, moment: Moment) -> None:
        nodes = self.store.all(Node)
        self._expect_registration([node for node in nodes if not self._is_tracked(node.id)], moment)
        self.mark_dirty(node.id for node in nodes)

    def _is_tracked(self, node_id: str) -> bool:
        return node_id in self._registered or node_id in self._missing or node_id in self._verdicts

    def _expect_registration(self, nodes: Iterable[Node], moment: Moment) -> None:
        """Give unregistered nodes extra time to register with this new leader, and probe those that were connected."""
        timeout_s = NEW_LEADER_PATIENCE * get_cluster(self.store).node_timeout_s
        for node in nodes:
            if node.status.state is NodeState.DOWN:
                continue
            self.silence.start(node.id, moment.now, timeout_s)
            was_connected = node.status.state is not NodeState.UNKNOWN
            trusted_from = self._trust_refusals_from
            self._missing[node.id] = _MissingNode(moment.now, "", trusted_from, moment.now if was_connected else None)
            if was_connected:
                self.requeue_at(node.id, moment.now + UNKNOWN_AFTER_S)

    def decide(self, key: str, moment: Moment) -> Decision | None:
        node = self.store.get(Node, key)
        if node is None:
            self._verdicts.pop(key, None)
            return None
        verdict = self._verdicts.get(key)
        register = self._registered.get(key)
        if verdict is not None:
            state, why = verdict
            status = NodeStatus(state, why, node.status.address)
            if node.status.state is state:
                return None
            return self._write(attrs.evolve(node, status=status), node)
        if register is not None:
            return self._decide_ready(node, register)
        return self._decide_unknown(node, moment)

    def _decide_ready(self, node: Node, register: Register) -> Decision | None:
        """Return the decision that marks a registered node Ready with its address and description, unless it is so."""
        status = NodeStatus(NodeState.READY, "", register.address or node.status.address)
        if (node.status.state, node.status.address) == (status.state, status.address):
            status = node.status
        ready = attrs.evolve(node, status=status, description=register.description)
        return None if ready == node else self._write(ready, node)

    def _decide_unknown(self, node: Node, moment: Moment) -> Decision | None:
        """Return the decision that marks a Ready node Unknown, once it has had no session for `UNKNOWN_AFTER_S`."""
        missing = self._missing.get(node.id)
        if missing is None or node.status.state is not NodeState.READY or is_shutting_down(self.store):
            return None
        unknown_at = missing.since + UNKNOWN_AFTER_S
        if moment.now < unknown_at:
            self.requeue_at(node.id, unknown_at)
            return None
        why = f"its session ended: {missing.reason}" if missing.reason else "no heartbeat since the leader changed"
        status = NodeStatus(NodeState.UNKNOWN, why, node.status.address)
        return self._write(attrs.evolve(node, status=status), node)

    def _write(self, record: Node, node: Node) -> Decision:
        """Return the decision to update a node's record. It needs no event, because `store_events` logs the change."""
        return Decision((node.id,), (Update(record, version=node.version),))


@attrs.define(eq=False)
class _MissingNode:
    """A node that has no session, and the schedule for probing it."""

    since: float
    reason: str  # why its session ended; "" if it had none with this leader
    trusted_from: float  # a connection refused before this time is not evidence of death
    probe_at: float | None  # the time of the next probe, or None if there is none
    pause_s: float = PROBE_FIRST_S
    is_probing: bool = False
