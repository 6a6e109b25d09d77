"""Which disk writes the event loop waits for, and that a slow disk does not stall it."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import outcome
import pytest
import trio
import trio.testing

from swarmtui.node.replication.disk import REST_S, WAIT_S, Disk
from swarmtui.raft.effects import Compact, Write
from swarmtui.raft.inputs import Written


class FakeWorker:
    """A fake DiskWorker that is quick or slow as the test chooses, and records its calls."""

    def __init__(self) -> None:
        self.is_quick = True
        self.fails = False
        self.calls: list[str] = []
        self._late: list[Any] = []

    def attempt(self, done: Any, patience_s: float, work: Any, writes: list[Write]) -> outcome.Outcome[None] | None:
        assert patience_s == WAIT_S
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


def want(disk: Disk, *sequences: int) -> Written | None:
    for sequence in sequences:
        disk.want(Write(sequence, None, None, ()))
    return disk.begin(lambda: True)


async def test_a_fast_write_is_reported_synchronously(disk, thread, reported):
    assert want(disk, 1, 2) == Written(2)
    assert want(disk, 3) == Written(3)
    assert disk.begin(lambda: True) is None  # nothing is queued
    assert thread.calls == ["waits for [1, 2]", "waits for [3]"]
    assert reported == []  # they were already returned by `begin`


async def test_writes_queued_behind_a_slow_one_are_merged_and_reported_later(disk, thread, reported):
    thread.is_quick = False
    assert want(disk, 1) is None
    assert want(disk, 2) is None
    assert want(disk, 3) is None
    thread.finish()
    thread.finish()
    assert reported == [Written(1), Written(3)]
    assert thread.calls == ["waits for [1]", "begins [2, 3]"]


async def test_after_a_slow_write_the_loop_does_not_wait_for_a_while(disk, thread, autojump_clock):
    thread.is_quick = False
    assert want(disk, 1) is None
    thread.finish()
    thread.is_quick = True
    assert want(disk, 2) is None
    thread.finish()
    await trio.sleep(REST_S / 2)
    assert want(disk, 3) is None
    thread.finish()
    await trio.sleep(REST_S / 2 + WAIT_S)
    assert want(disk, 4) == Written(4)
    assert thread.calls == ["waits for [1]", "begins [2]", "begins [3]", "waits for [4]"]


async def test_a_busy_loop_does_not_wait_for_the_write(disk, thread, reported):
    disk.want(Write(1, None, None, ()))
    assert disk.begin(lambda: False) is None
    assert thread.calls == ["begins [1]"]
    thread.finish()
    assert reported == [Written(1)]


async def test_compaction_keeps_its_place_among_the_writes(disk, thread, reported, nursery):
    nursery.start_soon(disk.run)
    disk.want(Compact(1))
    assert want(disk, 1) is None
    assert thread.calls == []
    await trio.testing.wait_all_tasks_blocked()
    assert thread.calls == ["compacts", "compacts", "begins [1]"]
    thread.finish()
    assert reported == [Written(1)]
    assert want(disk, 2) == Written(2)


async def test_a_disk_failure_ends_the_run_and_stops_further_writes(disk, thread, reported):
    thread.fails = True
    assert want(disk, 1) is None
    assert want(disk, 2) is None
    with pytest.raises(OSError, match="the disk is odd"), trio.fail_after(5):
        await disk.run()
    assert reported == []
    assert thread.calls == ["waits for [1]"]
