"""S59 with real processes: a leader whose disk hangs steps down within two election timeouts."""

import contextlib
import subprocess
import sys
import time
from collections.abc import Iterator

import pytest
import trio

import swarmtui
from swarmtui.client.errors import ClientError
from swarmtui.host.provision.create import create_cluster
from swarmtui.project.cluster_file import nodes_only_file
from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.consensus.hanging_disk import FILE
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster


@pytest.fixture
def hanging(cluster: RealCluster) -> Iterator[RealCluster]:
    """Three managers whose disks can hang."""
    create_cluster(nodes_only_file("hanging", 3, 0), cluster.directory)
    command = [sys.executable, "-m", "tests.system.cluster.consensus.hanging_disk", str(cluster.data)]
    with (cluster.directory / "host").open("wb") as log:
        host = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    wait_for(lambda: (cluster.data / "host.json").exists(), "the host")
    cluster.run("up", "-d")
    yield cluster
    for path in (cluster.data / "nodes").glob(f"*/{FILE}"):
        path.unlink()
    cluster.run("down", expect=None)
    host.wait(PATIENCE_S)


@pytest.mark.slow
def test_S59_leader_whose_disk_hangs_loses_leadership(hanging: RealCluster):
    """`tests/raft/scripts/S59_hung_leader_disk.txt` checks that this takes two election timeouts."""
    leader = hanging.leader()
    acknowledged: dict[str, int] = {}
    hung_at = time.time()

    async def write_on(cluster: swarmtui.Cluster) -> str:
        """Write until another node leads, and return its name."""
        number = 0
        with trio.fail_after(PATIENCE_S):
            while True:
                number += 1
                with trio.move_on_after(5), contextlib.suppress(ClientError):
                    acknowledged[f"k{number}"] = await cluster.kv.put(f"k{number}", b"x")
                    now = (await cluster.status()).leader
                    if now not in (leader, None):
                        return now

    (hanging.data / "nodes" / leader / FILE).touch()
    heir = hanging.ask(write_on)
    assert heir != leader
    # The old leader still reports its own events, because they need no disk.
    events = hanging.run("events", "--since", "1m", "--no-follow", "--filter", "kind=election", "--format", "json").json
    stepped_down = [
        event for event in events if event["node"] == leader and event["time"] > hung_at and "disk" in event["text"]
    ]
    assert stepped_down, [event["text"] for event in events]
    assert "no disk write completed" in stepped_down[0]["text"]

    (hanging.data / "nodes" / leader / FILE).unlink()
    wait_for(lambda: hanging.node(leader)["state"] == "follower", "the old leader to follow")
    last = max(acknowledged.values())
    wait_for(lambda: hanging.node(leader)["applied"] >= last, "it to catch up")

    async def found(cluster: swarmtui.Cluster) -> set[str]:
        return {record.id for record in await cluster.kv.list()}

    assert set(acknowledged) <= hanging.ask(found)
