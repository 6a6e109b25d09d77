"""Obsolete files are durably unlinked first, and their space is then freed gradually."""

import errno
import itertools
import os
import stat
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from swarmtui.raft.effects import HardState
from swarmtui.sim.hardware.simulated_files import SimulatedFileSystem
from swarmtui.storage import deletion as discarded_module
from swarmtui.storage.deletion import Discarded
from swarmtui.storage.errors import DiskFailure
from swarmtui.storage.files import REAL
from tests.storage.faults import fail_always

if TYPE_CHECKING:
    from tests.storage.stored_node import Node

STEP_BYTES = 100


@pytest.fixture(autouse=True)
def small_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(discarded_module, "FREED_BYTES_MAX", STEP_BYTES)


def an_old_snapshot(node: Node) -> None:
    for index in (9, 10):
        node.storage.snapshots.save(index, 1, node.configuration, [bytes(10_000)])
    node.storage.snapshots.discard_older()


def segments_before_a_snapshot(node: Node) -> None:
    node.storage.snapshots.save(100, 1, node.configuration, [b"state"])
    node.storage.compact(100)


def segments_before_a_received_snapshot(node: Node) -> None:
    mark = node.storage.snapshots.save(500, 7, node.configuration, [b"state"])
    node.storage.install(mark, [])


@pytest.mark.parametrize("discard", [an_old_snapshot, segments_before_a_snapshot, segments_before_a_received_snapshot])
def test_space_is_freed_in_steps_after_the_unlink_is_durable(node: Node, discard: Callable[[Node], None]) -> None:
    """Freeing 300 MB at once would block the leader's writes for 140 to 300 ms."""
    for index in range(2, 121):
        node.write(node.run(index, index), HardState(1, "n1", index))
    steps: list[tuple[str, int]] = []
    node.disk.on_step = lambda what, path, length: steps.append((what, length))
    discard(node)
    assert [what for what, _ in steps if what in ("unlink", "sync directory")][-2:] == ["unlink", "sync directory"]
    assert "truncate" not in [what for what, _ in steps]
    files = len(node.storage.discarded)
    assert files
    steps.clear()
    list(node.storage.discarded.free())
    lengths = [length for what, length in steps if what == "truncate"]
    assert len(lengths) == len(steps) >= files * (4096 // STEP_BYTES)
    assert all(later == earlier - STEP_BYTES or earlier <= STEP_BYTES for earlier, later in itertools.pairwise(lengths))
    assert not node.storage.discarded
    assert not list(node.storage.discarded.free())


def test_a_concurrent_thread_truncates_nothing_before_the_unlink_is_durable(node: Node) -> None:
    for index in range(2, 121):
        node.write(node.run(index, index), HardState(1, "n1", index))
    node.storage.snapshots.save(100, 1, node.configuration, [b"state"])

    def the_other_thread(what: str, path: Path, length: int) -> None:
        if what in ("unlink", "sync directory"):
            node.disk.on_step = None
            list(node.storage.discarded.free())
            node.disk.on_step = the_other_thread

    node.disk.on_step = the_other_thread
    node.storage.compact(100)
    node.disk.on_step = None
    copy = node.disk.copy()
    copy.lose_power(lambda: 0.0)
    assert [name for name in copy.names(node.directory) if name.endswith(".log")] == node.segments()
    assert node.open().restored.entries[-1].index == 120


def files_of(disk: SimulatedFileSystem, count: int) -> list[str]:
    disk.make_directory(Path("/d"))
    names = [f"{number:03d}" for number in range(count)]
    for name in names:
        disk.create(Path("/d") / name, 1000).sync()
    disk.sync_directory(Path("/d"))
    return names


def test_the_number_of_open_unlinked_files_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(discarded_module, "UNLINKED_MAX", 4)
    disk = SimulatedFileSystem()
    deletion = Discarded(disk)
    deletion.unlink_all(Path("/d"), files_of(disk, 10))
    assert len(deletion) == 4
    deletion.close()
    assert not deletion
    assert disk.names(Path("/d")) == []


def test_a_file_that_cannot_be_opened_is_freed_at_once() -> None:
    disk = SimulatedFileSystem()
    names = files_of(disk, 3)
    fail_always(disk, "open")
    deletion = Discarded(disk)
    deletion.unlink_all(Path("/d"), names)
    assert disk.names(Path("/d")) == []
    assert not deletion


def test_a_file_that_cannot_be_truncated_is_freed_at_once() -> None:
    disk = SimulatedFileSystem()
    deletion = Discarded(disk)
    deletion.unlink_all(Path("/d"), files_of(disk, 3))
    fail_always(disk, "truncate")
    list(deletion.free())
    assert not deletion


@pytest.mark.parametrize("step", ["unlink", "sync directory"])
def test_a_failed_unlink_is_a_disk_failure(node: Node, step: str) -> None:
    for index in range(2, 121):
        node.write(node.run(index, index))
    node.storage.snapshots.save(100, 1, node.configuration, [b"state"])
    fail_always(node.disk, step, errno.EIO)
    with pytest.raises(DiskFailure, match="compaction"):
        node.storage.compact(100)
    assert not node.storage.discarded


def open_deleted_files() -> set[int]:
    """Return their inodes. Other descriptors may belong to threads of earlier tests, which come and go."""
    inodes = set()
    for name in os.listdir("/dev/fd"):
        with suppress(OSError):  # it has been closed since
            status = os.fstat(int(name))
            if stat.S_ISREG(status.st_mode) and status.st_nlink == 0:
                inodes.add(status.st_ino)
    return inodes


@pytest.mark.slow
def test_concurrent_unlinking_and_freeing_leaks_no_descriptor(tmp_path: Path) -> None:
    deletion = Discarded(REAL)
    over = threading.Event()

    def free() -> None:
        while not over.is_set():
            list(deletion.free())

    before = open_deleted_files()
    thread = threading.Thread(target=free)
    thread.start()
    try:
        for turn in range(50):
            names = [f"{turn}-{number}" for number in range(10)]
            for name in names:
                (tmp_path / name).write_bytes(bytes(10 * STEP_BYTES))
            deletion.unlink_all(tmp_path, names)
    finally:
        over.set()
        thread.join()
    deletion.close()
    assert os.listdir(tmp_path) == []
    assert open_deleted_files() - before == set()
