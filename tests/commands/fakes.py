"""An in-process fake of the client's `Cluster`, backed by the real store."""

import contextlib
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from pathlib import Path
from typing import Any

import attrs

from swarmtui.client.errors import ClientError, Conflict, NoQuorum, NotReached, Refused
from swarmtui.client.nodes import Nodes
from swarmtui.client.tasks import TaskLine
from swarmtui.client.verdict.fresh_checks import recheck_unhealthy
from swarmtui.commands.framework.effects import TargetView
from swarmtui.health.managers.assessment import Quorum
from swarmtui.health.managers.partitions import cut_pairs, sorted_pairs
from swarmtui.health.status import ClusterStatus, service_status
from swarmtui.health.status import NodeStatus as NodeRow
from swarmtui.objects.counting import down_nodes, task_counts
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.events import Event
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.operations import Advance, Create, Operation, Put, Remove, Result, Transaction, Update, Verdict
from swarmtui.objects.records import (
    TABLES,
    Cluster,
    KeyValue,
    Node,
    NodeDescription,
    NodeStatus,
    Service,
    Task,
    TaskStatus,
)
from swarmtui.objects.specs import NodeSpec, ReplicatedMode
from swarmtui.objects.states import NodeRole, NodeState, TaskState
from swarmtui.store.store import Store
from swarmtui.stretched_clock import StretchedClock
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import (
    Consistency,
    Done,
    GetStatus,
    ListRecords,
    LogLine,
    LogLines,
    LogRange,
    MayLeave,
    NodeReport,
    Records,
    TakeSnapshot,
    TransferLeadership,
)
from swarmtui.wire.task_calls import OutputLine, OutputLines, SignalTask, TaskOutput
from tests.commands.fake_answers import NOW, entry
from tests.commands.fake_host import FakeHost


class FakeKeys:
    def __init__(self, cluster: FakeCluster) -> None:
        self._cluster = cluster
        self.changes: list[Any] = []

    async def get(self, key: str, *, consistency: Consistency = Consistency.LINEARIZABLE) -> KeyValue | None:
        self._cluster.check(asks_quorum=consistency is not Consistency.STALE)
        return self._cluster.store.get(KeyValue, key)

    async def put(self, key: str, value: bytes) -> int:
        return (await self._cluster.transact(Transaction((Put(key, value),)))).index

    async def cas(self, key: str, expected: int, value: bytes) -> int:
        return (await self._cluster.transact(Transaction((Put(key, value, expected),)))).index

    async def delete(self, key: str) -> None:
        await self._cluster.transact(Transaction((Remove("kv", key),)))

    async def list(
        self, prefix: str = "", *, consistency: Consistency = Consistency.LINEARIZABLE
    ) -> Sequence[KeyValue]:
        return self._cluster.store.keys(prefix)

    async def names(self, prefix: str = "", *, consistency: Consistency = Consistency.LINEARIZABLE) -> Sequence[str]:
        return [key.id for key in self._cluster.store.keys(prefix)]

    async def watch(self, prefix: str = "", *, after: int = 0) -> AsyncIterator[Any]:
        for change in self.changes:
            if change.version > after:
                yield change


class FakeTasks:
    def __init__(self, cluster: FakeCluster) -> None:
        self._cluster = cluster

    async def list(self) -> Sequence[Task]:
        return tuple(self._cluster.store.all(Task))

    async def output(self, task_id: str, *, tail: int, hide_credentials: bool = False) -> AsyncIterator[TaskLine]:
        for line in self._cluster.outputs.get(task_id, ())[-tail:]:
            yield TaskLine(self._cluster.store.get(Task, task_id), line)


class FakeCluster:
    """By default, three managers and a worker. Tests set `play` to simulate the managers' reaction to each write."""

    def __init__(self, directory: Path, managers: int = 3, workers: int = 1) -> None:
        entries = [entry(number) for number in range(1, managers + 1)]
        entries += [entry(number, NodeRole.WORKER) for number in range(managers + 1, managers + workers + 1)]
        self.directory = directory
        self.manifest = Manifest(
            id="cluster0".ljust(25, "0"), name="dev", profile="fast", created_at=NOW, nodes=tuple(entries)
        )
        self.store = Store()
        self.clock = StretchedClock()
        self.kv = FakeKeys(self)
        self.host = FakeHost(self)
        self.nodes = Nodes(self)  # type: ignore[arg-type]
        self.tasks = FakeTasks(self)
        self.running = True
        self.stale = False
        self.fails: Exception | None = None
        self.leader: str | None = "n1"
        self.states: dict[str, str] = {}
        self.faults: list[str] = []
        self.off: set[str] = set()
        self.may_not_leave = ""
        self.outputs: dict[str, tuple[OutputLine, ...]] = {}
        self.asked: list[tuple[str, Any]] = []
        self.answers: dict[type, Any] = {}
        self.log: list[LogLine] = []
        self.recent: list[Event] = []
        self.transactions: list[Transaction] = []
        self.disks: dict[str, str] = {}  # why a node's disk refuses writes
        self.play: Callable[[FakeCluster], None] = lambda cluster: None
        self._create_nodes()

    # ------------------------------------------------------------------------------------------------ what tests set up

    def write(self, *operations: Operation) -> Result:
        data = encode_transactions([encode(Transaction(operations))], NOW)
        return self.store.apply(self.store.index + 1, 7, data)[0]

    def service(self, name: str) -> Service:
        service = self.store.by_name(Service, name)
        assert service is not None
        return service

    def find_node(self, name: str) -> Node | None:
        return next((node for node in self.store.all(Node) if node.name == name), None)

    async def view(self) -> TargetView:
        store = self.store
        return TargetView(
            await self.status(), tuple(store.all(Node)), tuple(store.all(Service)), tuple(store.all(Task))
        )

    def add_service(self, service: Service) -> Service:
        self.write(Create(service))
        found = self.store.get(Service, service.id)
        assert found is not None
        return found

    def add_task(self, task: Task) -> Task:
        self.write(Create(task))
        found = self.store.get(Task, task.id)
        assert found is not None
        return found

    def run_services(self) -> None:
        """Simulate the managers: give every service its running tasks, placed round-robin."""
        for service in self.store.all(Service):
            wanted = (
                service.spec.mode.replicas
                if isinstance(service.spec.mode, ReplicatedMode)
                else len(self.manifest.nodes)
            )
            wanted = 0 if service.stopped else wanted
            template, ports = service.spec.task_template, service.spec.endpoint_spec.ports
            old = self.store.tasks(service_id=service.id)
            for task in old:
                if (task.spec, task.ports) != (template, ports) or task.slot > wanted:
                    self.write(Remove("task", task.id))
            taken = {task.slot for task in self.store.tasks(service_id=service.id)}
            for slot in range(1, wanted + 1):
                if slot in taken:
                    continue
                node = self.manifest.nodes[(slot - 1) % len(self.manifest.nodes)]
                number = self.store.index + 1
                self.write(
                    Create(
                        Task(
                            id=f"task{number}".ljust(25, "x"),
                            service_id=service.id,
                            service_name=service.name,
                            slot=slot,
                            node_id=node.id,
                            spec=template,
                            ports=ports,
                            status=TaskStatus(
                                TaskState.RUNNING, timestamp=NOW - 180, pid=4000 + number, port=20000 + slot
                            ),
                        )
                    )
                )

    def run_services_once(self, state: TaskState, error: str = "") -> None:
        """Simulate the managers for tasks that end in this state and are not restarted."""
        self.run_services()
        for task in self.store.tasks():
            if task.status.state is TaskState.RUNNING:
                status = attrs.evolve(task.status, state=state, error=error, pid=0)
                self.write(Advance(task.id, status, TaskState.SHUTDOWN))

    def _create_nodes(self) -> None:
        self.write(Create(Cluster(id=self.manifest.id, name="dev")))
        for node in self.manifest.nodes:
            spec = NodeSpec(name=node.name, labels=node.labels, role=node.role, availability=node.availability)
            description = NodeDescription(hostname=node.name, os="linux", architecture="x86_64", engine_version="0.1.0")
            status = NodeStatus(NodeState.READY, address=node.address)
            self.write(Create(Node(id=node.id, spec=spec, description=description, status=status, role=node.role)))

    def keep_roles(self) -> None:
        """Simulate the role manager: give each node its desired role, and make it ready unless it is off."""
        for node in self.store.all(Node):
            entry = self.manifest.node(node.id)
            if entry is None:
                continue
            status = node.status if node.name in self.off else attrs.evolve(node.status, state=NodeState.READY)
            kept = attrs.evolve(node, role=node.spec.role, status=status)
            if kept != node:
                self.write(Update(kept, version=node.version))
            self.manifest = self.manifest.with_node(attrs.evolve(entry, role=node.spec.role))

    def turn_off(self, name: str) -> None:
        """Kill a node and mark it as down."""
        self.off.add(name)
        self.states[name] = "down"
        self.host.powers[name] = (Power.KILLED, "")
        node = next(node for node in self.store.all(Node) if node.name == name)
        down = attrs.evolve(node, status=NodeStatus(NodeState.DOWN, address=node.status.address))
        self.write(Update(down, version=node.version))

    def check(self, asks_quorum: bool = True) -> None:
        if self.fails is not None and asks_quorum:
            raise self.fails

    # -------------------------------------------------------------------------------------------------- as the client

    async def status_with_sources(self):
        status, records, host = await self.status(), None, None
        with contextlib.suppress(ClientError):
            records = await self.records("node", "service", "task")
            host = await self.host.report()
        return status, records, host

    async def status(self) -> ClusterStatus:
        rows = []
        for node in self.manifest.nodes:
            default = "worker" if node.role is NodeRole.WORKER else "leader" if node.name == self.leader else "follower"
            stored = self.store.get(Node, node.id) or Node(id=node.id, spec=NodeSpec())
            rows.append(
                NodeRow(
                    node.name,
                    node.id,
                    node.address,
                    100,
                    node.role.value,
                    self.states.get(node.name, default),
                    7,
                    412,
                    412,
                    412,
                    stored.spec.availability.value,
                    stored.status.state.value,
                    self.disks.get(node.name, ""),
                )
            )
        voters = len(self.manifest.managers)
        up = sum(row.state in ("leader", "follower", "candidate") for row in rows if row.role == "manager")
        needed = voters // 2 + 1
        tasks, down = self.store.all(Task), down_nodes(self.store.all(Node))
        return ClusterStatus(
            self.manifest.id,
            self.manifest.name,
            7,
            self.leader,
            Quorum(voters, needed, up, up >= needed and self.leader is not None),
            self.stale,
            tuple(rows),
            tuple(service_status(service, tasks, down) for service in self.store.all(Service)),
            task_counts(tasks, down),
            tuple(self.faults),
            cuts=sorted_pairs(cut_pairs(self.host.links, {row.id: row.name for row in rows}, (), 0.0)),
        )

    async def records(
        self,
        *tables: str,
        consistency: Consistency = Consistency.VIEW,
        service_id: str = "",
        node_id: str = "",
    ) -> Records:
        found: list[Any] = []
        for table in tables:
            is_tasks = table == Task.TABLE
            found += (
                self.store.tasks(service_id=service_id or None, node_id=node_id or None)
                if is_tasks
                else self.store.all(TABLES[table])
            )
        if self.stale and consistency is Consistency.LINEARIZABLE:
            raise NoQuorum(1, 2, 3)
        answering = self.manifest.node(self.leader or "n1")
        return Records(self.store.index, 7, self.stale, tuple(found), node=answering.id if answering else "")

    async def transact(self, transaction: Transaction) -> Result:
        self.check()
        self.transactions.append(transaction)
        data = encode_transactions([encode(transaction)], NOW)
        result = self.store.apply(self.store.index + 1, 7, data)[0]
        if result.verdict is Verdict.CONFLICT:
            raise Conflict(result.expected, result.found, result.text)
        if result.verdict is not Verdict.DONE:
            raise Refused(result.verdict, result.text)
        self.play(self)
        return result

    async def ask(self, node: str, call: Any) -> Any:
        self.asked.append((node, call))
        if type(call) in self.answers:
            answer = self.answers[type(call)]
            if isinstance(answer, Exception):
                raise answer
            return answer
        match call:
            case LogRange():
                lines = [line for line in self.log if call.first <= line.index <= call.last]
                ends = [line.index for line in self.log] or [0]
                return LogLines(tuple(lines), ends[0], ends[-1], ends[-1])
            case GetStatus():
                return self._report(node)
            case ListRecords():
                return await self.records(*call.tables, consistency=call.consistency)
            case MayLeave():
                return Done(refused=self.may_not_leave)
            case SignalTask() | TransferLeadership() | TakeSnapshot():
                return Done()
        raise AssertionError(f"nobody answers {call}")

    async def report(self, node: str, timeout_s: float = 0.3) -> NodeReport | None:
        power, _ = self.host.powers.get(node, (Power.RUNNING, ""))
        return self._report(node) if power is Power.RUNNING and self.states.get(node) != "down" else None

    def _report(self, name: str) -> NodeReport:
        node = self.manifest.node(name)
        assert node is not None
        if self.states.get(name) == "down":
            raise NotReached(name, "connection refused", refused=True)
        voters = tuple((manager.id, manager.name) for manager in self.manifest.managers)
        role = "leader" if name == self.leader else "follower"
        leader = self.manifest.nodes[0].id
        return NodeReport(
            node.id, name, node.address, 100, "manager", role, 7, leader, leader, 1, 412, 412, 412, 0, voters,
            tuple(id for id, _ in voters), role == "leader", None, None, None, (), NOW, 0.5,
        )  # fmt: skip

    async def wait_for_change(self, after_index: int) -> None:
        """Its tasks advance only when they are read, so a change is always due."""

    async def recheck_unhealthy(self, tasks: Iterable[Task]) -> bool:
        return await recheck_unhealthy(self, tasks)

    async def stream(self, node: str, call: Any) -> AsyncIterator[Any]:
        assert isinstance(call, TaskOutput)
        if call.task_id not in self.outputs:
            yield OutputLines(call.task_id, (), "nothing was written")
            return
        lines = self.outputs[call.task_id][-call.tail :]
        yield OutputLines(call.task_id, tuple(line for line in lines if line.time >= call.since))

    async def events(
        self, *, since: float | None = None, until: float | None = None, follow: bool = True
    ) -> AsyncIterator[Event]:
        for event in self.recent:
            if (since is None or event.time >= since) and (until is None or event.time <= until):
                yield event
