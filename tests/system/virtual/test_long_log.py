"""Managers keep their log short, and `up` waits for one that an earlier release left long."""

import math
import re

import pytest
import trio

from swarmtui.commands.cluster.query import log_replay
from swarmtui.node.manager_side import open_disk
from swarmtui.node.replication import consensus, snapshot_schedule
from swarmtui.node.wakeup import Wakeup
from tests.system.virtual.disk import VirtualDiskWorker
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

ENTRIES_BETWEEN_SNAPSHOTS = 100


def snapshot_sooner(monkeypatch: pytest.MonkeyPatch) -> None:
    limit = ENTRIES_BETWEEN_SNAPSHOTS * snapshot_schedule.ENTRY_OVERHEAD_BYTES
    monkeypatch.setattr(snapshot_schedule, "REPLAY_BYTES_MAX", limit)


def snapshots(world: World, node: str) -> list:
    return [event for event in world.events if event.node == node and event.data.get("what") == "snapshot taken"]


def delay_reading(monkeypatch: pytest.MonkeyPatch, seconds: float) -> None:
    run = VirtualDiskWorker.run

    async def run_slowly(worker, work, *arguments):
        if work is open_disk:
            await trio.sleep(seconds)
        return await run(worker, work, *arguments)

    monkeypatch.setattr(VirtualDiskWorker, "run", run_slowly)


@simulated
async def test_managers_take_turns_at_the_snapshot_that_follows_a_burst_of_writes(world, monkeypatch):
    snapshot_sooner(monkeypatch)
    await world.must("up -d --managers 3")
    await world.must("fill 250")
    assert [len(snapshots(world, node)) for node in world.nodes] == [1, 1, 1]
    await world.until(lambda: all(len(snapshots(world, node)) == 2 for node in world.nodes), 15, "more snapshots")
    latest = [snapshots(world, node)[-1] for node in world.nodes]
    assert {event.index for event in latest} == {world.store.index}
    first, second, third = sorted(event.time for event in latest)
    assert second - first > 1
    assert third - second > 1


@simulated
async def test_a_long_log_is_replayed_once(world, monkeypatch):
    await world.must("up -d --managers 1")
    await world.must("fill 350")
    await world.must("down")
    written = max(event.index for event in world.events if event.index)
    snapshot_sooner(monkeypatch)
    await world.must("up -d")
    (snapshot,) = snapshots(world, "n1")
    assert snapshot.index >= max(written, 350)


@simulated
async def test_up_waits_while_managers_read_their_logs(world, monkeypatch):
    await world.must("up -d --managers 3")
    await world.must("down")
    delay_reading(monkeypatch, 12)
    up = world.start("up -d --wait-timeout 5")
    await trio.sleep(6)
    status = await world.run("status")
    assert "n1, n2 and n3 are still reading the log" in status.out + status.error
    assert "restart" not in status.out + status.error
    result = await up.wait()
    assert result.code == 0, result.error
    assert "cluster shop: reading log (n1" in result.error


@simulated
async def test_up_gives_up_on_a_manager_that_never_opens_its_port(world, monkeypatch):
    await world.must("up -d --managers 1")
    await world.must("down")
    monkeypatch.setattr(log_replay, "READING_S_MAX", 10)
    delay_reading(monkeypatch, 1000)
    assert "n1 is running but not responding: swarmtui restart n1" in await world.must_fail("up -d --wait-timeout 5")


@pytest.mark.parametrize(("last_index", "code"), [(math.inf, 0), (20, 1)], ids=["slow", "stuck"])
@simulated
async def test_up_waits_as_long_as_the_replay_advances(world, monkeypatch, last_index, code):
    await world.must("up -d --managers 1")
    await world.must("fill 150")
    await world.must("down")
    monkeypatch.setattr(log_replay, "BACKLOG_ENTRIES_MIN", 10)
    monkeypatch.setattr(consensus, "APPLY_SLICE_ENTRIES", 1)
    apply_next_entries = consensus.Consensus._apply_next_entries
    wait = Wakeup.wait

    def apply_up_to_last_index(self, wiring):
        if self.store.index < last_index:
            apply_next_entries(self, wiring)

    async def wait_longer_during_replay(wakeup):
        manager = world.nodes["n1"].node.answers.manager
        if manager and wakeup is manager.consensus._wakeup and manager.consensus.store.index < 150:
            await trio.sleep(0.1)
        await wait(wakeup)

    monkeypatch.setattr(consensus.Consensus, "_apply_next_entries", apply_up_to_last_index)
    monkeypatch.setattr(Wakeup, "wait", wait_longer_during_replay)
    result = await world.run("up -d --wait-timeout 5")
    assert result.code == code, result.error
    assert re.search(r"cluster shop: replaying log \(\d+ entries left\)", result.error)
    assert "restart" not in result.error
