"""Disk errors that may be retried, and what a failed sync leaves behind.

After a refusal (no descriptor, space or permission), retrying the same write is safe. After a failed sync, the page
cache still shows data that never reached the disk.
"""

import errno
import os
import random
import resource
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from swarmtui.raft.effects import HardState
from swarmtui.raft.inputs import ChunkOutcome
from swarmtui.raft.messages import SnapshotMark
from swarmtui.sim.hardware.simulated_files import SimulatedFileSystem
from swarmtui.storage.errors import DiskFailure, DiskRefuses
from swarmtui.storage.log import RaftStorage
from tests.storage.faults import fail_always
from tests.storage.samples import STATE, arriving

if TYPE_CHECKING:
    from tests.storage.stored_node import Node

LAST = 60  # enough entries for several segments
SPARE_FILES = 20
NUMBERS = (errno.EMFILE, errno.ENFILE, errno.ENOSPC, errno.EACCES)


class Refusing:
    """Makes disk operation number `at` fail once. `what` is its kind, and `halfway` a copy of the disk at the next
    sync.
    """

    def __init__(self, disk: SimulatedFileSystem, at: int, number: int) -> None:
        self.disk, self.at, self.number = disk, at, number
        self.steps = 0
        self.what = ""
        self.halfway: SimulatedFileSystem | None = None
        disk.on_step = self.step

    def step(self, what: str, path: Path, length: int) -> None:
        self.steps += 1
        if self.steps == self.at:
            self.what = what
            raise OSError(self.number, os.strerror(self.number), str(path))
        if self.what and what == "sync" and self.halfway is None:
            self.halfway = self.disk.copy()


def retry_once(action: Callable[[], object]) -> None:
    try:
        action()
    except DiskRefuses:
        action()


@pytest.mark.slow
def test_a_retried_write_succeeds_and_survives_power_cuts(make_node: type[Node]) -> None:
    """Each operation is refused in turn, and the power is cut both during and after the retry."""
    kinds = set()
    for at in range(1, 80):
        node, draw = make_node(), random.Random(at)
        node.disk.draw_for_failed_sync = draw.random
        storage = node.open()
        refusing = Refusing(node.disk, at, NUMBERS[at % len(NUMBERS)])
        for index in range(2, LAST, 3):
            if index % 6 == 5:  # the next frame then also has a HEAD record
                retry_once(partial(storage.snapshots.save, index - 1, 1, node.configuration, [b"state"]))
                retry_once(partial(storage.compact, index - 1))
            retry_once(partial(storage.write, node.make(node.run(index, index + 2), HardState(1, "n1", index))))
        kinds.add(refusing.what)
        node.disk.on_step = None
        for disk, last in ((node.disk, LAST + 1), (refusing.halfway, None)):
            if disk is not None:
                disk.lose_power(draw.random)
                found = make_node(disk).open().restored
                assert found.snapshot is None or found.snapshot.index <= found.entries[-1].index
                assert found.entries[-1].index == last or last is None
    assert {"write", "sync", "create", "rename", "sync directory", "unlink"} <= kinds


def test_recovery_ignores_an_entry_that_is_only_in_the_page_cache(make_node: type[Node]) -> None:
    """After a failed sync and a restart, recovery must find exactly what a power cut would leave."""
    for fate in range(20):
        node = make_node()
        node.disk.draw_for_failed_sync = random.Random(fate).random
        node.open()
        node.write(node.run(2, 4), HardState(2, "n1", 1))
        Refusing(node.disk, 2, errno.EIO)  # the sync
        with pytest.raises(DiskFailure):
            node.write(node.run(5, 9), HardState(3, "n2", 1))
        node.disk.on_step = None
        node.disk.kill_process()
        believed = node.open().restored
        node.disk.lose_power(lambda: 1.0)
        left = node.open().restored
        assert (believed.entries, believed.hard_state) == (left.entries, left.hard_state)


def test_recovery_ignores_snapshot_chunks_that_are_only_in_the_page_cache(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("swarmtui.storage.snapshots.UNSYNCED_BYTES_MAX", 1000)
    mark = arriving(node)
    assert node.storage.snapshots.receive(mark, 0, STATE[:900]) == (ChunkOutcome.STORED, 900)
    fail_always(node.disk, "sync", errno.EIO)
    with pytest.raises(DiskFailure):
        node.storage.snapshots.receive(mark, 900, STATE[900:2000])
    node.disk.on_step = None
    node.disk.kill_process()
    whole = _receive_all(node.open(), mark)
    node.disk.lose_power(lambda: 1.0)
    assert b"".join(node.open().snapshots.open_chunks(whole)) == STATE


def _receive_all(storage: RaftStorage, mark: SnapshotMark) -> SnapshotMark:
    """Send the snapshot as a leader would, resuming from each returned offset."""
    outcome, offset = storage.snapshots.receive(mark, mark.size_bytes, b"")
    while outcome is not ChunkOutcome.COMPLETE:
        outcome, offset = storage.snapshots.receive(mark, offset, STATE[offset : offset + 1000])
    return mark


@pytest.mark.parametrize("number", [errno.EMFILE, errno.EACCES, errno.ENOSPC])
def test_a_snapshot_or_a_deletion_that_is_refused_changes_nothing(node: Node, number: int) -> None:
    snapshots = node.storage.snapshots
    for index in range(2, LAST, 3):
        node.write(node.run(index, index + 2))
    old = snapshots.save(10, 1, node.configuration, [STATE])
    for step in ("create", "rename", "sync directory"):
        fail_always(node.disk, step, number)
        with pytest.raises(DiskRefuses):
            snapshots.save(40, 1, node.configuration, [STATE])
    assert snapshots.base_index == old.index
    node.disk.on_step = None
    snapshots.save(41, 1, node.configuration, [STATE])
    fail_always(node.disk, "unlink", number)
    for delete in (snapshots.discard_older, lambda: node.storage.compact(40)):
        with pytest.raises(DiskRefuses):
            delete()
    node.disk.on_step = None
    node.write(node.run(LAST + 2, LAST + 3))
    before = len(node.segments())
    snapshots.discard_older()
    node.storage.compact(40)
    assert len(node.segments()) < before
    assert node.open().restored.entries[-1].index == LAST + 3


@pytest.fixture
def no_descriptors() -> Iterator[None]:
    """Use up all of this process's file descriptors."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    highest = max(int(name) for name in os.listdir("/dev/fd"))
    leaked: list[int] = []
    resource.setrlimit(resource.RLIMIT_NOFILE, (highest + SPARE_FILES, hard))
    try:
        with suppress(OSError):
            while True:
                leaked.append(os.open(os.devnull, os.O_RDONLY))
        yield
    finally:
        for descriptor in leaked:
            os.close(descriptor)
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def test_new_segments_are_created_when_descriptors_are_exhausted(
    tmp_path: Path, node: Node, request: pytest.FixtureRequest
) -> None:
    path = tmp_path / "raft"
    RaftStorage.create(path, "n1", node.configuration, segment_bytes=4096)
    storage = RaftStorage.open(path, "n1", segment_bytes=4096)
    request.getfixturevalue("no_descriptors")
    for index in range(2, LAST, 3):
        storage.write(node.make(node.run(index, index + 2)))
    assert storage.size_bytes >= 3 * 4096
    storage.close()
