"""Quorum reads: which managers are asked, and the fallback when their attestations are not enough."""

from contextlib import asynccontextmanager

import pytest
import trio
import trio.testing

from swarmtui.client import connect, lookups
from swarmtui.client.requests import quorum_reads
from swarmtui.wire.key_calls import Attest, Attestation
from tests.client.fake_swarm import connected, node_id

PEERS = 2  # asked in addition to the source, with five managers
SHORT_TIMEOUT_S = 0.1  # the attestation timeout in tests where one never arrives


@pytest.fixture
async def warm_client(world):
    """A client that knows the leader and is connected to every manager."""
    await world.start()
    async with connected(world) as cluster:
        await cluster.kv.put("color", "green")
        yield cluster


@pytest.fixture
def short_attestation_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(quorum_reads, "ATTESTATION_TIMEOUT_S", SHORT_TIMEOUT_S)


def call_counts(world, kind: str = "Attest") -> dict[str, int]:
    """Return how many calls of this kind each node received, omitting zeros."""
    return {name: node.calls[kind] for name, node in world.nodes.items() if node.calls[kind]}


def confirmed_reads(world) -> int:
    return sum(len(node.confirmed) for node in world.nodes.values())


def connection_count(world) -> int:
    return sum(len(node.connections) for node in world.nodes.values())


async def read(cluster, manager: str = "") -> None:
    assert (await cluster.kv.get("color", manager=manager)).value == b"green"


@asynccontextmanager
async def finishes_quickly():
    """Assert that the block takes far less than the read timeout."""
    began = trio.current_time()
    yield
    assert trio.current_time() - began < lookups.TIMEOUT_S / 4


async def test_a_quorum_read_asks_the_leader_and_enough_followers(world, warm_client):
    for _ in range(3):
        await read(warm_client)
    assert call_counts(world, "GetKeys") == {"n1": 3}
    assert call_counts(world) == {"n2": 3, "n3": 3}
    assert confirmed_reads(world) == 0


async def test_a_read_from_a_follower_is_attested_by_the_leader(world, warm_client):
    await read(warm_client, "n4")
    assert call_counts(world, "GetKeys") == {"n4": 1}
    assert call_counts(world) == {"n1": 1, "n2": 1}
    assert confirmed_reads(world) == 0


async def test_the_leader_is_asked_even_if_it_is_listed_last(world):
    await world.start(leader="n5")
    async with connected(world) as cluster:
        await cluster.kv.put("color", "green")
        await read(cluster, "n4")
    assert call_counts(world) == {"n1": 1, "n5": 1}
    assert confirmed_reads(world) == 0


async def test_a_single_read_opens_only_one_connection(world, virtual_network):
    await world.start()
    async with connect(world.directory) as cluster:
        assert await cluster.kv.get("color") is None
        await trio.sleep(0.05)
    assert connection_count(world) == 1
    assert call_counts(world) == {}


async def test_reads_are_confirmed_by_the_manager_while_other_peers_are_dialled(world, virtual_network):
    await world.start()
    async with connect(world.directory) as cluster:
        for _ in range(2):
            await cluster.kv.get("color", manager="n1")
        assert confirmed_reads(world) == 2
        with trio.fail_after(5):
            while not call_counts(world):
                await trio.sleep(0.01)
                await cluster.kv.get("color", manager="n1")
        assert connection_count(world) == 1 + PEERS
        ordinary = confirmed_reads(world)
        await cluster.kv.get("color", manager="n1")
        assert confirmed_reads(world) == ordinary


async def test_a_reading_client_learns_the_leader_from_attestations(world):
    await world.start(leader="n4")
    async with connected(world) as cluster:
        for _ in range(2):
            assert await cluster.kv.get("color") is None
    assert call_counts(world, "GetKeys")["n4"] == 2
    assert len(world.nodes["n4"].confirmed) == 1, "only the first read needed confirming"


async def test_an_attestation_of_a_later_term_switches_to_the_new_leader(world, warm_client):
    """The deposed leader does not know it yet, and still claims to lead."""
    await read(warm_client)
    world.nodes["n5"].role = "leader"
    for name in ("n2", "n3", "n4", "n5"):
        world.nodes[name].term = 4
    await read(warm_client)
    assert len(world.nodes["n5"].confirmed) == 1, "the new leader confirms the read instead"
    await read(warm_client)
    assert (call_counts(world, "GetKeys"), len(world.nodes["n5"].confirmed)) == ({"n1": 2, "n5": 2}, 1)


async def test_a_lagging_follower_confirms_reads_itself_for_a_while(world, warm_client, monkeypatch, virtual_network):
    monkeypatch.setattr(quorum_reads, "SKIP_S", 0.2)
    world.nodes["n3"].index = 1
    for _ in range(3):
        await read(warm_client, "n3")
    assert call_counts(world) == {"n1": 1, "n2": 1}
    assert len(world.nodes["n3"].confirmed) == 3
    await read(warm_client)
    assert call_counts(world)["n3"] == 1, "it can be a peer all the same"
    world.nodes["n3"].index = 0
    await trio.sleep(0.25)
    await read(warm_client, "n3")
    assert len(world.nodes["n3"].confirmed) == 3


async def test_a_silent_peer_delays_one_read_and_is_then_replaced(
    world, warm_client, short_attestation_timeout, monkeypatch, virtual_network
):
    monkeypatch.setattr(quorum_reads, "SKIP_S", 0.05)
    world.nodes["n2"].ignores = (Attest,)
    async with finishes_quickly():
        await read(warm_client)
    assert confirmed_reads(world) == 1
    for _ in range(5):
        await read(warm_client)
        await trio.sleep(0.03)
    assert confirmed_reads(world) == 1
    assert call_counts(world) == {"n2": 1, "n3": 6, "n4": 5}


async def test_a_silent_peer_is_asked_again_once_it_has_answered(
    world, warm_client, short_attestation_timeout, monkeypatch, virtual_network
):
    monkeypatch.setattr(quorum_reads, "SKIP_S", 0.0)
    world.nodes["n2"].paused = trio.Event()
    await read(warm_client)
    await read(warm_client)
    assert call_counts(world)["n2"] == 1
    world.nodes["n2"].paused.set()
    await trio.sleep(0.05)
    await read(warm_client)
    assert call_counts(world)["n2"] == 2
    assert confirmed_reads(world) == 1


async def test_too_few_responsive_peers_fall_back_to_confirmed_reads(
    world, warm_client, short_attestation_timeout, virtual_network
):
    for name in ("n2", "n3", "n4"):
        world.nodes[name].ignores = (Attest,)
    async with finishes_quickly():
        for _ in range(4):
            await read(warm_client)
    assert confirmed_reads(world) == 4
    assert call_counts(world) == {"n2": 1, "n3": 1, "n4": 1, "n5": 1}


async def test_a_peer_that_dies_during_a_read_causes_no_delay(world, warm_client, virtual_network):
    world.nodes["n2"].ignores = (Attest,)
    async with finishes_quickly(), trio.open_nursery() as nursery:
        nursery.start_soon(read, warm_client)
        while not call_counts(world).get("n2"):
            await trio.sleep(0.001)
        await world.nodes["n2"].die()
    await read(warm_client)
    assert call_counts(world)["n4"] == 1
    assert confirmed_reads(world) == 1


async def test_a_demoted_peer_is_not_asked_again(world, warm_client):
    world.nodes["n2"].refuses = (Attest,)
    await read(warm_client)
    await read(warm_client)
    assert call_counts(world) == {"n2": 1, "n3": 2, "n4": 1}
    assert confirmed_reads(world) == 1


async def test_the_attestation_timeout_does_not_apply_to_the_rows(
    world, warm_client, short_attestation_timeout, virtual_network
):
    world.nodes["n1"].paused = trio.Event()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(read, warm_client)
        await trio.sleep(2 * SHORT_TIMEOUT_S)
        world.nodes["n1"].paused.set()
    assert confirmed_reads(world) == 0


async def test_a_hundred_concurrent_reads_share_a_few_attestations(world, warm_client):
    async with trio.open_nursery() as nursery:
        for _ in range(100):
            nursery.start_soon(read, warm_client)
    assert sum(call_counts(world).values()) <= 3 * PEERS
    assert confirmed_reads(world) == 0


async def test_attestations_from_outside_the_leaders_quorum_do_not_confirm_a_read(world, warm_client, monkeypatch):
    ids = (node_id("n1"), node_id("n4"), node_id("n5"))
    monkeypatch.setattr(world.nodes["n1"], "attest", lambda asked: Attestation(ids[0], 3, ids[0], 0, ids))
    await read(warm_client)
    assert len(world.nodes["n1"].confirmed) == 1


async def test_a_client_that_stalls_past_the_timeout_still_receives_the_attestations(mock_clock):
    request = quorum_reads._AttestationRequest(quorum_reads._Manager("a", link=None))

    async def stall_and_receive() -> None:
        await trio.testing.wait_all_tasks_blocked()
        mock_clock.jump(2 * quorum_reads.ATTESTATION_TIMEOUT_S)
        await trio.testing.wait_all_tasks_blocked()
        request.attestation = Attestation("a", 1, leader="", commit=0, quorum=())
        request.finished.set()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(stall_and_receive)
        assert await quorum_reads._collect_attestations([request]) == [
            Attestation("a", 1, leader="", commit=0, quorum=())
        ]
