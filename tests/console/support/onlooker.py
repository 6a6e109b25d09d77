"""Feeds the console's model from a simulated cluster, over delayed and unreliable connections, and checks its picture.

Each node has its own ordered connection. Records come from the manager that the console would choose, and an optional
host reports processes and cut links.

The simulator's true state is sampled fifty times a second. A claim in the picture may be outdated by the maximum
reporting delay, but must have been true within that time. "Unknown" is always accepted.
"""

import random
from collections import deque
from collections.abc import Callable
from itertools import takewhile
from typing import NoReturn

import attrs

from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.live.records_follower import best_records_source, should_switch_source
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.fold import Model
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import (
    HostSeen,
    LogSeen,
    MarkSeen,
    NodeLinked,
    NodeLost,
    NodesSeen,
    RecordsSeen,
)
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.view import View
from swarmtui.node.reporting.events import Events
from swarmtui.node.reporting.log_lines import log_lines
from swarmtui.node.reporting.observers import IDLE_MARK_INTERVAL_S, MARK_INTERVAL_S, Observers
from swarmtui.node.reporting.record_steps import all_records, latest_changes
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.membership import majority
from swarmtui.objects.states import NodeRole
from swarmtui.raft.effects import Role
from swarmtui.raft.status import Status
from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.nodes.machine import StoreMachine
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.scheduling.state import WALL_TIME_AT_START
from swarmtui.store import Resync, Watch
from swarmtui.wire.host_calls import HostReport, NodePower, Power
from swarmtui.wire.node_calls import LinkFault, Mark, NodeReport
from tests.console.support.raft_rules import forbidden_statements, frame_of

SAMPLE_S = 0.02
BRIEF_S = 0.002
CHECK_INTERVAL_S = 0.1
HOST_S = 0.5
LOG_S = 0.15
RECORDS_S = 0.05
LATE_MAX_S = 0.15  # the longest delay on a connection
REDIAL_S = 0.3
ROWS = 20  # visible log rows

REPORT_DELAY_S = LATE_MAX_S + MARK_INTERVAL_S + 0.1  # the longest delay until a reported change reaches the model
SILENCE_S = 2.5 + REPORT_DELAY_S  # how long a silent node keeps its last condition
TASKS_S = 5.0  # the time within which a stable leader learns every task's state


@attrs.frozen
class Truth:
    """The simulator's state at one moment.

    `leads` has each leader's term, `reaches` its two-way connections, and `writes` the leaders that could commit.
    `doubts` are leaders that have not heard from a majority recently, even if only because a connection was reset.
    """

    time: float
    runs: frozenset[str]
    lives: frozenset[str]  # including paused nodes
    leads: dict[str, int]
    reaches: dict[str, frozenset[str]]
    writes: frozenset[str]
    doubts: frozenset[str]
    tasks: frozenset[str]


class FalseClaim(AssertionError):
    """The picture makes a false claim."""


class Connection:
    """The observer's connection to one node. It delivers in order, with a random delay."""

    def __init__(self, onlooker: Onlooker, node: SimulatedNode) -> None:
        self.onlooker, self.node = onlooker, node
        self.number = 0  # incremented on each connect and break, which discards items in flight
        self.is_open = self.is_closed = False
        self.incarnation = 0
        self.arrives = 0.0
        self.previous: Mark | None = None
        self.voters: tuple[object, ...] = ()
        self.sent_at = -1.0
        self.is_due = False
        self.observing = Observers(node.id, Events(node.id), self.status)

    def status(self) -> Status | None:
        core = self.node.core
        return None if core is None else core.status(self.node.clock.time)

    def send(self, observation: object) -> None:
        cluster = self.onlooker.cluster
        self.arrives = max(self.arrives, cluster.now + self.onlooker.rng.uniform(0.0005, self.onlooker.late_s))
        cluster.at(self.arrives, self._arrive, self.number, observation)

    def _arrive(self, number: int, observation: object) -> None:
        if number == self.number:
            self.onlooker.receive(self.node.id, observation)

    def dial(self) -> None:
        """Try to connect. A dead node refuses, and a paused one does not respond."""
        node, later = self.node, self.onlooker.cluster.after
        if self.is_open or self.is_closed:
            return
        if node.core is None:
            self.onlooker.receive(node.id, NodeLost(node.id, "connection refused", refused=True))
            later(REDIAL_S, self.dial)
        elif node.paused_since is not None:
            later(REDIAL_S, self.dial)
        else:
            self.is_open, self.incarnation, self.previous = True, node.incarnation, None
            self.number += 1
            self.send(NodeLinked(node.id, self.report()))
            self.send_mark()

    def break_(self) -> None:
        """Close the connection and schedule a reconnect."""
        if self.is_open:
            self.is_open = False
            self.number += 1
            self.onlooker.receive(self.node.id, NodeLost(self.node.id, "connection closed"))
            self.onlooker.cluster.after(self.onlooker.rng.uniform(0.01, REDIAL_S), self.dial)

    def close(self) -> None:
        """Close the connection permanently."""
        self.is_open, self.is_closed = False, True
        self.number += 1

    def on_activity(self) -> None:
        """Schedule a mark after activity on the node, at most one per MARK_INTERVAL_S."""
        if self.is_open and not self.is_due:
            self.is_due = True
            self.onlooker.cluster.at(max(self.onlooker.cluster.now, self.sent_at + MARK_INTERVAL_S), self.send_mark)

    def send_mark(self) -> None:
        self.is_due = False
        if not self.is_open or not self.node.is_running or self.node.incarnation != self.incarnation:
            return
        mark = attrs.evolve(self.observing.mark(self.previous), time=self.onlooker.wall)
        self.previous, self.sent_at = mark, self.onlooker.cluster.now
        core = self.node.core
        # The console refetches the report on a membership event.
        if core is not None and core.members.current.voters != self.voters:
            self.voters = core.members.current.voters
            self.send(NodeLinked(self.node.id, self.report()))
        self.send(MarkSeen(self.node.id, mark))
        self.onlooker.cluster.after(IDLE_MARK_INTERVAL_S, self._quiet, self.sent_at)

    def _quiet(self, sent_at: float) -> None:
        if sent_at == self.sent_at:
            self.send_mark()

    def report(self) -> NodeReport:
        status = self.status()
        assert status is not None
        mark = self.observing.mark()
        return NodeReport(
            node_id=self.node.id, name=self.node.id, address="", pid=self.incarnation, role="manager", vote="",
            raft_role=mark.raft_role, term=mark.term, leader_id=mark.leader_id, first=mark.first, last=mark.last,
            commit=mark.commit, applied=mark.applied, snapshot=0,
            voters=tuple((v.id, v.name) for v in status.configuration.voters),
            heard=mark.heard, holds_quorum=mark.holds_quorum, timer_left_s=mark.timer_left_s,
            timer_total_s=mark.timer_total_s, leader_since=None, peers=(), started_at=WALL_TIME_AT_START,
            election_timeout_s=0.5,
        )  # fmt: skip


class Onlooker:
    """The observer, to be created before the cluster runs. With `has_host`, it also receives reports of faults."""

    def __init__(self, cluster: SimulatedCluster, *, has_host: bool, late_s: float) -> None:
        self.cluster = cluster
        self.has_host, self.late_s = has_host, late_s
        self.rng = random.Random(f"onlooker {cluster.seed}")
        self.model = Model(
            Manifest(id="sim", name="sim", profile="fast", created_at=WALL_TIME_AT_START, nodes=self._entries())
        )
        self.connections = {name: Connection(self, node) for name, node in cluster.nodes.items()}
        self.marks: dict[str, tuple[Mark, float]] = {}
        self.history: deque[Truth] = deque(maxlen=round(TASKS_S / BRIEF_S))
        self.source = ""
        self.watch: Watch | None = None
        self.checks = 0
        self.gaps = True  # whether connections to healthy nodes break at random
        cluster.hooks.after_step.append(self._on_activity)

    @property
    def wall(self) -> float:
        return WALL_TIME_AT_START + self.cluster.now

    def begin(self) -> None:
        for connection in self.connections.values():
            connection.dial()
        for every_s, act in (
            (SAMPLE_S, self._sample),
            (0.25, self._sync_nodes),
            (CHECK_INTERVAL_S, self.check_snapshot),
            (LOG_S, self._ask_logs),
            (RECORDS_S, self._records),
            (0.7, self._gap),
            *(((HOST_S, self._host),) if self.has_host else ()),
        ):
            self._repeat(every_s, act)

    def _repeat(self, every_s: float, act: Callable[[], None]) -> None:
        act()
        self.cluster.after(every_s, self._repeat, every_s, act)

    def receive(self, name: str, observation: object) -> None:
        if isinstance(observation, MarkSeen):
            self.marks[name] = observation.mark, self.cluster.now
        self.model.apply_observation(observation, self.wall)  # type: ignore[arg-type]

    # ---- what it is told ----

    def _entries(self) -> tuple[NodeEntry, ...]:
        """Return the nodes that have not been removed."""
        members = [node for node in self.cluster.nodes.values() if not node.is_retired]
        return tuple(NodeEntry(id=node.id, name=node.id, role=NodeRole.MANAGER, address="") for node in members)

    def _sync_nodes(self) -> None:
        """Open and close connections for nodes that joined or left."""
        entries = self._entries()
        names = {entry.name for entry in entries}
        for name in self.connections.keys() - names:
            self.connections.pop(name).close()
            self.marks.pop(name, None)
        for name in sorted(names - self.connections.keys()):
            self.connections[name] = Connection(self, self.cluster.nodes[name])
            self.connections[name].dial()
        if names != set(self.model.nodes):
            self.receive("", NodesSeen(entries))

    def _on_activity(self, node: SimulatedNode) -> None:
        """Handle activity on a node. Leaders are sampled more often, because their state can change between samples."""
        if node.id in self.connections:
            self.connections[node.id].on_activity()
        is_due = bool(self.history) and self.cluster.now - self.history[-1].time > BRIEF_S
        if is_due and node.core is not None and node.core.role.kind is Role.LEADER:
            self._sample()

    def _sample(self) -> None:
        nodes, cuts = self.cluster.nodes, self.cluster.network.cuts
        runs = frozenset(name for name, node in nodes.items() if node.is_running)
        leads = {
            name: node.core.term for name, node in nodes.items() if node.core and node.core.role.kind is Role.LEADER
        }
        reaches = {
            name: frozenset(other for other in runs if (name, other) not in cuts and (other, name) not in cuts)
            for name in leads
            if name in runs
        }
        agents = self.cluster.scheduling.agents.values()
        writes = frozenset(
            name for name in reaches if (core := nodes[name].core) and core.members.quorum.is_reached_by(reaches[name])
        )
        doubts = frozenset(
            name
            for name in reaches
            if (core := nodes[name].core)
            and not core.members.quorum.is_reached_by(core.role.replication.responsive_voters(core.options.silence_s))
        )
        tasks = frozenset(task.id for agent in agents if agent.node.is_running for task in agent.running_tasks())
        lives = frozenset(name for name, node in nodes.items() if node.core is not None)
        self.history.append(Truth(self.cluster.now, runs, lives, leads, reaches, writes, doubts, tasks))
        for connection in self.connections.values():
            if connection.is_open and connection.incarnation != connection.node.incarnation:
                connection.break_()

    def _gap(self) -> None:
        if self.gaps and self.rng.random() < 0.3:
            self.connections[self.rng.choice(list(self.connections))].break_()

    def _host(self) -> None:
        nodes = self.cluster.nodes.values()
        powers = []
        for node in nodes:
            power = (
                Power.EXITED if node.core is None else Power.PAUSED if node.paused_since is not None else Power.RUNNING
            )
            powers.append(NodePower(node.id, node.id, "manager", "", node.incarnation, power, "", self.wall))
        links = {
            node.id: tuple(
                LinkFault(target, cut_out=True) for source, target in self.cluster.network.cuts if source == node.id
            )
            for node in nodes
        }
        report = HostReport("sim", "sim", 1, tuple(powers), (), links, (), "")
        self.cluster.after(self.rng.uniform(0.001, self.late_s), self.receive, "", HostSeen(report))

    def _ask_logs(self) -> None:
        """Fetch the log rows that the console would show."""
        for name, first, last in self.model.log.tail_ranges(list(self.connections), 40):
            connection, core = self.connections[name], self.cluster.nodes[name].core
            machine = self.cluster.nodes[name].machine
            if connection.is_open and core is not None and isinstance(machine, StoreMachine):
                connection.send(LogSeen(name, log_lines(core, machine.store, first, last, core.log.commit)))

    def _records(self) -> None:
        """Stream records from the manager that the console would choose, switching when it would."""
        marks = {name: mark for name, (mark, heard) in self.marks.items() if self.cluster.now - heard < 2.5}
        best, here = best_records_source(marks), self.connections.get(self.source)
        if (
            here is None
            or not here.is_open
            or (best != self.source and should_switch_source(marks.get(self.source), marks.get(best)))
        ):
            self.source, self.watch = best, None
            here = self.connections.get(best)
        if (
            here is None
            or not here.is_open
            or not here.node.is_running
            or not isinstance(here.node.machine, StoreMachine)
        ):
            return
        store, tables = here.node.machine.store, frozenset(("cluster", "node", "service", "task"))
        changes = self.watch.take() if self.watch is not None and self.watch_store is store else Resync(0, "begun")
        if isinstance(changes, Resync):
            self.watch, self.watch_store = store.watch(tables=tables), store
            answers = all_records(store, tables, "")
        else:
            answers = list(latest_changes(changes, store.index)) if changes else []
        for answer in answers:
            here.send(RecordsSeen(here.node.id, answer))

    # ---- what it says, and what is so ----

    def since(self, seconds: float) -> list[Truth]:
        """Return the samples of the last `seconds`, newest first."""
        begin = self.cluster.now - seconds - SAMPLE_S
        return list(takewhile(lambda truth: truth.time >= begin, reversed(self.history)))

    def check_snapshot(self) -> None:
        """Take one picture and check it against the true state."""
        self.checks += 1
        self._sample()  # the picture may include changes since the last sample
        snapshot = self.model.snapshot(self.wall)
        self._check_leader(snapshot)
        self._check_nodes(snapshot)
        self._check_log(snapshot)
        self._check_tasks(snapshot)
        self._check_frame(snapshot)

    def fail(self, claim: str, snapshot: ClusterSnapshot) -> NoReturn:
        told = {node.name: node.condition.name for node in snapshot.nodes}
        raise FalseClaim(f"{claim}; it says {snapshot.quorum}, {snapshot.leadership}, {told}; so is {self.history[-1]}")

    def _check_leader(self, snapshot: ClusterSnapshot) -> None:
        lead, quorum = snapshot.leadership, snapshot.quorum
        if lead.name and self.cluster.observer.leaders.get(lead.term) != lead.name:
            self.fail("never led that term", snapshot)
        if quorum.held:
            # A paused leader sends nothing, so its loss is noticed only later.
            silent = self.since(SILENCE_S)
            stands_still = any(lead.name in truth.lives and lead.name not in truth.runs for truth in silent)
            silence_s = self.cluster.parameters.options.silence_s
            window = silent if stands_still else self.since(silence_s + REPORT_DELAY_S + 0.1)
            if not any(lead.name in truth.writes for truth in window):
                self.fail("it could not write", snapshot)
            if not snapshot.reachable <= frozenset().union(*(truth.reaches.get(lead.name, ()) for truth in window)):
                self.fail("counts whom the leader does not reach", snapshot)
            if quorum.up != len(snapshot.reachable):
                self.fail("counts others than it names", snapshot)
        elif quorum.health.stops_writes:
            window = self.since(2 * REPORT_DELAY_S + HOST_S)
            for name in self.connections:
                # Reports of different ages can combine into a state that never existed, so require one stable majority.
                steady = frozenset.intersection(*(truth.reaches.get(name, frozenset()) for truth in window))
                could_write = all(name in truth.writes - truth.doubts for truth in window)
                if could_write and len(steady) >= majority(quorum.voters):
                    self.fail(f"{name} could write all the time", snapshot)

    def _check_nodes(self, snapshot: ClusterSnapshot) -> None:
        window = self.since(SILENCE_S)
        for node in snapshot.nodes:
            name, condition = node.name, node.condition
            if condition.is_responding and not any(name in truth.runs for truth in window):
                self.fail(f"{name} does not run", snapshot)
            if condition.is_dead and all(name in truth.lives for truth in window):
                self.fail(f"{name} is not dead", snapshot)
            if condition is NodeCondition.PAUSED and all(
                name in truth.runs or name not in truth.lives for truth in window
            ):
                self.fail(f"{name} is not paused", snapshot)

    def _check_log(self, snapshot: ClusterSnapshot) -> None:
        names, observer = tuple(self.connections), self.cluster.observer
        book = self.model.log
        for row in book.rows(names, snapshot.voters, snapshot.leadership.name, book.last_index, ROWS):
            if row.committed and row.index > observer.last_committed_index:
                self.fail(f"{row} is not committed", snapshot)
            if (committed := observer.committed.get(row.index)) is None:
                continue
            if row.committed and row.term not in (None, committed.term):
                self.fail(f"{row} is another entry than the committed one", snapshot)
            for name, cell in zip(names, row.cells, strict=True):
                if cell.committed and cell.term not in (None, committed.term):
                    self.fail(f"{name} holds another entry at {row.index} than {cell}", snapshot)

    def _check_frame(self, snapshot: ClusterSnapshot) -> None:
        """Check that the drawn frame obeys Raft, and that every filled box is really committed."""
        view = View(snapshot, self.model.log, (), self.model.output, snapshot.now)
        figure, committed = log_figure(view, 76, 8), self.cluster.observer.committed
        for statement in forbidden_statements(frame_of(view), snapshot.voters):
            self.fail(statement, snapshot)
        for row in figure.rows:
            for index, box in zip(figure.indexes, row.boxes, strict=True):
                if box.entry is EntryState.COMMITTED and index > self.cluster.observer.last_committed_index:
                    self.fail(f"entry {index} is not committed", snapshot)
                is_the_committed_one = index in committed and committed[index].term == box.term
                if box.entry is EntryState.CONFLICTING and is_the_committed_one:
                    self.fail(f"entry {index} of term {box.term} will not be overwritten", snapshot)

    def _check_tasks(self, snapshot: ClusterSnapshot) -> None:
        """Check that no exited task is shown as running, provided that the leader has been stable for TASKS_S."""
        if self.cluster.now < TASKS_S or not snapshot.quorum.held:
            return
        name, term, window = snapshot.leadership.name, snapshot.leadership.term, self.since(TASKS_S)
        if all(truth.leads.get(name) == term and name in truth.writes for truth in window):
            ever = frozenset().union(*(truth.tasks for truth in window))
            for task in snapshot.tasks:
                if task.is_running and task.id not in ever:
                    self.fail(f"{task.name} on {task.node} does not run", snapshot)
