"""Which disk writes the event loop waits for, and that a slow disk does not stall it."""

from types import SimpleNamespace
from typing import Any

import outcome
import pytest
import trio
import trio.testing

from swarmtui.node.replication.disk import BLOCK_MAX_S, NO_BLOCK_AFTER_SLOW_S, Disk
from swarmtui.raft.effects import Compact, Write
from swarmtui.raft.inputs import Written
from tests.support.waiting import PATIENCE_S


class FakeWorker:
    """A fake DiskWorker that is quick or slow as the test chooses, and records its calls."""

    def __init__(self) -> None:
        self.is_quick = True
        self.fails = False
        self.calls: list[str] = []
        self._late: list[Any] = []

    def attempt(self, done: Any, timeout_s: float, work: Any, writes: list[Write]) -> outcome.Outcome[None] | None:
        assert timeout_s == BLOCK_MAX_S
        self.calls.append(f"waits for {[write.sequence for write in writes]}")
        if self.is_quick:
            return outcome.Error(OSError("the disk is odd")) if self.fails else outcome.Value(None)
        self._late.append(done)
        return None

    def begin(self, done: Any, work: Any, writes: list[Write]) -> None:
        self.calls.append(f"begins {[write.sequence for write in writes]}")
        self._late.append(done)

    async def run(self, work: Any, *arguments: Any) -> Any:
        self.calls.append("compacts")

    def finish(self) -> None:
        self._late.pop(0)(outcome.Value(None))


@pytest.fixture
def thread() -> FakeWorker:
    return FakeWorker()


@pytest.fixture
def reported() -> list[Any]:
    return []


@pytest.fixture
def disk(thread: FakeWorker, reported: list[Any]) -> Disk:
    storage = SimpleNamespace(write_many=None, compact=None)
    snapshots = SimpleNamespace(discard_older=None)
    never: Any = None
    return Disk(storage, snapshots, thread, never, reported.append, never)  # type: ignore[arg-type]


def enqueue(disk: Disk, *sequences: int) -> Written | None:
    for sequence in sequences:
        disk.enqueue(Write(sequence, None, None, ()))
    return disk.start_writes(lambda: True)


async def test_a_fast_write_is_reported_synchronously(disk, thread, reported):
    assert enqueue(disk, 1, 2) == Written(2)
    assert enqueue(disk, 3) == Written(3)
    assert disk.start_writes(lambda: True) is None  # nothing is queued
    assert thread.calls == ["waits for [1, 2]", "waits for [3]"]
    assert reported == []  # they were already returned by `begin`


async def test_writes_queued_behind_a_slow_one_are_merged_and_reported_later(disk, thread, reported):
    thread.is_quick = False
    assert enqueue(disk, 1) is None
    assert enqueue(disk, 2) is None
    assert enqueue(disk, 3) is None
    thread.finish()
    thread.finish()
    assert reported == [Written(1), Written(3)]
    assert thread.calls == ["waits for [1]", "begins [2, 3]"]


async def test_after_a_slow_write_the_loop_does_not_wait_for_a_while(disk, thread, autojump_clock):
    thread.is_quick = False
    assert enqueue(disk, 1) is None
    thread.finish()
    thread.is_quick = True
    assert enqueue(disk, 2) is None
    thread.finish()
    await trio.sleep(NO_BLOCK_AFTER_SLOW_S / 2)
    assert enqueue(disk, 3) is None
    thread.finish()
    await trio.sleep(NO_BLOCK_AFTER_SLOW_S / 2 + BLOCK_MAX_S)
    assert enqueue(disk, 4) == Written(4)
    assert thread.calls == ["waits for [1]", "begins [2]", "begins [3]", "waits for [4]"]


async def test_a_busy_loop_does_not_wait_for_the_write(disk, thread, reported):
    disk.enqueue(Write(1, None, None, ()))
    assert disk.start_writes(lambda: False) is None
    assert thread.calls == ["begins [1]"]
    thread.finish()
    assert reported == [Written(1)]


async def test_compaction_keeps_its_place_among_the_writes(disk, thread, reported, nursery):
    nursery.start_soon(disk.run)
    disk.enqueue(Compact(1))
    assert enqueue(disk, 1) is None
    assert thread.calls == []
    await trio.testing.wait_all_tasks_blocked()
    assert thread.calls == ["compacts", "compacts", "begins [1]"]
    thread.finish()
    assert reported == [Written(1)]
    assert enqueue(disk, 2) == Written(2)


async def test_a_disk_failure_ends_the_run_and_stops_further_writes(disk, thread, reported):
    thread.fails = True
    assert enqueue(disk, 1) is None
    assert enqueue(disk, 2) is None
    with pytest.raises(OSError, match="the disk is odd"), trio.fail_after(PATIENCE_S):
        await disk.run()
    assert reported == []
    assert thread.calls == ["waits for [1]"]
