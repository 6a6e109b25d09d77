"""A seeded run of real Raft cores under random faults, and what a console would receive of it.

The fault table and its events are the host's own. Each stream (a node, the host's events, its reports, the records)
keeps its order but is delayed on its own, sometimes by seconds, so the streams overtake each other.
"""

import random
from collections import Counter

import attrs

from swarmtui.console.history.reorder_buffer import TimedObservation
from swarmtui.console.model.observations import EventSeen, HostSeen, MarkSeen, NodeLost, Observation, RecordsSeen
from swarmtui.host.fault_events import fault_events
from swarmtui.host.faults import FaultTable
from swarmtui.node.reporting.refusals import note_data, role_data
from swarmtui.objects.events import Event
from swarmtui.objects.faults.fault_kinds import FaultKind, traits_of
from swarmtui.objects.faults.traffic import End, EndKind, TrafficRule
from swarmtui.objects.records import Node
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import Availability, NodeRole
from swarmtui.raft.effects import Narrate, Role, RoleChanged
from swarmtui.raft.inputs import CampaignAsked, Received, TransferAsked
from swarmtui.raft.messages import VoteReply, VoteRequest
from swarmtui.raft.options import RaftOptions
from swarmtui.sim.hardware.disk import CrashKind
from swarmtui.sim.nodes import testbed
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.parameters import Parameters
from swarmtui.wire.host_calls import HostReport, NodePower, Power
from swarmtui.wire.node_calls import Mark, RecordsChanged
from tests.console.support.fake_nodes import BEGAN, fake_manifest

OPTIONS = RaftOptions(heartbeat_s=0.25, election_timeout_s=1.0)
REPORT_EVERY_S = 1.0
LATE_S_MAX = 2.0
QUIET_START_S, ORDERS = 3.0, 5
WEB_AND_DB = TrafficRule(((End(EndKind.SERVICE, "web"),), (End(EndKind.SERVICE, "db"),)))
POWERS = {FaultKind.KILL: Power.KILLED, FaultKind.STOP: Power.STOPPED, FaultKind.PAUSE: Power.PAUSED}


class SimulatedRun(testbed.Testbed):
    """`stream` is what the console received. The other results are the truth, which it never sees."""

    def __init__(self, seed: int) -> None:
        self.dice = random.Random(seed)
        size = self.dice.choice((3, 3, 5))
        self.stream: list[TimedObservation] = []
        self.happened: list[tuple[float, str, str]] = []  # time, subject (may be empty) and what
        self.leaders: dict[int, tuple[str, float]] = {}  # name and time, by term
        self.received: Counter[tuple[str, str, str]] = Counter()  # by source, target and the diagram's word
        self.fault_spans: dict[int, list[float]] = {}  # when each began and, if it did, ended
        self.manifest = fake_manifest(size, 0)
        self.names = [node.name for node in self.manifest.nodes]
        self._table = FaultTable(tuple(self.names))
        self._powers = dict.fromkeys(self.names, (Power.RUNNING, BEGAN))
        self._records = {name: self._record(name, Availability.ACTIVE, BEGAN) for name in self.names}
        self._late_share = self.dice.choice((0.0, 0.05, 0.3))
        self._arrivals: dict[str, float] = {}
        self._marks: dict[str, Mark] = {}
        self._seq = 0
        super().__init__(seed, Parameters(nodes=size, options=OPTIONS), None)
        self.hooks.after_step.append(self._send_mark)
        self._run()

    @property
    def wall(self) -> float:
        return BEGAN + self.now

    def _run(self) -> None:
        for name, node in self.nodes.items():
            node.start()
            self._tell_of_power(name)
        self.nodes["n1"].feed(CampaignAsked())
        self._send("records", RecordsSeen("n1", RecordsChanged(1, True, tuple(self._records.values()))))
        self._report_regularly()
        self.run_until(QUIET_START_S)
        for _ in range(ORDERS):
            self._give_order()
            self.run_until(self.now + self.dice.choice((0.01, 0.2, 0.6, 1.5, 3.0)))
        self.run_until(self.now + 3.0)
        self.stream.sort(key=lambda timed: timed[0])

    # ---- what the console receives ----

    def _send(self, stream: str, observation: Observation) -> None:
        is_late = self.dice.random() < self._late_share
        delay_s = self.dice.uniform(0.0005, LATE_S_MAX if is_late else 0.02)
        self._arrivals[stream] = max(self._arrivals.get(stream, 0.0), self.wall + delay_s)
        self.stream.append((self._arrivals[stream], observation))

    def _emit(self, stream: str, kind: str, text: str, data: dict, term: int = 0, object: str = "") -> None:  # noqa: A002
        self._seq += 1
        self._send(stream, EventSeen(Event(self.wall, stream, self._seq, kind, text, term, 0, object, data)))
        if stream == "host":
            self.after(self._arrivals[stream] - self.wall, self._send_report)  # an event makes the console ask

    def _report_regularly(self) -> None:
        self._send_report()
        self._marks.clear()
        for node in self.nodes.values():
            self._send_mark(node)
        self.after(REPORT_EVERY_S, self._report_regularly)

    def _send_report(self) -> None:
        nodes = tuple(
            NodePower(f"{name}id", name, "manager", "", 0, power, "", since)
            for name, (power, since) in self._powers.items()
        )
        links = self._table.link_faults_by_node({name: f"{name}id" for name in self.names})
        self._send("reports", HostSeen(HostReport("demo", "fake", 1, nodes, self._table.reports(), links, (), ".")))

    def _send_mark(self, node: SimulatedNode) -> None:
        if node.core is None or not node.is_running:
            return
        status = node.core.status(node.clock.time)
        heard, leader = tuple(f"{name}id" for name in status.heard), status.leader and f"{status.leader}id"
        log = status.last, status.commit, status.applied, status.first
        mark = Mark(
            f"{node.id}id", 0, str(status.role), status.term, leader, *log, heard, status.holds_quorum, None, None
        )
        if mark != self._marks.get(node.id):
            self._marks[node.id] = mark
            self._send(node.id, MarkSeen(node.id, attrs.evolve(mark, time=self.wall)))

    def note(self, node: str, what: str, detail: object) -> None:
        match detail:
            case RoleChanged(role=role, term=term):
                self._emit(node, "election", f"{node} {role}", role_data(detail, []).as_dict(), term)
                if role is Role.LEADER:
                    self.leaders[term] = node, self.wall
            case Narrate(topic="election"):
                self._emit(node, "election", str(detail), note_data(detail).as_dict(), detail.term)
            case Received(VoteRequest(source=source, pre=pre)):
                self.received[source, node, "PreVote" if pre else "RequestVote"] += 1
            case Received(VoteReply(source=source, pre=pre, granted=granted)):
                self.received[source, node, f"{'pre-' * pre}vote {'granted' if granted else 'refused:'}"] += 1

    # ---- what the user does ----

    def _give_order(self) -> None:
        dice, table, now = self.dice, self._table, self.wall
        running = [name for name, node in self.nodes.items() if node.is_running]
        one, other = dice.sample(self.names, 2)
        match dice.choice(["power"] * 4 + ["heal", "undo"] * 2 + ["partition", "cut", "services", "other", "other"]):
            case "power":
                kind = dice.choice(list(POWERS))
                up = [name for name, node in self.nodes.items() if node.core is not None]
                for name in dice.sample(up, min(len(up), dice.choice((1, 1, 2, 3)))):
                    if self._powers[name][0] is not POWERS[kind]:
                        self._happen(name, POWERS[kind].value)
                        self._set_table(self._table.add_power_fault(kind, name, self.wall, order=f"order {now}"))
                        self._set_power(name, POWERS[kind])
                        self.run_until(self.now + dice.choice((0.002, 0.05, 0.5)))
            case "heal":
                self._end_faults(table.heal())
            case "undo" if table.faults:
                self._end_faults(table.undo())
            case "partition":
                self._happen(one, "cut off")
                self._set_table(table.partition([[one]], now))
            case "cut":
                self._begin_fault(table.cut(one, other, now, one_way=dice.random() < 0.6))
            case "services":
                self._begin_fault(table.add_traffic_fault(WEB_AND_DB, now))
            case _ if running:
                self._give_other_order(dice.choice(running))

    def _give_other_order(self, name: str) -> None:
        match self.dice.choice(("exit", "transfer", "drain", "pause", "resume")):
            case "exit":
                self._happen(name, "exited unexpectedly")
                self._set_power(name, Power.EXITED)
            case "transfer":
                if self.leader is not None and self.leader.is_running:
                    self.leader.feed(TransferAsked(0, name))
            case "drain":
                drains = self._records[name].spec.availability is Availability.ACTIVE
                self._happen(name, "drained" if drains else "no longer drained")
                wanted = Availability.DRAIN if drains else Availability.ACTIVE
                self._records[name] = self._record(name, wanted, self.wall)
                self._send("records", RecordsSeen("n1", RecordsChanged(1 + self._seq, False, (self._records[name],))))
            case signal:
                self._happen("web.1", f"{signal}d")
                self._emit(name, "fault", f"{signal} web.1", {"signal": signal, "task": "web.1"}, object="task")

    @staticmethod
    def _record(name: str, availability: Availability, now: float) -> Node:
        spec = NodeSpec(name=name, role=NodeRole.MANAGER, availability=availability)
        return Node(id=f"{name}id", spec=spec, role=NodeRole.MANAGER, updated_at=now)

    def _happen(self, subject: str, what: str) -> None:
        self.happened.append((self.wall, subject, what))

    def _begin_fault(self, table: FaultTable) -> None:
        self._happen("", table.faults[-1].text)
        self._set_table(table)

    def _end_faults(self, table: FaultTable) -> None:
        ended = self._table.ended_faults(table)
        self._set_table(table)
        for fault in ended:
            if not traits_of(fault.kind).is_power:
                self._happen("", f"healed {fault.text}")
                if fault.wires and not any(other.wires for other in table.faults):
                    self._happen("", "network healed")
        for fault in ended:
            if traits_of(fault.kind).is_power:
                self._happen(fault.nodes[0], "resumed" if fault.kind is FaultKind.PAUSE else "started")
                self._set_power(fault.nodes[0], Power.RUNNING)

    def _set_table(self, table: FaultTable) -> None:
        before, self._table = self._table, table
        for text, data in fault_events(before, table):
            self.fault_spans.setdefault(data.id, []).append(self.wall)
            self._emit("host", "fault", text, data.as_dict())
        wires = (wire for fault in table.faults for wire in fault.wires)
        self.network.cuts = {(wire.source, wire.target) for wire in wires if wire.cut_out}

    def _set_power(self, name: str, power: Power) -> None:
        node = self.nodes[name]
        self._powers[name] = power, self.wall
        self._tell_of_power(name)
        if power is Power.PAUSED:
            node.paused_since = self.now
        elif power is not Power.RUNNING:
            node.crash(CrashKind.KILLED)
            self._send(name, NodeLost(name, "connection refused", refused=True))
        else:
            self._marks.pop(name, None)
            node.start() if node.core is None else node.resume()

    def _tell_of_power(self, name: str) -> None:
        power = self._powers[name][0].value
        self._emit("host", "host", f"{name} is {power}", {"node": name, "power": power})
