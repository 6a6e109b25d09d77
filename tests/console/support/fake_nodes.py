"""The nodes of the scripted cluster: their state, and the observations that describe it."""

from collections.abc import Sequence

import attrs

from swarmtui.console.backend import Sink
from swarmtui.console.model.observations import EventSeen, HostSeen, MarkSeen, NodeLinked, RecordsSeen
from swarmtui.interpreter.answer import Answer
from swarmtui.objects.events import Event
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import AnyRecord, Cluster, Node, NodeStatus, Service, Task, TaskStatus
from swarmtui.objects.specs import (
    ContainerSpec,
    EndpointSpec,
    GlobalMode,
    NodeSpec,
    PortConfig,
    ReplicatedMode,
    RestartPolicy,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import Availability, NodeRole, NodeState, RestartCondition, TaskState
from swarmtui.wire.host_calls import FaultReport, HostReport, NodePower, Power, PublishedPort
from swarmtui.wire.node_calls import LinkFault, Mark, NodeReport, RecordsChanged

BEGAN = 1_751_371_267.0  # 12:01:07 UTC


@attrs.define
class FakeNode:
    name: str
    role: NodeRole
    power: Power = Power.RUNNING
    power_since: float = BEGAN - 500
    raft_role: str = "follower"
    term: int = 7
    log: dict[int, int] = attrs.field(factory=dict)
    commit: int = 0
    side: int = 0
    timer: float = 0.7

    @property
    def id(self) -> str:
        return f"{self.name}id"

    @property
    def last(self) -> int:
        return max(self.log, default=0)

    @property
    def lives(self) -> bool:
        return self.power is Power.RUNNING


def fake_manifest(managers: int = 5, workers: int = 2, name: str = "demo") -> Manifest:
    """Return a manifest with nodes n1, n2, …, the managers first."""
    nodes = tuple(
        NodeEntry(
            id=f"n{number}id",
            name=f"n{number}",
            role=NodeRole.MANAGER if number <= managers else NodeRole.WORKER,
            address=f"127.0.0.1:{7100 + number}",
        )
        for number in range(1, managers + workers + 1)
    )
    return Manifest(id="fake", name=name, profile="fast", created_at=BEGAN - 600, nodes=nodes)


def fake_services() -> tuple[Service, ...]:
    def service(name: str, mode: ReplicatedMode | GlobalMode, port: int = 0) -> Service:
        ports = EndpointSpec((PortConfig(port),)) if port else EndpointSpec()
        image = f"python:{name}"[:14]
        spec = ServiceSpec(
            name,
            mode=mode,
            endpoint_spec=ports,
            task_template=TaskSpec(ContainerSpec(image=image, args=("python", f"{name}.py"))),
        )
        return Service(id=f"{name}id", spec=spec, version=10, spec_version=10, created_at=BEGAN - 500)

    return (
        service("agent", GlobalMode()),
        service("flaky", ReplicatedMode(1)),
        service("ticker", ReplicatedMode(1)),
        service("web", ReplicatedMode(5), 8080),
    )


class ScriptedNodes:
    """The cluster's state. `now` is its clock.

    `silent` nodes are alive but do not respond, and `counted_down` nodes are alive but down according to the managers.
    """

    def __init__(
        self, manifest: Manifest | None = None, *, terms: Sequence[tuple[int, int]] = ((5, 129), (6, 140), (7, 148))
    ) -> None:
        self.manifest = manifest or fake_manifest()
        self.now = BEGAN
        self.nodes = {node.name: FakeNode(node.name, node.role) for node in self.manifest.nodes}
        self.managers = [member for member in self.nodes.values() if member.role is NodeRole.MANAGER]
        self.values: dict[str, str] | None = None  # of the key-value store; None if no manager answers a read
        self.followed_key = ""
        self.ran: list[tuple[str, ...]] = []
        self.answers: dict[str, Answer] = {}
        self.followed: list[tuple[str, str]] = []
        self.log_requests: list[tuple[str, int, int]] = []
        self.faults: list[FaultReport] = []
        self.tasks: dict[str, Task] = {}
        self.silent: set[str] = set()
        self.host_responds = True
        self.drained: set[str] = set()
        self.counted_down: set[str] = set()
        self._sink: Sink | None = None
        self._seq = 0
        self._serial = 0
        index = 1
        for term, last in terms:
            while index <= last:
                for member in self.managers:
                    member.log[index] = term
                index += 1
        for member in self.managers:
            member.term, member.commit = terms[-1][0], index - 1
        self.managers[0].raft_role = "leader"
        self.services = fake_services()
        self._place_all()

    def emit(self, observation: object) -> None:
        if self._sink is not None:
            self._sink(observation)  # type: ignore[arg-type]

    @property
    def leader(self) -> FakeNode | None:
        leaders = [member for member in self.managers if member.raft_role == "leader" and member.lives]
        return max(leaders, key=lambda member: member.term, default=None)

    def open(self) -> None:
        """Send the observations that a console receives when it connects."""
        for member in self.nodes.values():
            self.emit(NodeLinked(member.name, self.report(member)))
        self.emit_host_report()
        self.emit_records(reset=True)

    def emit_marks(self) -> None:
        for member in self.nodes.values():
            if member.lives and member.name not in self.silent:
                self.emit(MarkSeen(member.name, self.mark(member)))

    def reached_by(self, member: FakeNode) -> tuple[str, ...]:
        return tuple(
            other.id
            for other in self.managers
            if other.lives and other.side == member.side and other.name not in self.silent
        )

    def holds_quorum(self, member: FakeNode) -> bool:
        return member.raft_role == "leader" and len(self.reached_by(member)) > len(self.managers) // 2

    def mark(self, member: FakeNode) -> Mark:
        manager = member.role is NodeRole.MANAGER
        leads = member.raft_role == "leader"
        return Mark(
            node_id=member.id,
            time=self.now,
            raft_role=member.raft_role if manager else "",
            term=member.term if manager else 0,
            leader_id=self.leader.id if self.leader else "",
            last=member.last,
            commit=member.commit,
            applied=member.commit,
            first=1 if manager else 0,
            heard=self.reached_by(member) if leads else (member.id,),
            holds_quorum=self.holds_quorum(member),
            timer_left_s=None if leads or not manager else member.timer,
            timer_total_s=None if leads or not manager else 0.9,
        )

    def report(self, member: FakeNode) -> NodeReport:
        mark = self.mark(member)
        return NodeReport(
            node_id=member.id,
            name=member.name,
            address=next(node.address for node in self.manifest.nodes if node.name == member.name),
            pid=4000 + int(member.name[1:]),
            role=member.role.value,
            raft_role=mark.raft_role,
            term=mark.term,
            leader_id=mark.leader_id,
            vote="",
            first=mark.first,
            last=mark.last,
            commit=mark.commit,
            applied=mark.applied,
            snapshot=0,
            voters=tuple((other.id, other.name) for other in self.managers),
            heard=mark.heard,
            holds_quorum=mark.holds_quorum,
            timer_left_s=mark.timer_left_s,
            timer_total_s=mark.timer_total_s,
            leader_since=self.now - 134 if mark.raft_role == "leader" else None,
            peers=(),
            started_at=BEGAN - 500,
            election_timeout_s=0.5,
        )

    def event(self, node: str, kind: str, text: str, *, term: int = 0, index: int = 0, **data: object) -> None:
        self._seq += 1
        self.emit(EventSeen(Event(self.now, node, self._seq, kind, text, term, index, "", data)))

    def emit_host_report(self) -> None:
        if not self.host_responds:
            self.emit(HostSeen(None, "the host does not answer"))
            return
        nodes = tuple(
            NodePower(
                a.id, a.name, a.role.value, "", 4000 + int(a.name[1:]) if a.lives else 0, a.power, "", a.power_since
            )
            for a in self.nodes.values()
        )
        links = {
            member.id: tuple(
                LinkFault(other.id, cut_out=True, cut_in=True)
                for other in self.nodes.values()
                if other.side != member.side
            )
            for member in self.nodes.values()
        }
        report = HostReport(
            self.manifest.name,
            self.manifest.id,
            3999,
            nodes,
            tuple(self.faults),
            links,
            (PublishedPort(8080, "web", 5, listening=True),),
            ".",
        )
        self.emit(HostSeen(report))

    def emit_records(self, *, reset: bool = False) -> None:
        nodes = tuple(
            Node(
                id=member.id,
                spec=NodeSpec(
                    name=member.name,
                    role=member.role,
                    availability=Availability.DRAIN if member.name in self.drained else Availability.ACTIVE,
                ),
                status=NodeStatus(
                    NodeState.READY if member.lives and member.name not in self.counted_down else NodeState.DOWN
                ),
                role=member.role,
            )
            for member in self.nodes.values()
        )
        settings = Cluster(id=self.manifest.id, name=self.manifest.name)
        records: tuple[AnyRecord, ...] = (settings, *nodes, *self.services, *self.tasks.values())
        self.emit(RecordsSeen(self.managers[-1].name, RecordsChanged(self.managers[-1].commit, reset, records)))

    def _place_all(self) -> None:
        names = list(self.nodes)
        for name in names:
            self.place("agent", 0, name, BEGAN - 490)
        for slot in range(1, 6):
            self.place("web", slot, names[(slot - 1) % len(names)], BEGAN - 480 + slot)
        self.place("ticker", 1, names[-1], BEGAN - 470)
        self.place("flaky", 1, names[-2:][0], BEGAN - 31)

    def place(self, service: str, slot: int, node: str, since: float, state: TaskState = TaskState.RUNNING) -> Task:
        self._serial += 1
        wanted = next(one for one in self.services if one.name == service)
        task = Task(
            id=f"task{self._serial:04}",
            service_id=f"{service}id",
            service_name=service,
            slot=slot,
            spec=wanted.spec.task_template,
            service_spec_version=wanted.spec_version,
            node_id=f"{node}id" if node else "",
            status=TaskStatus(
                state, since, pid=5000 + self._serial, port=20_000 + self._serial if service == "web" else 0
            ),
            created_at=since,
            spec_version=self._serial,
        )
        self.tasks[task.id] = task
        return task

    def scale(self, name: str, replicas: int) -> None:
        """Change a service's replica count without creating tasks."""
        self.services = tuple(
            attrs.evolve(service, spec=attrs.evolve(service.spec, mode=ReplicatedMode(replicas)))
            if service.name == name
            else service
            for service in self.services
        )

    def end_without_restart(
        self, service_name: str, state: TaskState, error: str = "", exit_code: int | None = None
    ) -> None:
        """Give the service the restart condition `none`, and end its tasks."""
        service = next(service for service in self.services if service.name == service_name)
        template = attrs.evolve(service.spec.task_template, restart_policy=RestartPolicy(RestartCondition.NONE))
        changed = attrs.evolve(service, spec=attrs.evolve(service.spec, task_template=template))
        self.services = tuple(changed if other is service else other for other in self.services)
        for task in [task for task in self.tasks.values() if task.service_name == service_name]:
            self.change(attrs.evolve(task, spec=template, desired_state=TaskState.SHUTDOWN), state, error, exit_code)

    def change(self, task: Task, state: TaskState, error: str = "", exit_code: int | None = None) -> None:
        status = attrs.evolve(task.status, state=state, timestamp=self.now, error=error, exit_code=exit_code)
        self.tasks[task.id] = attrs.evolve(task, status=status)
