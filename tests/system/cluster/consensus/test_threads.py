"""A manager's snapshot and backup threads do not race with its event loop, even under frequent thread switches."""

from itertools import count
from pathlib import Path

import pytest
import trio

import swarmtui
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import Consistency, ListRecords, Records
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster

FILE = '[cluster]\nname = "restless"\nmanagers = 3\n[raft]\nsnapshot_every = 500\nkeep_entries = 100\n'
WRITERS, WRITES, KEYS = 300, 60, 2_000
PATIENCE_S = 90.0


async def write_and_save(cluster: swarmtui.Cluster, directory: Path) -> dict[str, int]:
    """Overwrite keys while continuously backing up every manager. Return the index of each key's last write."""
    written: dict[str, int] = {}
    saved = 0

    async def write(writer: int) -> None:
        for number in range(WRITES):
            key = f"key-{(writer + number * WRITERS) % KEYS}"
            index = await cluster.kv.put(key, f"{writer}-{number}")
            written[key] = max(index, written.get(key, 0))

    async def save(node: str, all_written: trio.CancelScope) -> None:
        nonlocal saved
        with all_written:
            for number in count():
                await cluster.save_backup(directory / f"{node}-{number}", node=node)
                saved += 1

    with trio.fail_after(PATIENCE_S):
        all_written = [trio.CancelScope() for _ in cluster.manifest.managers]
        async with trio.open_nursery() as savers:
            for node, scope in zip(cluster.manifest.managers, all_written, strict=True):
                savers.start_soon(save, node.name, scope)
            async with trio.open_nursery() as writers:
                for writer in range(WRITERS):
                    writers.start_soon(write, writer)
            for scope in all_written:
                scope.cancel()
    assert saved > len(all_written)
    return written


async def versions(cluster: swarmtui.Cluster, node: str) -> dict[str, int]:
    """Return the version of each key in this manager's own store."""
    answer = await cluster.ask(node, ListRecords((KeyValue.TABLE,), Consistency.STALE))
    assert isinstance(answer, Records)
    return {record.id: record.version for record in answer.records if isinstance(record, KeyValue)}


@pytest.mark.slow
def test_snapshots_and_backups_during_writes_lose_nothing_and_crash_no_manager(cluster: RealCluster):
    cluster.make_restless()
    cluster.up(FILE)
    before = {node["name"]: node["pid"] for node in cluster.status()["nodes"]}
    written = cluster.ask(lambda asked: write_and_save(asked, cluster.directory))
    assert len(written) == KEYS
    for name in before:
        wait_for(lambda name=name: cluster.ask(lambda asked: versions(asked, name)) == written, f"{name} to have all")
    assert all(state["snapshot"] > 0 for state in cluster.raft_states())
    assert {node["name"]: node["pid"] for node in cluster.status()["nodes"]} == before, "a manager has ended"
    assert not cluster.last_words()
