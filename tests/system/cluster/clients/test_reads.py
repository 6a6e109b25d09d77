"""Quorum reads from real managers are never stale, whichever manager is asked or paused."""

import pytest
import trio

import swarmtui
from swarmtui.client import lookups
from swarmtui.client.errors import NoLeader, NoQuorum
from swarmtui.client.requests import quorum_reads
from swarmtui.wire.node_calls import GetStatus
from swarmtui.wire.rpc import Caller
from tests.support.waiting import FOREVER_S, wait_for
from tests.system.cluster.real_cluster import PATIENCE_S, RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

WARM_READS = 30
ATTESTATION_TIMEOUT_S = 0.25


@pytest.fixture
def counted(monkeypatch: pytest.MonkeyPatch) -> dict[str, int]:
    """Count this process's reads by kind, and allow attestations more time because the machine may be busy."""
    counts = {"confirmed": 0, "attested": 0}
    original = Caller.call

    async def counting(caller: Caller, call, *args, **kwargs):
        if type(call).__name__ == "GetKeys":
            counts["attested" if call.asked else "confirmed"] += 1
        return await original(caller, call, *args, **kwargs)

    monkeypatch.setattr(Caller, "call", counting)
    monkeypatch.setattr(quorum_reads, "ATTESTATION_TIMEOUT_S", ATTESTATION_TIMEOUT_S)
    return counts


async def warm(cluster: swarmtui.Cluster, *managers: str) -> None:
    """Read until the client is connected to every manager and knows the leader."""
    await cluster.kv.put("warm", "yes")
    for manager in managers or ("",):
        for _ in range(WARM_READS):
            await cluster.kv.get("warm", manager=manager)
            await trio.sleep(0.005)


async def run(real: RealCluster, *words: str) -> None:
    await trio.to_thread.run_sync(lambda: real.run(*words))


def test_a_read_from_any_manager_sees_the_latest_write(cluster: RealCluster, counted: dict[str, int], monkeypatch):
    monkeypatch.setattr(quorum_reads, "ATTESTATION_TIMEOUT_S", FOREVER_S)
    cluster.up(managers=3)
    names = [cluster.leader(), *cluster.followers()]

    async def use(client: swarmtui.Cluster) -> None:
        await warm(client, *names)
        for number in range(60):
            await client.kv.put("k", str(number))
            for name in names:
                record = await client.kv.get("k", manager=name)
                assert record is not None
                assert record.value == str(number).encode()
        for key in ("attested", "confirmed"):
            counted[key] = 0
        await trio.sleep(1.5 * quorum_reads.SKIP_S)  # by the client's own clock, no manager is skipped any more
        for name in names:
            for _ in range(20):
                await client.kv.get("k", manager=name)

    cluster.ask(use)
    assert counted["attested"] > 10 * counted["confirmed"], counted


@pytest.mark.parametrize("managers", [1, 5])
def test_reads_are_attested_with_five_managers_but_not_with_one(
    cluster: RealCluster, counted: dict[str, int], managers: int
):
    cluster.up(managers=managers)

    async def use(client: swarmtui.Cluster) -> None:
        await warm(client)
        for key in ("attested", "confirmed"):
            counted[key] = 0
        for number in range(20):
            await client.kv.put("k", str(number))
            assert (await client.kv.get("k")).value == str(number).encode()

    cluster.ask(use)
    assert counted["attested"] == (0 if managers == 1 else 20)


@pytest.mark.release
def test_a_paused_follower_delays_reads_only_briefly(cluster: RealCluster, counted: dict[str, int], monkeypatch):
    """No read waits for its timeout. `tests/client/test_quorum_reads.py` measures the delay, in virtual time."""
    monkeypatch.setattr(lookups, "TIMEOUT_S", FOREVER_S)
    cluster.up(managers=3)
    followers = cluster.followers()

    async def use(client: swarmtui.Cluster) -> None:
        await warm(client)
        for paused in followers:
            await run(cluster, "pause", paused)
            with trio.fail_after(PATIENCE_S):
                await client.kv.get("warm")
            await client.kv.put("k", paused)
            attested = counted["attested"]
            with trio.fail_after(PATIENCE_S):  # the other follower may need dialling, or still be suspected
                while counted["attested"] < attested + 2:
                    assert (await client.kv.get("k")).value == paused.encode()
            before = counted["confirmed"]
            for _ in range(50):
                assert (await client.kv.get("k")).value == paused.encode()
            assert counted["confirmed"] - before <= 1, "the other follower took its place"
            await run(cluster, "resume", paused)
            await client.ask(paused, GetStatus(), PATIENCE_S)

    cluster.ask(use)


@pytest.mark.any_user
def test_a_client_that_still_believes_in_a_deposed_leader_reads_nothing_stale(cluster: RealCluster):
    """The leader is paused, deposed and resumed. For a moment, both it and the client believe that it still leads."""
    cluster.up(managers=3)
    old = cluster.leader()

    async def write(value: str) -> None:
        async with swarmtui.connect(cluster.directory) as other:
            while True:
                try:
                    await other.kv.put("k", value)
                    return
                except NoQuorum, NoLeader:
                    await trio.sleep(0.02)

    async def use(client: swarmtui.Cluster) -> None:
        await warm(client)
        await client.kv.put("k", "old")
        assert client.leader == old
        await run(cluster, "pause", old)
        await write("new")
        async with trio.open_nursery() as nursery:
            for _ in range(20):
                nursery.start_soon(read_new, client)
            await trio.sleep(0.005)
            await run(cluster, "resume", old)
        for name in (old, "", *(node.name for node in client.manifest.managers)):
            await read_new(client, name)

    async def read_new(client: swarmtui.Cluster, name: str = "") -> None:
        record = await client.kv.get("k", manager=name)
        assert record is not None
        assert record.value == b"new"

    cluster.ask(use)
    wait_for(lambda: cluster.node(old)["state"] == "follower", "the old leader follows")


def test_a_read_from_a_resumed_follower_is_not_stale(cluster: RealCluster):
    cluster.up(managers=3)
    follower = cluster.followers()[0]

    async def use(client: swarmtui.Cluster) -> None:
        await warm(client, follower)
        for number in range(3):
            await run(cluster, "pause", follower)
            for _ in range(20):
                await client.kv.put("k", str(number))
            await run(cluster, "resume", follower)
            assert (await client.kv.get("k", manager=follower)).value == str(number).encode()

    cluster.ask(use)
