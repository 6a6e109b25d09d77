"""A retried write is applied once and returns the result of its first attempt."""

import pytest
import trio
import trio.testing
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.client import Conflict, NoQuorum, Unknown
from swarmtui.client.requests import write_watchdog, writes
from swarmtui.client.requests.writes import WriteSession
from swarmtui.objects.operations import Put, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.store import sessions as stored
from swarmtui.wire.node_calls import Fate, Outcome, Propose
from tests.client.fake_swarm import until


@pytest.fixture
def quick_watchdog(monkeypatch):
    """Make the watchdog check for a new leader sooner."""
    monkeypatch.setattr(write_watchdog, "LATE_AFTER_S", 0.02)
    monkeypatch.setattr(write_watchdog, "POLL_INTERVAL_S", 0.02)


def lead(world, name: str) -> None:
    for node in world.nodes.values():
        if node.role:
            node.role = "leader" if node.entry.name == name else "follower"
            node.term += 1


# ---- sent again ----


async def test_a_write_whose_answer_is_lost_with_the_leader_is_applied_once(world, cluster):
    await cluster.kv.put("warm", "")
    old = world.nodes["n1"]
    old.lost_answers = 1
    index = world.store.index
    versions: list[int] = []

    async def swap() -> None:
        versions.append(await cluster.kv.cas("lock", 0, "mine"))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(swap)
        await until(lambda: world.store.index > index)
        lead(world, "n3")
        await old.die()
    assert versions == [index + 1]
    assert world.store.index == index + 2  # both copies are in the log
    assert world.store.get(KeyValue, "lock").version == index + 1


@pytest.mark.parametrize("answers_other_calls", [False, True])
async def test_a_write_to_a_silent_leader_is_retried_once_another_leads(
    world, cluster, quick_watchdog, answers_other_calls, virtual_network
):
    await cluster.kv.put("warm", "")
    world.nodes["n1"].lost_answers = 1
    index = world.store.index
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cluster.kv.put, "a", "1")
        await until(lambda: world.store.index > index)
        if not answers_other_calls:
            world.nodes["n1"].fall_silent()
        lead(world, "n2")
    assert [name for name, _ in world.batches] == ["n1", "n1", "n2"]
    assert world.store.get(KeyValue, "a").version == index + 1


async def test_a_slow_leader_that_still_leads_is_waited_for(world, cluster, quick_watchdog, virtual_network):
    await cluster.kv.put("warm", "")
    world.nodes["n1"].lost_answers = 1
    looks = world.nodes["n1"].calls["GetStatus"]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cluster.kv.put, "a", "1")
        await until(lambda: world.nodes["n1"].calls["GetStatus"] > looks + 3)
        nursery.cancel_scope.cancel()
    assert [name for name, _ in world.batches] == ["n1", "n1"]


async def test_a_retried_conflict_returns_the_original_conflict(world, cluster):
    await cluster.kv.put("a", "1")
    old = world.nodes["n1"]
    old.lost_answers = 1
    index = world.store.index
    found: list[int | None] = []

    async def swap() -> None:
        with pytest.raises(Conflict) as caught:
            await cluster.kv.cas("a", 0, "2")
        found.append(caught.value.found)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(swap)
        await until(lambda: world.store.index > index)
        lead(world, "n4")
        await old.die()
    assert found == [index]


async def test_an_overwritten_write_is_retried(world, cluster):
    await cluster.kv.put("warm", "")
    old = world.nodes["n1"]
    old.write_outcome = Outcome(Fate.REFUSED, None, "overwritten", "the entry 7 of term 3 was overwritten")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cluster.kv.put, "a", "1")
        await until(lambda: len(world.batches) >= 2)
        old.write_outcome = None
    assert world.store.get(KeyValue, "a") is not None


async def test_a_refused_retry_of_an_unanswered_write_raises_unknown(world, cluster, virtual_network):
    """The first attempt may have been applied, so a refusal of the second proves nothing."""
    await cluster.kv.put("warm", "")
    old = world.nodes["n1"]
    old.lost_answers = 1
    index = world.store.index
    raised: list[BaseException] = []

    async def write() -> None:
        try:
            await cluster.transact(Transaction((Put("a", b"1"),)), timeout_s=1.0)
        except (Unknown, NoQuorum) as error:
            raised.append(error)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(write)
        await until(lambda: world.store.index > index)
        for node in world.nodes.values():
            node.role, node.heard = node.role and "follower", ("n1", "n2")
        await old.die()
    (error,) = raised
    assert isinstance(error, Unknown)


# ---- sessions that ended ----


async def test_an_expired_session_is_replaced(world, cluster):
    await cluster.kv.put("a", "1")
    world.store._sessions.advance(world.store._sessions.clock + stored.SESSION_IDLE_S + 1)
    assert len(world.store._sessions) == 0
    await cluster.kv.put("a", "2")
    assert world.store.get(KeyValue, "a").value == b"2"
    assert len(world.store._sessions) == 1


async def test_an_unanswered_write_whose_session_expires_raises_unknown(world, cluster):
    await cluster.kv.put("warm", "")
    old = world.nodes["n1"]
    old.lost_answers = 1
    index = world.store.index

    async def write() -> None:
        with pytest.raises(Unknown, match=r"retried, but session .* is not known"):
            await cluster.kv.put("a", "1")

    async with trio.open_nursery() as nursery:
        nursery.start_soon(write)
        await until(lambda: world.store.index > index)
        world.store._sessions.advance(world.store._sessions.clock + stored.SESSION_IDLE_S + 1)
        lead(world, "n5")
        await old.die()
    assert world.store.get(KeyValue, "a").version == index + 1


async def test_the_store_discards_results_that_the_client_has_received(world, cluster):
    for number in range(20):
        await cluster.kv.put("a", str(number))
    ((*_, results),) = world.store._sessions.freeze().sessions
    assert len(results) == 1


async def test_a_full_session_is_followed_by_a_new_one(world, cluster, monkeypatch):
    await cluster.kv.put("warm", "")
    monkeypatch.setattr(writes, "IN_FLIGHT_MAX", 10)
    async with trio.open_nursery() as nursery:
        for number in range(35):
            nursery.start_soon(cluster.kv.put, f"k{number}", "")
    assert len(world.store.keys("k")) == 35
    assert len(world.store._sessions) >= 3


async def test_cancelled_writes_do_not_fill_the_session(world, cluster, virtual_network):
    await cluster.kv.put("warm", "")
    world.nodes["n1"].ignores = (Propose,)
    with trio.move_on_after(0.05):
        await cluster.propose(Transaction((Put("a", b"1"),)))
    world.nodes["n1"].ignores = ()
    await cluster.kv.put("b", "1")
    session = cluster._state._writes._session
    assert (session.lowest, session._serial) == (4, 3)


# ---- numbers ----


@pytest.mark.slow
@given(st.lists(st.booleans()), st.randoms())
def test_lowest_is_always_the_lowest_unanswered_serial(steps: list[bool], random) -> None:
    session, open_serials, given_out = WriteSession(1), set(), 0
    for begins in steps:
        if begins or not open_serials:
            given_out += 1
            assert session.next_serial() == given_out
            open_serials.add(given_out)
        else:
            serial = random.choice(sorted(open_serials))
            open_serials.discard(serial)
            session.mark_answered(serial)
        assert session.lowest == min(open_serials, default=given_out + 1)
