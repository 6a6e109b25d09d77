"""An in-memory cluster in virtual time: the real store and manager, with fake agents and no Raft.

Each proposal is applied at its own index, at once or, with `lag`, a few rounds later. Time jumps from deadline to
deadline. The invariants are checked after every transaction.
"""

import itertools
import random
from collections import deque
from collections.abc import Callable

import attrs

from swarmtui.manager.dispatcher.dispatcher import ConfirmLeadership, Probe, SendToAgent
from swarmtui.manager.driver import Batch
from swarmtui.manager.leadership import SessionBroken, SessionKey
from swarmtui.manager.manager import Manager
from swarmtui.manager.reconciler import Moment
from swarmtui.objects.dispatch import Assignment, Beat, Register, Registered, ReportReceived, SessionEnded, StatusReport
from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.health import HEALTHY_AFTER_S
from swarmtui.objects.node_states import is_down
from swarmtui.objects.operations import Advance, Create, Operation, Remove, Result, Transaction, Update, Verdict
from swarmtui.objects.records import Cluster, Move, Node, NodeDescription, NodeStatus, Service, Task, TaskStatus
from swarmtui.objects.specs import (
    ContainerSpec,
    Dependency,
    GlobalMode,
    HealthConfig,
    NodeSpec,
    Placement,
    ReplicatedMode,
    ResourceRequirements,
    Resources,
    RestartPolicy,
    ServiceSpec,
    TaskSpec,
    UpdateConfig,
)
from swarmtui.objects.states import Availability, NodeRole, NodeState, TaskCause, TaskState, UpdateOrder
from swarmtui.placement.rebalance import plan_moves
from swarmtui.store import Store
from swarmtui.store.validation import check

WALL = 1_700_000_000.0
BEAT_S = 1.0
ROUNDS_MAX = 20_000


@attrs.frozen
class Program:
    """How a service's program behaves on the fake nodes.

    It exits with `code` after `ends` seconds, or never. With `starts_s`, it becomes healthy only after that long.
    """

    ends: float | None = None
    code: int = 0
    rejected: bool = False
    has_failing_step: bool = False
    stop_s: float = 0.0
    starts_s: float = 0.0
    healthy_s: float | None = None  # the healthy time to report; None for the real one


@attrs.define
class Process:
    task: Task
    status: TaskStatus
    ends_at: float | None = None
    healthy_at: float | None = None
    up_since: float | None = None

    @property
    def passes_at(self) -> float | None:
        """When its monitor period ends, if one is running."""
        if self.up_since is None or not self.task.monitor_s or self.status.passed_monitor or self.status.error:
            return None
        return self.up_since + self.task.monitor_s if self.task.desired_state is TaskState.RUNNING else None

    @property
    def trial_ends_at(self) -> float | None:
        if self.up_since is None or not self.task.on_trial or self.status.passed_trial or self.status.error:
            return None
        return self.up_since + HEALTHY_AFTER_S


class FakeAgent:
    """Follows assignments in (term, index) order like the real agent, and reports every status."""

    def __init__(self, cluster: MiniCluster, node_id: str) -> None:
        self.cluster = cluster
        self.node_id = node_id
        self.alive = True
        self.paused = False
        self.session = ""
        self.applied_up_to = (0, 0)
        self.tasks: dict[str, Process] = {}
        self.inbox: deque[object] = deque()
        self.outbox: list[object] = []
        self.serial = 0
        self.beat_at: float | None = None
        self.reconnect_at: float | None = 0.0
        self.unreported: dict[str, None] = {}
        self.unacknowledged: dict[int, list[str]] = {}

    @property
    def key(self) -> SessionKey:
        return SessionKey(self.node_id, self.session, "n1")

    def running(self) -> list[Task]:
        states = (TaskState.STARTING, TaskState.RUNNING)
        return [process.task for process in self.tasks.values() if process.status.state in states]

    def set(self, process: Process, state: TaskState, **fields: object) -> None:
        wall = max(self.cluster.moment.wall, process.status.timestamp + 1e-6)
        process.status = attrs.evolve(process.status, state=state, timestamp=wall, message=state.word.lower(), **fields)
        if state is TaskState.RUNNING:
            process.up_since = self.cluster.now
        self.unreported[process.task.id] = None

    def act(self) -> bool:
        """Run one round and return whether anything happened."""
        if not self.alive or self.paused:
            return False
        now = self.cluster.now
        busy = False
        if not self.session and self.reconnect_at is not None and now >= self.reconnect_at:
            self.session = f"s{next(self.cluster.counter)}"
            self.reconnect_at = None
            self.unacknowledged.clear()
            self.cluster.send_to_manager(
                self, Register(self.node_id, self.session, self.cluster.description(self.node_id), "a:1")
            )
            busy = True
        while self.inbox:
            self.receive(self.inbox.popleft())
            busy = True
        for process in list(self.tasks.values()):
            busy |= self.advance(process, now)
        if self.unreported and self.beat_at is not None:
            self.serial += 1
            statuses = tuple((id, self.tasks[id].status) for id in self.unreported if id in self.tasks)
            self.unacknowledged[self.serial] = list(self.unreported)
            self.unreported.clear()
            self.cluster.send_to_manager(self, StatusReport(self.session, self.serial, statuses))
            busy = True
        if self.session and self.beat_at is not None and now >= self.beat_at:
            self.beat_at = now + BEAT_S
            self.cluster.send_to_manager(self, Beat(self.session))
        return busy

    def receive(self, message: object) -> None:
        match message:
            case Registered(session=session) if session == self.session:
                self.beat_at = self.cluster.now
                self.unreported = dict.fromkeys(self.tasks)
            case SessionEnded(session=session) if session == self.session:
                self.lose_session()
            case ReportReceived(session=session, serial=serial) if session == self.session:
                self.unacknowledged.pop(serial, None)
            case Assignment(session=session) if session == self.session:
                self.apply_assignment(message)

    def lose_session(self) -> None:
        self.session = ""
        self.beat_at = None
        self.reconnect_at = self.cluster.now + 0.1

    def apply_assignment(self, order: Assignment) -> None:
        if (order.term, order.index) < self.applied_up_to:
            return
        self.applied_up_to = (order.term, order.index)
        for task in order.tasks:
            known = self.tasks.get(task.id)
            if known is not None:
                known.task = attrs.evolve(task, desired_state=max(task.desired_state, known.task.desired_state))
            elif not task.status.state.is_terminal:
                self.tasks[task.id] = Process(task, task.status)
        gone = set(order.removed)
        if order.complete:
            gone |= set(self.tasks) - {task.id for task in order.tasks}
        for task_id in gone:
            self.tasks.pop(task_id, None)
            self.unreported.pop(task_id, None)

    def advance(self, process: Process, now: float) -> bool:
        state, desired = process.status.state, process.task.desired_state
        program = self.cluster.program_of(process.task)
        if state.is_terminal:
            return False
        if desired >= TaskState.SHUTDOWN:
            if state is TaskState.RUNNING and program.stop_s:
                if process.ends_at is None or process.ends_at > now + program.stop_s:
                    process.ends_at = now + program.stop_s
                if now < process.ends_at:
                    return False
            self.set(process, TaskState.SHUTDOWN)
        elif program.rejected and state < TaskState.READY:
            self.set(process, TaskState.REJECTED, error="no such program")
        elif state < TaskState.READY:
            self.set(process, TaskState.READY)
        elif state is TaskState.READY and desired >= TaskState.RUNNING and program.has_failing_step:
            self.set(process, TaskState.FAILED, error="pre_start[0] exited with code 1", cause=TaskCause.STEP_FAILED)
        elif state is TaskState.READY and desired >= TaskState.RUNNING:
            begun = TaskState.STARTING if program.starts_s else TaskState.RUNNING
            process.healthy_at = now + program.starts_s if program.starts_s else None
            self.set(process, begun, pid=next(self.cluster.counter), port=next(self.cluster.ports))
            process.ends_at = None if program.ends is None else now + program.ends
            self.cluster.check_one_process_a_slot(process.task)
        elif state >= TaskState.STARTING and process.ends_at is not None and now >= process.ends_at:
            ended = TaskState.FAILED if program.code else TaskState.COMPLETE
            lasted_s = 0.0 if process.up_since is None else now - process.up_since
            healthy_s = lasted_s if program.healthy_s is None else program.healthy_s
            self.set(process, ended, exit_code=program.code, healthy_s=healthy_s)
        elif state is TaskState.STARTING and now >= (process.healthy_at or 0.0):
            self.set(process, TaskState.RUNNING)
            process.healthy_at = None
        elif process.trial_ends_at is not None and now >= process.trial_ends_at:
            timestamp = process.status.timestamp + 1e-6
            process.status = attrs.evolve(process.status, timestamp=timestamp, passed_trial=True)
            self.unreported[process.task.id] = None
        elif process.passes_at is not None and now >= process.passes_at:
            timestamp = process.status.timestamp + 1e-6
            process.status = attrs.evolve(process.status, timestamp=timestamp, passed_monitor=True)
            self.unreported[process.task.id] = None
        else:
            return False
        return True

    @property
    def deadline(self) -> float | None:
        if not self.alive or self.paused:
            return None
        living = [process for process in self.tasks.values() if not process.status.state.is_terminal]
        times = [when for process in living for when in (process.ends_at, process.healthy_at, process.passes_at)]
        times += [process.trial_ends_at for process in living]
        return min((when for when in (self.beat_at, self.reconnect_at, *times) if when is not None), default=None)


class MiniCluster:
    def __init__(self, nodes: int = 3, *, seed: int | None = None, zones: str = "abc", **cluster: object) -> None:
        self.store = Store()
        self.now = 100.0
        self.counter = itertools.count(1)
        self.ports = itertools.count(20_000)
        self.random = random.Random(seed)
        self.lag = 0.0  # probability that a proposal waits another round
        self.programs: dict[str, Program] = {}
        self.logged: list[str] = []
        self.placed: list[tuple[str, str]] = []  # (task name, node)
        self.agents: dict[str, FakeAgent] = {}
        self.in_flight: deque[Batch] = deque()
        self.transactions: list[Transaction] = []
        self.resources = Resources(4_000_000_000, 8 << 30)
        self.overlap_allowed = False  # set for start-first updates and partitions
        self.drained_start_first = False
        self.mailbox: deque[tuple[SessionKey, object]] = deque()
        records: list[Operation] = [Create(Cluster(id="c", name="test", **cluster))]  # type: ignore[arg-type]
        records += [
            Create(self.make_node(f"n{number}", zones[(number - 1) % len(zones)])) for number in range(1, nodes + 1)
        ]
        self.apply(*records)
        self.term = 0
        self.lead()

    # ---- setup and changes

    def make_node(self, name: str, zone: str = "a", **spec: object) -> Node:
        self.agents[name] = FakeAgent(self, name)
        return Node(
            id=name,
            spec=NodeSpec(name=name, labels={"zone": zone}, role=NodeRole.MANAGER, **spec),  # type: ignore[arg-type]
            role=NodeRole.MANAGER,
            status=NodeStatus(NodeState.UNKNOWN, "", f"127.0.0.1:{7000 + int(name[1:])}"),
        )

    def add_node(self, name: str, zone: str = "a", **spec: object) -> None:
        self.apply(Create(self.make_node(name, zone, **spec)))

    def description(self, node_id: str) -> NodeDescription:
        return NodeDescription(hostname=node_id, os="linux", architecture="x86_64", resources=self.resources)

    def service(self, name: str = "web", replicas: int | None = 1, **options: object) -> Service:
        """Create a service, which is global if `replicas` is None."""
        self.apply(Create(Service(id=f"id-{name}", spec=make_spec(name, replicas, **options))))
        return self.store.get(Service, f"id-{name}")

    def respec(self, name: str = "web", replicas: int | None = 1, **options: object) -> None:
        service = self.store.get(Service, f"id-{name}")
        record = attrs.evolve(service, spec=make_spec(name, replicas, **options))
        self.apply(Update(record, spec_version=service.spec_version))

    def scale(self, name: str, replicas: int) -> None:
        service = self.store.get(Service, f"id-{name}")
        spec = attrs.evolve(service.spec, mode=ReplicatedMode(replicas))
        self.apply(Update(attrs.evolve(service, spec=spec), spec_version=service.spec_version))

    def remove_service(self, name: str) -> None:
        self.apply(Remove(Service.TABLE, f"id-{name}"))

    def edit_node(self, name: str, **spec: object) -> None:
        node = self.store.get(Node, name)
        record = attrs.evolve(node, spec=attrs.evolve(node.spec, **spec))
        self.apply(Update(record, spec_version=node.spec_version))

    def drain(self, name: str, order: UpdateOrder = UpdateOrder.STOP_FIRST) -> None:
        if order is UpdateOrder.START_FIRST:
            self.overlap_allowed = self.drained_start_first = True
        self.edit_node(name, availability=Availability.DRAIN, drain_order=order)

    def rebalance(self, name: str) -> tuple[Move, ...]:
        service = self.store.get(Service, f"id-{name}")
        moves = plan_moves(service, self.store.all(Node), self.store.tasks(), self.moment.wall)
        self.apply(Update(attrs.evolve(service, moves=moves), version=service.version))
        return moves

    def activate(self, name: str) -> None:
        self.edit_node(name, availability=Availability.ACTIVE)

    def edit_cluster(self, **fields: object) -> None:
        cluster = self.store.get(Cluster, "c")
        self.apply(Update(attrs.evolve(cluster, **fields), version=cluster.version))

    def kill(self, name: str) -> None:
        """Simulate SIGKILL: the node's tasks die, its session breaks and it refuses connections."""
        agent = self.agents[name]
        agent.alive = False
        for process in agent.tasks.values():
            if not process.status.state.is_terminal:
                process.status = attrs.evolve(
                    process.status,
                    state=TaskState.FAILED,
                    error="node was restarted",
                    timestamp=self.moment.wall,
                    exit_code=None,
                )
        self.break_session(name)

    def break_session(self, name: str, reason: str = "the connection ended", is_stopping: bool = False) -> None:
        agent = self.agents[name]
        if agent.session:
            self.mailbox.append((agent.key, SessionBroken(reason, is_stopping)))
            agent.lose_session()

    def start(self, name: str) -> None:
        agent = self.agents[name]
        agent.alive = True
        agent.inbox.clear()
        agent.reconnect_at = self.now

    def pause(self, name: str) -> None:
        self.agents[name].paused = True

    def resume(self, name: str) -> None:
        self.agents[name].paused = False

    def program_of(self, task: Task) -> Program:
        """Return the program for the task's service and first argument (`web new`), or else for its service."""
        name = task.service_name
        version = self.programs.get(" ".join((name, *task.spec.container_spec.args[:1])))
        return version or self.programs.get(name) or Program()

    # ---- leadership

    @property
    def moment(self) -> Moment:
        return Moment(self.now, WALL + self.now)

    def lead(self, **options: object) -> None:
        """Replace the manager as a new leader would, after applying the old leader's pending proposals."""
        while self.in_flight:
            self.commit(self.in_flight.popleft().transaction)
        if self.term:
            self.manager.close()
        self.term += 1
        self.mailbox.clear()
        self.manager = Manager(
            self.store,
            term=self.term,
            new_id=lambda: f"id{next(self.counter):06d}",
            moment=self.moment,
            wake=lambda: None,
            **options,  # type: ignore[arg-type]
        )
        for agent in self.agents.values():
            if agent.session:
                agent.lose_session()

    def send_to_manager(self, agent: FakeAgent, message: object) -> None:
        self.mailbox.append((agent.key, message))

    # ---- the log

    def apply(self, *operations: Operation) -> Result:
        result = self.commit(Transaction(operations))
        assert result.verdict is Verdict.DONE, result
        return result

    def commit(self, transaction: Transaction) -> Result:
        fault = check(transaction)
        assert fault is None, fault
        data = encode_transactions([codec.encode(transaction)], WALL + self.now)
        (result,) = self.store.apply(self.store.index + 1, max(self.store.term, 1), data)
        self.transactions.append(transaction)
        self.check_slots(transaction)
        if result.verdict is Verdict.DONE:
            self.record_history(transaction)
        return result

    def record_history(self, transaction: Transaction) -> None:
        for operation in transaction.operations:
            match operation:
                case Update(Node() as node):
                    self.logged.append(f"{node.name} {node.status.state}: {node.status.message}")
                case (
                    Advance(node_id=str(node_id))
                    | Advance(status=TaskStatus(state=TaskState.ASSIGNED), node_id=node_id)
                ):
                    task = self.store.get(Task, operation.task_id)
                    if task is not None:
                        self.placed.append((task.name, node_id or task.node_id))

    # ---- running

    def round(self) -> bool:
        """Run the manager and the agents once without advancing time. Return whether anything happened."""
        busy = False
        for batch in self.manager.reconcile(self.moment):
            self.in_flight.append(batch)
            busy = True
        while self.in_flight and self.random.random() >= self.lag:
            batch = self.in_flight.popleft()
            result = self.commit(batch.transaction)
            self.manager.on_outcome(batch, result.verdict, self.moment)
            busy = True
        busy |= bool(self.in_flight)
        for effect in self.manager.effects(self.moment):
            busy = True
            match effect:
                case SendToAgent(key, message):
                    agent = self.agents.get(key.node_id)
                    if agent is not None and agent.session == key.session and agent.alive:
                        agent.inbox.append(message)
                case ConfirmLeadership(keys):
                    self.manager.dispatcher.on_leadership_confirmed(keys)
                case Probe(node_id, _):
                    self.manager.health.on_probe_result(node_id, not self.agents[node_id].alive, self.moment)
        self.logged += [logged.text for logged in self.manager.take_narrations()]
        for agent in self.agents.values():
            busy |= agent.act()
        while self.mailbox:
            key, message = self.mailbox.popleft()
            busy |= self.manager.feed(key, message, self.moment)  # type: ignore[arg-type]
        return busy

    def settle(self) -> None:
        """Run rounds until nothing more happens at the current time."""
        for _ in range(ROUNDS_MAX):
            if not self.round():
                return
        raise AssertionError("the cluster does not come to rest")

    def run(self, seconds: float) -> None:
        """Advance the time by `seconds`."""
        end = self.now + seconds
        while True:
            self.settle()
            times = [self.manager.deadline, self.manager.health.deadline, *(a.deadline for a in self.agents.values())]
            upcoming = [when for when in times if when is not None]
            following = min(upcoming, default=float("inf"))
            if following > end:
                self.now = end
                self.settle()
                return
            self.now = max(following, self.now + 1e-4)

    def run_until(self, condition: Callable[[], bool], limit_s: float = 120.0) -> float:
        """Advance the time until the condition holds, and return the seconds that took."""
        began = self.now
        while not condition():
            assert self.now < began + limit_s, "waited in vain"
            self.run(0.01)
        return self.now - began

    # ---- queries

    def tasks(self, name: str = "web") -> list[Task]:
        tasks = self.store.tasks(service_id=f"id-{name}")
        return sorted(tasks, key=lambda task: (task.slot, task.node_id if not task.slot else "", task.spec_version))

    def running(self, name: str = "web") -> list[Task]:
        """Return the tasks that are reported as running and meant to run, on nodes that are not Down."""
        return [
            task
            for task in self.tasks(name)
            if task.status.state is TaskState.RUNNING
            and task.desired_state is TaskState.RUNNING
            and not is_down(self.store.get(Node, task.node_id))
        ]

    def on(self, node: str, name: str = "web") -> list[Task]:
        return [task for task in self.running(name) if task.node_id == node]

    def spread(self, name: str = "web") -> dict[str, int]:
        return {node: len(self.on(node, name)) for node in self.agents}

    # ---- invariants

    def check_slots(self, transaction: Transaction) -> None:
        """Assert that no slot has two runnable tasks, except with start-first."""
        if self.drained_start_first:
            return
        for operation in transaction.operations:
            if not isinstance(operation, Create | Advance):
                continue
            id = operation.record.id if isinstance(operation, Create) else operation.task_id
            task = self.store.get(Task, id)
            service = None if task is None else self.store.get(Service, task.service_id)
            if task is None or service is None or service.spec.update_config.order is UpdateOrder.START_FIRST:
                continue
            if task.slot:
                rivals = self.store.tasks(service_id=task.service_id, slot=task.slot)
            else:
                rivals = self.store.tasks(service_id=task.service_id, node_id=task.node_id)
            runnable = [rival.id for rival in rivals if rival.desired_state <= TaskState.RUNNING]
            assert len(runnable) <= 1, f"{task.name} has {runnable}"

    def check_one_process_a_slot(self, task: Task) -> None:
        if self.overlap_allowed:
            return
        alive = [
            other.id
            for agent in self.agents.values()
            if agent.alive and not agent.paused
            for other in agent.running()
            if other.service_id == task.service_id
            and other.slot == task.slot
            and (task.slot or other.node_id == task.node_id)
        ]
        assert len(alive) == 1, f"{task.name} runs {len(alive)} times"


def make_spec(
    name: str,
    replicas: int | None,
    *,
    args: tuple[str, ...] = ("sleep", "inf"),
    constraints: tuple[str, ...] = (),
    spread: tuple[str, ...] = (),
    max_per_node: int = 0,
    cpus: float = 0.0,
    restart: RestartPolicy | None = None,
    update: UpdateConfig | None = None,
    force: int = 0,
    depends_on: tuple[Dependency, ...] = (),
    health: bool = False,
) -> ServiceSpec:
    return ServiceSpec(
        name=name,
        depends_on=depends_on,
        mode=GlobalMode() if replicas is None else ReplicatedMode(replicas),
        task_template=TaskSpec(
            container_spec=ContainerSpec(
                image="x:1", args=args, healthcheck=HealthConfig(("TCP",)) if health else None
            ),
            placement=Placement(constraints, spread, max_per_node),
            resources=ResourceRequirements(reservations=Resources(nano_cpus=int(cpus * 1e9))),
            restart_policy=restart or RestartPolicy(),
            force_update=force,
        ),
        update_config=update or UpdateConfig(),
    )
