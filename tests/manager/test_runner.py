"""The manager running in trio, with a fake leadership and fake sessions."""

from functools import partial
from typing import Any

import pytest
import trio
import trio.testing

from swarmtui.manager.leadership import OutcomeUnknown, ProposalRefused, SessionBroken, SessionKey
from swarmtui.manager.runner import run_manager
from swarmtui.objects.dispatch import Assignment, Register, Registered, ReportReceived, StatusReport
from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.operations import Create, Result, Transaction
from swarmtui.objects.records import Cluster, Node, NodeDescription, Service, Task, TaskStatus
from swarmtui.objects.states import NodeRole, NodeState, TaskState
from swarmtui.store import Store
from tests.manager.minicluster import make_spec
from tests.support import waiting

MANIFEST = Manifest(
    id="c",
    name="test",
    profile="fast",
    created_at=0.0,
    nodes=tuple(NodeEntry(id=f"id-n{i}", name=f"n{i}", role=NodeRole.MANAGER, address=f"a:{i}") for i in (1, 2)),
)


class FakeLeadership:
    """Applies proposals in order, after a short delay.

    Each of `faults` is raised by one proposal, and says whether that is applied anyway. With `faults_late`, it is
    applied just before the next one.
    """

    term = 1

    def __init__(self) -> None:
        self.store = Store()
        self.faults: list[tuple[Exception, bool]] = []
        self.faults_late = False
        self.late: list[Transaction] = []
        self.told: list[str] = []
        self.rounds = 0

    def commit(self, transaction: Transaction) -> Result:
        data = encode_transactions([codec.encode(transaction)], self.wall_time())
        (result,) = self.store.apply(self.store.index + 1, 1, data)
        return result

    async def propose(self, transaction: Transaction) -> Result:
        fault, applied = self.faults.pop(0) if self.faults else (None, True)
        if fault is not None and self.faults_late:
            self.late.append(transaction)
            raise fault
        if applied:
            await trio.sleep(0.002)
            while self.late:
                self.commit(self.late.pop(0))
            result = self.commit(transaction)
        if fault is not None:
            raise fault
        return result

    async def confirm_leadership(self) -> None:
        await trio.sleep(0.002)
        self.rounds += 1

    def no_quorum_s(self) -> float:
        return 0.0

    def narrate(self, kind: str, text: str, **_: Any) -> None:
        self.told.append(text)

    def now(self) -> float:
        return trio.current_time()

    def wall_time(self) -> float:
        return 1e9 + trio.current_time()

    def new_id(self) -> str:
        return new_id()


class FakePort:
    def __init__(self) -> None:
        self.send_in, self.incoming = trio.open_memory_channel[Any](100)
        self.sent: list[tuple[SessionKey, Any]] = []
        self.refusing: set[str] = set()

    def send(self, key: SessionKey, message: Any) -> None:
        self.sent.append((key, message))

    async def probe(self, node_id: str, address: str) -> bool:
        await trio.sleep(0.001)
        return node_id in self.refusing

    def got(self, kind: type) -> list[Any]:
        return [message for _, message in self.sent if isinstance(message, kind)]


until = partial(waiting.until, timeout_s=30)


async def test_the_manager_creates_the_cluster_runs_a_task_and_detects_a_dead_node(
    autojump_clock: trio.testing.MockClock,
) -> None:
    leadership, port = FakeLeadership(), FakePort()
    _, gaps = trio.open_memory_channel[float](1)
    leadership.faults = [
        (ProposalRefused("no quorum"), False),
        (OutcomeUnknown("who knows"), True),
        (OutcomeUnknown("who knows"), False),
    ]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: run_manager(leadership, port, gaps, manifest=MANIFEST))
        await until(lambda: leadership.store.count(Node) == 2)
        assert leadership.store.get(Cluster, "c") is not None

        key = SessionKey("id-n1", "s1", "n2")
        await port.send_in.send((key, Register("id-n1", "s1", NodeDescription("n1"), "a:1")))
        await until(lambda: leadership.store.get(Node, "id-n1").status.state is NodeState.READY)
        await until(lambda: port.got(Assignment))
        assert port.got(Registered)[0].term == 1
        assert port.got(Assignment)[0].complete
        assert leadership.rounds == 1

        leadership.commit(Transaction((Create(Service(id="web", spec=make_spec("web", 1))),)))
        await until(lambda: len(port.got(Assignment)) == 2)
        (task,) = port.got(Assignment)[1].tasks
        status = TaskStatus(TaskState.RUNNING, leadership.wall_time(), "running", pid=7)
        await port.send_in.send((key, StatusReport("s1", 1, ((task.id, status),))))
        await until(lambda: port.got(ReportReceived))
        assert leadership.store.get(Task, task.id).status.pid == 7

        port.refusing.add("id-n1")
        await port.send_in.send((key, SessionBroken("reset by peer")))
        await until(lambda: leadership.store.get(Node, "id-n1").status.state is NodeState.DOWN)
        why = leadership.store.get(Node, "id-n1").status.message
        assert why == "its session ended (reset by peer) and it refuses connections"
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("late", [False, True])
async def test_an_unknown_outcome_that_was_applied_after_all_is_not_repeated(
    autojump_clock: trio.testing.MockClock, late: bool
) -> None:
    leadership, port = FakeLeadership(), FakePort()
    _, gaps = trio.open_memory_channel[float](1)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: run_manager(leadership, port, gaps, manifest=MANIFEST))
        await until(lambda: leadership.store.count(Node) == 2)
        await trio.sleep(1)
        leadership.faults = [(OutcomeUnknown("slow"), True)] * 3
        leadership.faults_late = late
        leadership.commit(Transaction((Create(Service(id="web", spec=make_spec("web", 3))),)))
        await trio.sleep(10)
        assert [task.slot for task in leadership.store.tasks()] == [1, 2, 3]
        nursery.cancel_scope.cancel()


async def test_an_idle_manager_does_not_poll(autojump_clock: trio.testing.MockClock) -> None:
    """Once every node is Down, the only deadline is a day away."""
    leadership, port = FakeLeadership(), FakePort()
    _, gaps = trio.open_memory_channel[float](1)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: run_manager(leadership, port, gaps, manifest=MANIFEST))
        await trio.sleep(20)
        assert [node.status.state for node in leadership.store.all(Node)] == [NodeState.DOWN] * 2
        looks = 0
        wall = leadership.wall_time

        def counted() -> float:
            nonlocal looks
            looks += 1
            return wall()

        leadership.wall_time = counted  # type: ignore[method-assign]
        await trio.sleep(3600)
        assert looks == 0
        nursery.cancel_scope.cancel()


async def test_queued_agent_messages_are_handled_in_one_batch(autojump_clock: trio.testing.MockClock) -> None:
    """Otherwise heartbeats would queue up on a busy leader until their nodes were marked Down."""
    leadership, port = FakeLeadership(), FakePort()
    _, gaps = trio.open_memory_channel[float](1)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: run_manager(leadership, port, gaps, manifest=MANIFEST))
        await until(lambda: leadership.store.count(Node) == 2)
        await trio.testing.wait_all_tasks_blocked()
        for _ in range(100):
            port.send_in.send_nowait((SessionKey("id-n1", "s1", "n2"), StatusReport("s1", 1, ())))
        for _ in range(5):
            await trio.lowlevel.checkpoint()
        assert len(port.sent) == 100
        nursery.cancel_scope.cancel()
