"""A fake cluster in one process, with real TLS, real RPC and the real store, but no Raft.

A test can make each node dead, unresponsive, unresponsive to one kind of call, or the leader. All managers share one
store, to which writes are applied immediately.
"""

import contextlib
import os
import time
from collections import Counter
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import attrs
import trio

from swarmtui.client import Cluster, NotReached, connect
from swarmtui.datadir.host_info import HostInfo, lock_inode, write_info
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.node.reporting.events import Events
from swarmtui.node.reporting.observers import Observers
from swarmtui.objects.encoding.codec import encode, encode_json
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.events import Event
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.operations import Create, Transaction, Verdict
from swarmtui.objects.records import TABLES, KeyValue, Node, NodeStatus
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import NodeRole, NodeState
from swarmtui.store import Store
from swarmtui.wire.authority import Authority
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import load_credentials, preload_credentials
from swarmtui.wire.connection import Connection
from swarmtui.wire.host_calls import FaultReport, GetHost, HostReport, NodePower, Power, ReadJournal
from swarmtui.wire.key_calls import Attest, Attestation, GetKeys, KeyRows
from swarmtui.wire.listener import serve
from swarmtui.wire.node_calls import (
    Consistency,
    Done,
    Fate,
    GetKey,
    GetStatus,
    ListRecords,
    Mark,
    NodeReport,
    Observe,
    Outcome,
    Propose,
    Proposed,
    Records,
    StatePiece,
    StreamState,
    WatchRecords,
)
from swarmtui.wire.responder import answer_calls
from swarmtui.wire.rpc import CallRejected
from swarmtui.wire.rules import NOT_A_MANAGER
from swarmtui.wire.task_calls import OutputLine, OutputLines, TaskOutput
from tests.support import waiting
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE_S

MANAGERS = ("n1", "n2", "n3", "n4", "n5")

_issued: dict[tuple, bytes] = {}  # cached, because issuing certificates takes a third of a test's time

until = partial(waiting.until, settle=True)


def node_id(name: str) -> str:
    return name.ljust(25, "0")


def register_as_host(directory: Path, address: str) -> None:
    """Register this process as the host of the cluster in `directory`."""
    (directory / LOCK_NAME).touch()
    write_info(Layout(directory), HostInfo.for_process(address, ProcessName.of(os.getpid()), lock_inode(directory)))


class FakeNode:
    """A node whose attributes determine its answers."""

    def __init__(self, world: FakeSwarm, entry: NodeEntry, pem: Path) -> None:
        self.world = world
        self.entry = entry
        self.credentials = load_credentials(pem, world.ca)
        self.role = "follower" if entry.role is NodeRole.MANAGER else ""
        self.term = 3
        self.started_at = 1.0
        self.heard: tuple[str, ...] = MANAGERS
        self.index = 0  # its applied index; 0 means the store's
        self.stale = False  # no quorum confirms its reads
        self.write_outcome: Outcome | None = None  # its answer to every write
        self.lost_answers = 0  # how many more writes it applies without answering
        self.disk = ""  # why its disk rejects writes
        self.lost = ""  # the `lost` field of the last Propose
        self.ignores: tuple[type, ...] = ()  # call types that it never answers
        self.refuses: tuple[type, ...] = ()  # call types that it refuses as not-a-manager
        self.paused: trio.Event | None = None  # it delays its answers until this is set
        self.rows_max: int | None = None  # in one answer
        self.confirmed: list[GetKeys] = []  # the reads that it had to confirm itself
        self.calls: Counter[str] = Counter()
        self.events: list[Event] = []
        self.event_moved = trio.Event()
        self.connections: list[Connection] = []
        self.output: dict[str, list[str | None]] = {}  # lines by task ID; None is a gap
        self._life: trio.CancelScope | None = None
        self._ended = trio.Event()  # set once the port is released

    # ---- its life ----

    async def start(self) -> None:
        await self.world.nursery.start(self._serve)

    async def _serve(self, task_status) -> None:
        self._ended = trio.Event()
        with trio.CancelScope() as self._life:
            await serve(self.entry.address, self.credentials, self._handle, task_status=task_status)
        self._ended.set()

    async def _handle(self, connection: Connection) -> None:
        self.connections.append(connection)
        await answer_calls(connection, self.answer)

    async def die(self) -> None:
        """Stop listening and drop every connection without a goodbye."""
        assert self._life is not None
        for connection in self.connections:
            await trio.aclose_forcefully(connection._stream)
        self.connections.clear()
        self._life.cancel()
        with trio.fail_after(PATIENCE_S):
            await self._ended.wait()
        await trio.testing.wait_all_tasks_blocked()

    def fall_silent(self) -> None:
        """Accept calls but never answer them, like a paused process."""
        self.ignores = (object,)

    @property
    def is_silent(self) -> bool:
        return self.ignores == (object,)

    def add_event(self, kind: str, text: str, at: float | None = None) -> None:
        seq = self.events[-1].seq + 1 if self.events else 1
        self.events.append(Event(at or time.time(), self.entry.name, seq, kind, text))
        self.event_moved.set()
        self.event_moved = trio.Event()

    # ---- answers ----

    def answer(self, call, who):
        self.calls[type(call).__name__] += 1
        match call:
            case Observe():
                return self._observe(call)
            case WatchRecords():
                return self._watch(call)
            case StreamState():
                return self._state()
            case TaskOutput():
                if call.task_id not in self.output:
                    raise CallRejected("absent", f"there is no task {call.task_id} on {self.entry.name}")
                return self._output(call)
            case _:
                return self._one(call)

    async def _one(self, call):
        if isinstance(call, self.ignores):
            await trio.sleep_forever()
        if isinstance(call, self.refuses):
            raise CallRejected(NOT_A_MANAGER, f"{self.entry.name} is a worker")
        if self.paused is not None:
            await self.paused.wait()
        match call:
            case GetStatus():
                return self.report()
            case Propose():
                answer = Proposed(self._propose(call))
                if self.lost_answers:
                    self.lost_answers -= 1
                    await trio.sleep_forever()
                return answer
            case ListRecords() | GetKey():
                return self._records(call)
            case GetKeys():
                why = "no leader is known" if self.stale else ""
                rows = tuple(self.world.store.key_rows(call.keys))[: self.rows_max]
                attestation = self.attest(call.asked) if call.asked else None
                if attestation is None:
                    self.confirmed.append(call)
                return KeyRows(self.applied, self.term, () if why else rows, why, attestation)
            case Attest():
                return self.attest(call.asked)
            case _:
                return await self.world.answer(self, call)

    def report(self) -> NodeReport:
        members = tuple((node_id(name), name) for name in MANAGERS)
        return NodeReport(
            node_id=self.entry.id, name=self.entry.name, address=self.entry.address, pid=1000 + int(self.entry.name[1]),
            role=str(self.entry.role), raft_role=self.role, term=self.term if self.role else 0,
            leader_id=leader.entry.id if (leader := self.leader) else "", vote="",
            first=1, last=self.applied + 1, commit=self.applied, applied=self.applied, snapshot=0,
            voters=members if self.role else (), heard=tuple(node_id(name) for name in self.heard) if self.role else (),
            holds_quorum=self.leads, timer_left_s=None, timer_total_s=None, leader_since=None, peers=(),
            started_at=self.started_at, election_timeout_s=0.5, disk=self.disk,
        )  # fmt: skip

    def attest(self, asked: tuple[str, ...]) -> Attestation:
        """Return the attestation that a real manager would give."""
        leader = self.leader
        if leader is self and len(asked) >= 3:
            return Attestation(self.entry.id, self.term, self.entry.id, self.world.store.index, tuple(asked))
        return Attestation(self.entry.id, self.term, leader.entry.id if leader else "", commit=0, quorum=())

    @property
    def leader(self) -> FakeNode | None:
        """The leader that this node knows."""
        leading = [node for node in self.world.nodes.values() if node.leads and node.term <= self.term]
        return max(leading, key=lambda node: node.term, default=None)

    @property
    def leads(self) -> bool:
        return self.role == "leader" and len(self.heard) >= 3

    @property
    def applied(self) -> int:
        return self.index or self.world.store.index

    def _propose(self, call: Propose) -> tuple[Outcome, ...]:
        self.world.batches.append((self.entry.name, call.count))
        self.lost = call.lost
        if self.write_outcome is not None:
            return (self.write_outcome,) * call.count
        if not any(node.leads for node in self.world.nodes.values()):
            reason = f"no quorum: {len(self.heard)} of 5 managers reachable, 3 needed"
            refused = Outcome(Fate.REFUSED, None, "no-quorum", reason, len(self.heard), 3, 5)
            return (refused,) * call.count
        return tuple(self.world.apply(encoded) for encoded in call.bundle.parts())

    def _records(self, call: ListRecords | GetKey) -> Records:
        store = self.world.store
        stale = self.stale or call.consistency is Consistency.STALE
        if stale and call.consistency is Consistency.LINEARIZABLE:
            return Records(self.applied, self.term, True, (), refused="no leader is known")
        if isinstance(call, GetKey):
            found = store.get(KeyValue, call.key)
            return Records(self.applied, self.term, stale, () if found is None else (found,))
        return Records(self.applied, self.term, stale, self.world.select(call.tables, call.prefix))

    async def _observe(self, call: Observe):
        if self.is_silent:
            await trio.sleep_forever()
        seq = self.events[-1].seq if call.after_seq == 0 and self.events else max(0, call.after_seq)
        while True:
            moved = self.event_moved
            for event in [event for event in self.events if event.seq > seq]:
                yield event
                seq = event.seq
            if not call.follow:
                return
            if call.marks:
                yield Mark(self.entry.id, 1.0, self.role, self.term, "", 1, 1, 1, 1, (), False, None, None)
            await moved.wait()

    async def _state(self):
        if self.is_silent:
            await trio.sleep_forever()
        yield StatePiece(self.applied, self.term, b"state", sealed=True)
        yield StatePiece(self.applied, self.term, last=True, sealed=True)

    async def _output(self, call: TaskOutput):
        if self.is_silent:
            await trio.sleep_forever()
        for text in self.output[call.task_id]:
            lines = () if text is None else (OutputLine(1.0, "stdout", text),)
            yield OutputLines(call.task_id, lines, "" if lines else "some lines were lost")

    async def _watch(self, call: WatchRecords):
        observing = Observers(self.entry.id, Events(self.entry.name), store=self.world.store)
        async for answer in observing.watch_records(call):
            if self.is_silent or WatchRecords in self.ignores:
                await trio.sleep_forever()
            yield answer


class FakeSwarm:
    """The fake cluster: nodes, host, store, and the directory that `connect` reads."""

    def __init__(self, base: Path, authority: Authority, nursery: trio.Nursery, workers: int = 1) -> None:
        self.directory = base / ".swarmtui"
        (self.directory / "ca").mkdir(parents=True, mode=0o700)
        self.directory.chmod(0o700)
        self.ca = self.directory / "ca" / "ca.pem"
        self.ca.write_bytes(authority.certificate_pem)
        self.authority = authority
        self.nursery = nursery
        self.store = Store()
        self.batches: list[tuple[str, int]] = []
        self.received_by_host: list = []
        self.host_refusal = ""
        self.powers: dict[str, Power] = {}
        self.faults: tuple[FaultReport, ...] = ()
        self._host_life: trio.CancelScope | None = None
        names = [*MANAGERS, *(f"n{6 + number}" for number in range(workers))]
        self.manifest = Manifest(
            id=authority.cluster_id,
            name="test",
            profile="fast",
            created_at=1.0,
            nodes=tuple(self._entry(name) for name in names),
        )
        (self.directory / "cluster.json").write_text(encode_json(self.manifest))
        for role in (PeerRole.ADMIN, PeerRole.OBSERVER, PeerRole.HOST):
            self._pem(str(role), role)
        self.nodes = {
            entry.name: FakeNode(self, entry, self._pem(entry.name, PeerRole(str(entry.role)), entry.id))
            for entry in self.manifest.nodes
        }

    def _entry(self, name: str) -> NodeEntry:
        role = NodeRole.MANAGER if name in MANAGERS else NodeRole.WORKER
        return NodeEntry(id=node_id(name), name=name, role=role, address=f"127.0.0.1:{free_port()}")

    def _pem(self, name: str, role: PeerRole, id: str = "") -> Path:
        path = self.directory / f"{name}.pem"
        key = (self.authority.certificate_pem, role, id, name)
        if key in _issued:
            path.write_bytes(_issued[key])
        else:
            _issued[key] = self.authority.issue(role, id, name).pem
            path.write_bytes(_issued[key])
            preload_credentials(path, self.ca)
        return path

    async def start(self, leader: str = "n1") -> None:
        for node in self.nodes.values():
            await node.start()
            self.apply(encode(Transaction((Create(_node_record(node.entry)),))))
        if leader:
            self.nodes[leader].role = "leader"

    def elect(self, leader: str, but: str = "") -> None:
        """Elect a leader in a new term. The node `but` does not learn of it."""
        term = 1 + max(node.term for node in self.nodes.values())
        for name, node in self.nodes.items():
            if name != but and node.role:
                node.term, node.role = term, "leader" if name == leader else "follower"

    # ---- store ----

    def apply(self, transaction: bytes) -> Outcome:
        data = encode_transactions([transaction], time.time())
        (result,) = self.store.apply(self.store.index + 1, 3, data)
        if result.verdict is Verdict.DONE:
            return Outcome(Fate.DONE, result)
        return Outcome(Fate.REFUSED, result, str(result.verdict), result.text)

    def select(self, tables, prefix: str):
        return tuple(
            record
            for table in tables
            for record in sorted(self.store.all(TABLES[table]), key=lambda record: record.id)
            if record.id.startswith(prefix)
        )

    # ---- host ----

    async def start_host(self) -> None:
        await self.nursery.start(self._serve_host)

    async def _serve_host(self, task_status) -> None:
        credentials = load_credentials(self.directory / "host.pem", self.ca)
        self.host_events = FakeNode(
            self, attrs.evolve(self.manifest.nodes[0], name="host"), self.directory / "host.pem"
        )

        async def handle(connection: Connection) -> None:
            await answer_calls(connection, self._host_answer)

        with trio.CancelScope() as self._host_life:
            async with trio.open_nursery() as nursery:
                address = await nursery.start(
                    lambda task_status: serve("127.0.0.1:0", credentials, handle, task_status=task_status)
                )
                register_as_host(self.directory, address)
                task_status.started()

    def stop_host(self) -> None:
        assert self._host_life is not None
        self._host_life.cancel()
        (self.directory / "host.json").unlink()

    def _host_answer(self, call, who):
        if isinstance(call, ReadJournal):
            raise CallRejected("not-here", "this host keeps no journals")
        return self.host_events._observe(call) if isinstance(call, Observe) else self._host_one(call)

    async def _host_one(self, call):
        if isinstance(call, GetHost):
            nodes = tuple(
                NodePower(
                    entry.id, entry.name, str(entry.role), entry.address, 7, self.powers.get(entry.name, Power.RUNNING)
                )
                for entry in self.manifest.nodes
            )
            return HostReport("test", self.manifest.id, 1, nodes, self.faults, {}, (), str(self.directory))
        self.received_by_host.append(call)
        return Done(f"done {type(call).__name__}", self.host_refusal)

    async def answer(self, node: FakeNode, call):
        raise CallRejected("not-here", f"{node.entry.name} was not made for {type(call).__name__}")


def _node_record(entry: NodeEntry) -> Node:
    return Node(
        id=entry.id,
        spec=NodeSpec(name=entry.name, role=entry.role),
        status=NodeStatus(NodeState.READY),
        role=entry.role,
    )


@asynccontextmanager
async def connected(world: FakeSwarm, role: str = "admin"):
    """Yield a client that is already connected to every node, so that slow handshakes do not look like failures."""
    cluster: Cluster
    async with connect(world.directory, role=role) as cluster:
        for node in world.nodes.values():
            with contextlib.suppress(NotReached):
                await cluster._connections.link(node.entry.name).caller(10.0)
        yield cluster
