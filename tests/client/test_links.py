"""Dialling a node: sharing one dial between calls, and slow handshakes."""

import pytest
import trio

from swarmtui.client import NotReached, connect, lookups, status
from swarmtui.client.routing import links
from swarmtui.wire.dial import DialFailed, dial
from swarmtui.wire.node_calls import GetStatus, NodeReport
from tests.client.fake_swarm import node_id
from tests.support.waiting import PATIENCE_S


class SlowDials:
    """Blocks dials to n1 until the test releases them."""

    def __init__(self) -> None:
        self.begun = 0
        self.released = trio.Event()
        self.fails = False

    async def __call__(self, address, credentials, expected, **options):
        if expected != node_id("n1"):
            return await dial(address, credentials, expected, **options)
        self.begun += 1
        await self.released.wait()
        if self.fails:
            raise DialFailed("no answer")
        return await dial(address, credentials, expected, **options)


@pytest.fixture
def dials(monkeypatch: pytest.MonkeyPatch) -> SlowDials:
    slow = SlowDials()
    monkeypatch.setattr(links, "dial", slow)
    return slow


async def test_a_dial_continues_after_its_caller_times_out(world, dials, virtual_network):
    """If each call started a new dial, a handshake slower than a call's timeout would never finish."""
    await world.start()
    async with connect(world.directory) as cluster:
        for _ in range(3):
            with pytest.raises(NotReached, match=r"connection timed out after 0(\.01)? s"):
                await cluster.ask("n1", GetStatus(), 0.01)
        dials.released.set()
        with trio.fail_after(5):
            assert isinstance(await cluster.ask("n1", GetStatus(), 5.0), NodeReport)
        assert dials.begun == 1


async def test_a_caller_that_joins_a_failing_dial_dials_again(world, dials):
    await world.start()
    async with connect(world.directory) as cluster:
        with pytest.raises(NotReached):
            await cluster.ask("n1", GetStatus(), 0.01)
        dials.fails = True
        found = []

        async def ask() -> None:
            found.append(await cluster.ask("n1", GetStatus(), 5.0))

        with trio.fail_after(PATIENCE_S):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(ask)
                await trio.testing.wait_all_tasks_blocked()
                failing, dials.released = dials.released, trio.Event()
                failing.set()
                while dials.begun < 2:
                    await trio.lowlevel.checkpoint()
                dials.fails = False
                dials.released.set()
        assert isinstance(found[0], NodeReport)
        assert dials.begun == 2


async def test_status_waits_for_slow_handshakes(world, monkeypatch: pytest.MonkeyPatch, virtual_network):

    async def slow(*args, **options):
        await trio.sleep(0.2)
        return await dial(*args, **options)

    monkeypatch.setattr(links, "dial", slow)
    monkeypatch.setattr(status, "STATUS_TIMEOUT_S", 0.05)
    monkeypatch.setattr(status, "NO_LEADER_TIMEOUT_S", 5.0)
    await world.start()
    async with connect(world.directory) as cluster:
        found = await cluster.status()
    assert found.leader == "n1"
    assert found.quorum.held


@pytest.mark.parametrize("what", ["write", "read"])
async def test_a_call_waits_for_the_first_connection_if_all_dials_are_slow(
    world, monkeypatch: pytest.MonkeyPatch, what
):
    """The dials succeed only after every first attempt has timed out."""
    released = trio.Event()
    for module, name in ((links, "CONNECT_WAIT_S"), (lookups, "TIMEOUT_S")):
        monkeypatch.setattr(module, name, 0.01)

    async def crowded(*args, **options):
        await released.wait()
        return await dial(*args, **options)

    async def until_all_wait_for_connections() -> None:
        await reaching.wait()
        released.set()

    monkeypatch.setattr(links, "dial", crowded)
    await world.start()
    async with connect(world.directory) as cluster:
        reaching, reach_any = trio.Event(), cluster._connections.reach_any

        async def reach(timeout_s: float) -> bool:
            reaching.set()
            return await reach_any(timeout_s)

        monkeypatch.setattr(cluster._connections, "reach_any", reach)
        cluster.nursery.start_soon(until_all_wait_for_connections)
        if what == "write":
            assert await cluster.kv.put("color", "green")
        else:
            assert await cluster.kv.get("color") is None


async def test_a_shielded_call_stops_dialling_once_the_client_is_cancelled(world):
    """The release of a lock is such a call."""
    await world.start()
    async with connect(world.directory) as cluster:
        cluster.nursery.cancel_scope.cancel()
        with trio.CancelScope(shield=True), pytest.raises(NotReached, match="the client is closing"):
            await cluster._connections.link("n1").caller()
