"""Scenarios S53 to S57 of tests/raft/README.md, and other disk faults.

fault                                           outcome
a write or sync fails once (S53)                the process never writes again
the last frame is torn (S54)                    it is truncated, with a note
any other checksum is wrong (S54)               refused, with the file, the offset and how to rejoin
a crash before a file is renamed (S55)          the old state or the new one
all nodes lose power at once (S56)              acknowledged writes and terms survive; a leader is elected
an older copy is restored (S57)                 refused with advice, or detected by the leader (tests/raft)
the disk is full                                a new segment is refused; acknowledged writes survive
the directory is in use, or another node's      refused
"""

import errno
import os
import random
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
import trio

from swarmtui.node.replication.disk import Disk
from swarmtui.objects.encoding.codec import encode_json
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Compact, HardState, Send, Write
from swarmtui.raft.inputs import CampaignAsked, Input, Proposed, Received, Tick, Written
from swarmtui.raft.log import Restored
from swarmtui.raft.options import RaftOptions
from swarmtui.sim.hardware.simulated_files import SimulatedFileSystem
from swarmtui.storage.directory import BIRTH_FILE, open_node_directory
from swarmtui.storage.directory_age import OlderDirectory, Seen, outer_marker_path, record_progress, record_start
from swarmtui.storage.errors import DamagedLog, DirectoryInUse, DiskFailure, DiskRefuses, ForeignDirectory
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.worker import open_disk_worker
from tests.storage.faults import PowerCutError, cut_at, fail_once
from tests.storage.samples import BIRTH
from tests.support.waiting import PATIENCE_S

if TYPE_CHECKING:
    from tests.storage.stored_node import Node

NODE = Path("/node")
RAFT = Path("/node/raft")


# ---- S53 ----


@pytest.mark.parametrize("what", ["write", "sync"])
def test_S53_disk_that_failed_once_is_never_written_again(node: Node, make_node: type[Node], what: str) -> None:
    """The kernel may have dropped the unwritten pages, so a second sync that succeeds proves nothing."""
    node.write(node.run(2, 4), HardState(2, "n1", 1))
    fail_once(node.disk, what)
    with pytest.raises(DiskFailure, match="this node is stopping, start it again once the disk is fixed"):
        node.write(node.run(5, 6))
    before = node.disk.steps
    for attempt in (
        lambda: node.write(node.run(5, 6)),
        lambda: node.storage.compact(3),
        lambda: node.storage.write_many([node.make(node.run(5, 5))]),
    ):
        with pytest.raises(DiskFailure):
            attempt()
    assert node.disk.steps == before
    for fate in range(8):
        disk = node.disk.copy()
        disk.lose_power(random.Random(fate).random)
        restored = make_node(disk).open().restored
        assert [entry.index for entry in restored.entries] in ([1, 2, 3, 4], [1, 2, 3, 4, 5, 6])
        assert restored.hard_state.term == 2


@pytest.mark.parametrize("waits", [True, False], ids=["failure awaited", "failure told later"])
async def test_S53_node_stops_and_reports_nothing_as_written(
    node: Node, monkeypatch: pytest.MonkeyPatch, waits: bool
) -> None:
    monkeypatch.setattr("swarmtui.node.replication.disk.BLOCK_MAX_S", 30.0)
    reported: list[Input] = []

    async def installed(effect: object) -> None:
        raise AssertionError("nothing was installed")

    async with open_disk_worker() as worker:
        disk = Disk(node.storage, node.storage.snapshots, worker, reported.append, reported.append, installed)
        fail_once(node.disk, "sync")
        disk.enqueue(node.make(node.run(2, 3)))
        disk.enqueue(Compact(1))
        disk.enqueue(node.make(node.run(4, 5)))
        assert disk.start_writes(lambda: waits) is None
        with pytest.raises(DiskFailure), trio.fail_after(PATIENCE_S):
            await disk.run()
    assert reported == []


async def test_refused_writes_are_retried_in_order_without_stopping_the_node(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without descriptors or space, the node reports why and retries, keeping its writes in order."""
    reported: list[Input] = []
    told: list[str] = []
    last = trio.Event()

    def hear(report: Input) -> None:
        reported.append(report)
        if report == Written(4):
            last.set()

    async def installed(effect: object) -> None:
        raise AssertionError("nothing was installed")

    monkeypatch.setattr(
        "swarmtui.node.replication.disk.BLOCK_MAX_S", 30.0
    )  # so that the first result is awaited even on a busy machine
    left = 3

    def refuse_thrice(what: str, path: Path, length: int) -> None:
        nonlocal left
        if left:
            left -= 1
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    async with open_disk_worker() as worker, trio.open_nursery() as nursery:
        disk = Disk(
            node.storage, node.storage.snapshots, worker, hear, hear, installed, lambda forgotten: None, told.append
        )
        nursery.start_soon(disk.run)
        node.disk.on_step = refuse_thrice
        disk.enqueue(node.make(node.run(2, 3)))
        assert disk.start_writes(lambda: True) is None
        disk.enqueue(node.make(node.run(4, 5)))
        disk.enqueue(Compact(0))
        disk.enqueue(node.make(node.run(6, 7)))
        disk.enqueue(node.make(node.run(8, 9)))
        assert disk.start_writes(lambda: True) is None
        assert "Too many open files; this node has too many files and connections open" in disk.refusal
        with trio.fail_after(PATIENCE_S):
            await last.wait()
        nursery.cancel_scope.cancel()
    assert reported == [Written(1), Written(2), Written(4)]
    assert [text.startswith("writing") for text in told] == [True, False]
    assert disk.refusal == ""
    node.disk.lose_power(lambda: 1.0)
    assert node.open().restored.entries[-1].index == 9


# ---- S54 ----


def test_S54_torn_last_frame_is_cut_off_and_damage_before_a_whole_one_is_refused(
    node: Node, make_node: type[Node]
) -> None:
    path = node.directory / node.segments()[-1]
    node.write(node.run(2, 4))
    middle = len(node.disk.read(path).rstrip(b"\0")) + 31 & ~31
    node.write(node.run(5, 9, size=300))
    end = len(node.disk.read(path).rstrip(b"\0"))

    torn = node.disk.copy()
    sector = -(-middle // 512) * 512
    torn.damage(path, sector, bytes(min(512, end - sector)))
    survivor = make_node(torn)
    assert survivor.open().restored.entries[-1].index == 4
    assert survivor.storage.notes == [
        f"00000001.log: truncated at byte {middle} a frame whose sector at {sector} was never written; it was "
        "never acknowledged"
    ]

    flipped = node.disk.copy()  # even in the last frame: with no sector missing, it may have been acknowledged
    flipped.flip_bit(path, sector + 3, 2)
    with pytest.raises(DamagedLog, match="checksum mismatch in a fully written frame"):
        make_node(flipped).open()

    node.write(node.run(10, 10))  # a later frame proves that the earlier one was acknowledged
    for damage in (lambda disk: disk.damage(path, sector, bytes(512)), lambda disk: disk.flip_bit(path, sector + 3, 2)):
        disk = node.disk.copy()
        damage(disk)
        with pytest.raises(DamagedLog, match=r"00000001.log is damaged at byte .* a manager cannot vote") as refused:
            make_node(disk).open()
        assert refused.value.offset == middle


# ---- S55 ----


@pytest.mark.parametrize(
    ("what", "act"),
    [
        ("a segment", lambda node: node.write(node.run(5, 60, size=100))),
        ("a snapshot", lambda node: node.storage.snapshots.save(4, 1, node.configuration, [b"state" * 300])),
    ],
)
def test_S55_names_that_were_never_synced_leave_the_old_state_or_the_new(
    node: Node, make_node: type[Node], what: str, act: Callable[[Node], object]
) -> None:
    """The power is cut at every step, and any subset of the unsynced names may survive."""
    node.write(node.run(2, 4))
    old = node.open().restored
    whole = make_node(node.disk.copy())
    whole.open()
    act(whole)
    new = whole.open().restored
    found = []
    fates = [*(random.Random(fate).random for fate in range(5)), lambda: 0.49]  # in the last, every sector survives
    for step in range(1, 40):
        for fate in fates:
            disk = node.disk.copy()
            cut = make_node(disk)
            cut.open()
            cut_at(disk, step)
            try:
                act(cut)
            except PowerCutError:
                disk.on_step = None
                disk.lose_power(fate)
                found.append(make_node(disk).open().restored)
    assert found
    assert all(restored in (old, new) for restored in found)
    assert {restored == new for restored in found} == {True, False}


# ---- S56 ----


class RealDisks:
    """Three Raft cores, each with a real log on its own simulated disk. Messages arrive immediately."""

    def __init__(self, make_node: type[Node], seed: int) -> None:
        self.make_node = make_node
        self.random = random.Random(seed)
        self.now = 0.0
        configuration = make_node.configuration
        self.disks: dict[str, SimulatedFileSystem] = {}
        for member in configuration.voters:
            self.disks[member.id] = disk = SimulatedFileSystem()
            RaftStorage.create(RAFT, member.id, configuration, file_ops=disk, segment_bytes=4096)
        self.start()

    def start(self) -> None:
        self.storages = {
            id: RaftStorage.open(RAFT, id, file_ops=disk, segment_bytes=4096) for id, disk in self.disks.items()
        }
        self.cores = {id: self._core(id, storage.restored) for id, storage in self.storages.items()}
        self.lost: set[str] = set()

    def _core(self, id: str, restored: Restored) -> RaftCore:
        return RaftCore(
            node_id=id, cluster="c", options=RaftOptions(), restored=restored, draw=self.random.random, now=self.now
        )

    def settle(self, rounds: int = 1000) -> None:
        for _ in range(rounds):
            if not sum(self._carry_out(id) for id in self.cores):
                return

    def _carry_out(self, id: str) -> int:
        effects = self.cores[id].drain()
        for effect in effects:
            if isinstance(effect, Write):
                self.storages[id].write(effect)
                self.cores[id].feed(Written(effect.sequence), self.now)
            elif isinstance(effect, Send) and effect.message.target in self.cores:
                self.cores[effect.message.target].feed(Received(effect.message), self.now)
        return len(effects)

    def elect(self) -> RaftCore:
        for _ in range(200):
            self.settle()
            for core in self.cores.values():
                if core.role.kind == "leader" and core.log.commit == core.log.last:
                    return core
            id = min(self.cores, key=lambda id: self.cores[id].deadline or 1e9)
            self.now = max(self.now, self.cores[id].deadline or self.now)
            self.cores[id].feed(Tick(), self.now)
        raise AssertionError("nobody leads")

    def power_cut(self) -> None:
        """Cut the power of all nodes, and restart them."""
        for disk in self.disks.values():
            disk.lose_power(self.random.random)
        self.now += 100.0
        self.start()


@pytest.mark.parametrize("seed", range(10))
def test_S56_power_cut_of_everybody_at_once_loses_nothing_acknowledged(make_node: type[Node], seed: int) -> None:
    cluster = RealDisks(make_node, seed)
    cluster.cores["n1"].feed(CampaignAsked(), 0.0)
    acknowledged: list[bytes] = []
    terms = dict.fromkeys(cluster.cores, 0)
    for cut in range(6):
        leader = cluster.elect()
        assert all(core.term >= terms[id] for id, core in cluster.cores.items())
        log = [entry.data for entry in leader.entries(1, leader.log.last)]
        assert [data for data in log if data in acknowledged] == acknowledged
        for number in range(cluster.random.randint(1, 8)):
            value = b"%d.%d " % (cut, number) + b"v" * cluster.random.choice([1, 600])
            leader.feed(Proposed(number, leader.term, (value,)), cluster.now)
            if cluster.random.random() < 0.8:
                cluster.settle()
                assert leader.log.commit == leader.log.last
                acknowledged.append(value)
            else:
                cluster.settle(rounds=cluster.random.randint(0, 1))
                break
        terms = {id: core.term for id, core in cluster.cores.items() if core.hard_state_is_durable}
        terms = {id: terms.get(id, 0) for id in cluster.cores}
        cluster.power_cut()


# ---- S57 ----


def started(disk: SimulatedFileSystem, term: int = 1, commit: int = 1, last: int = 1, member: str = "n1") -> Seen:
    return record_start(NODE, RAFT, Seen(member=member, term=term, commit=commit), last, disk)


def save_directory(disk: SimulatedFileSystem) -> Callable[[], None]:
    """Copy the directory's files, and return a function that restores them."""
    inside = {name: disk.read(RAFT / name) for name in disk.names(RAFT)}

    def put_back() -> None:
        for name in disk.names(RAFT):
            disk.unlink(RAFT / name)
        for name, data in inside.items():
            disk.create(RAFT / name, 0).write_at(data, 0)

    return put_back


def test_S57_copy_from_before_the_last_start_is_refused(node: Node) -> None:
    disk = node.disk
    assert started(disk).starts == 1
    put_back = save_directory(disk)
    for number in range(2, 5):
        assert started(disk).starts == number
    put_back()
    with pytest.raises(OlderDirectory) as refused:
        started(disk)
    assert str(refused.value) == (
        "/node is older than when node last ran (its start count is 1, but was 4): it was restored from a copy "
        "and is missing entries and votes that others rely on; keep the other managers running and rejoin it as a new "
        "manager: swarmtui node demote node && swarmtui start node && swarmtui node promote node"
    )
    with pytest.raises(OlderDirectory):  # the next attempt is refused too
        started(disk)


@pytest.mark.parametrize(
    ("term", "last", "reason"),
    [(3, 20, "its term is 3, but was 5"), (5, 19, "its log ends at index 19, but 20 was committed")],
)
def test_S57_copy_from_this_very_start_is_refused_by_what_was_noted_since(
    node: Node, term: int, last: int, reason: str
) -> None:
    seen = started(node.disk)
    record_progress(NODE, Seen(member="n1", starts=seen.starts, term=5, commit=20), node.disk)
    with pytest.raises(OlderDirectory, match=reason):
        started(node.disk, term=term, last=last)
    assert started(node.disk, term=5, last=20).starts == 2


def test_S57_moved_directory_or_new_member_is_accepted(node: Node, make_node: type[Node]) -> None:
    disk = node.disk
    for _ in range(3):
        started(disk)
    moved = disk.copy()
    moved.unlink(outer_marker_path(NODE))
    assert started(moved).starts == 4  # moved to a machine without the outer markers
    assert started(disk, member="n1.1").starts == 1  # a new membership of the same node begins with an empty log
    rubbish = disk.copy()
    rubbish.create(outer_marker_path(NODE), 0).write_at(b"{rubbish", 0)
    assert started(rubbish, member="n1.1").starts == 2


def test_S57_power_cut_while_recording_progress_keeps_the_start_count(node: Node) -> None:
    """The unsynced progress note must not be able to destroy the start count."""
    for fate in range(8):
        disk = node.disk.copy()
        started(disk)
        put_back = save_directory(disk)
        seen = started(disk)
        record_progress(NODE, Seen(member="n1", starts=seen.starts, term=5, commit=20), disk)
        disk.lose_power(random.Random(fate).random)
        put_back()
        with pytest.raises(OlderDirectory):
            started(disk)


def test_S57_power_cut_while_counting_a_start_causes_no_false_refusal(node: Node) -> None:
    for step in range(1, 20):
        for fate in range(4):
            disk = node.disk.copy()
            started(disk)
            cut_at(disk, step)
            try:
                started(disk)
            except PowerCutError:
                disk.on_step = None
                disk.lose_power(random.Random(fate).random)
            disk.on_step = None
            assert started(disk).starts in (2, 3)


# ---- everything else ----


def test_full_disk_refuses_a_new_segment_and_keeps_acknowledged_writes(node: Node, make_node: type[Node]) -> None:
    node.write(node.run(2, 4))
    node.disk.capacity_bytes -= node.disk.free_bytes(NODE) - 1000
    written = 4
    refusal = ""
    while not refusal:
        try:
            node.write(node.run(written + 1, written + 4))
            written += 4
        except DiskRefuses as error:
            refusal = str(error)
    assert refusal.endswith("was refused: No space left on device; free some space")
    assert written > 4  # the current segment's blocks were already allocated
    assert make_node(node.disk.copy()).open().restored.entries[-1].index == written
    node.disk.capacity_bytes += 100_000
    node.write(node.run(written + 1, written + 4))
    assert make_node(node.disk).open().restored.entries[-1].index == written + 4


def test_directory_started_twice_or_of_another_node_is_refused(tmp_path: Path, node: Node) -> None:
    (tmp_path / "n1").mkdir()
    (tmp_path / "n1" / BIRTH_FILE).write_text(encode_json(BIRTH))
    with (
        open_node_directory(tmp_path / "n1"),
        pytest.raises(DirectoryInUse, match="is in use: this node is already running"),
    ):
        open_node_directory(tmp_path / "n1")
    (tmp_path / "n1" / "node.json").write_text('{"node_id": "other"}')
    with pytest.raises(ForeignDirectory, match="is not a usable node directory"):
        open_node_directory(tmp_path / "n1")
    with pytest.raises(DamagedLog, match="belongs to a node other than n2"):
        RaftStorage.open(node.directory, "n2", file_ops=node.disk)
