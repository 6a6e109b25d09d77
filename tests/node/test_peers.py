"""Redialling peers, and reporting a refused dial, which is the only proof that a peer is dead."""

from types import SimpleNamespace

import trio
import trio.testing

from swarmtui.node.replication.peers import REDIAL_FIRST_S, PeerEvents, Peers
from swarmtui.wire.dial import DialFailed, DialRefused, HungUp


class RefusalLog:
    def __init__(self) -> None:
        self.refused_at: list[float] = []
        self.events = PeerEvents(lambda _: None, lambda _: None, self._refused)

    def _refused(self, _node_id: str) -> None:
        self.refused_at.append(trio.current_time())


async def run_dials(*answers: Exception, can_spare: bool = False) -> tuple[list[float], list[float]]:
    """Fail each dial with the next error, repeating the last. Return the times of the dials and reported refusals."""
    refusals, dials = RefusalLog(), []
    waiting = list(answers)
    began = trio.current_time()

    async def dial(_node_id: str, _address: str):
        dials.append(trio.current_time() - began)
        await trio.lowlevel.checkpoint()
        raise waiting.pop(0) if len(waiting) > 1 else waiting[0]

    async def serve(_connection) -> None:
        raise AssertionError("nothing was connected")

    peers = Peers("id1", dial, serve, refusals.events, lambda: can_spare)
    peers.set_peers_to_dial({"id2": "127.0.0.1:1"})
    with trio.move_on_after(0.2):
        await peers.run()
    return dials, [at - began for at in refusals.refused_at]


async def test_a_refused_dial_is_reported_immediately(autojump_clock):
    _, refusals = await run_dials(DialRefused("nobody"))
    assert refusals[0] == 0


async def test_a_peer_that_hangs_up_is_redialled_immediately(autojump_clock):
    """A dying process closes its listener last, so the first dial is accepted and dropped, and the next is refused."""
    _, refusals = await run_dials(HungUp("reset"), DialRefused("nobody"))
    assert refusals
    assert refusals[0] < REDIAL_FIRST_S / 4


async def test_a_peer_that_always_hangs_up_is_not_dialled_in_a_tight_loop(autojump_clock):
    dials, refusals = await run_dials(HungUp("a stranger's manners"))
    assert not refusals
    assert len(dials) < 12


async def test_a_node_that_can_spare_a_dead_peer_does_not_redial_it_quickly(autojump_clock):
    dials, _ = await run_dials(HungUp("reset"), DialRefused("nobody"), can_spare=True)
    assert dials == [0]


async def test_a_dial_timeout_is_not_reported_as_a_refusal(autojump_clock):
    _, refusals = await run_dials(DialFailed("no answer in 5 s"))
    assert not refusals


async def test_a_refused_dial_is_not_reported_if_the_peer_has_connected_meanwhile(autojump_clock):
    refusals = RefusalLog()
    peers: Peers

    async def dial(_node_id: str, _address: str):
        connection = SimpleNamespace(identity=SimpleNamespace(node_id="id2"))
        nursery.start_soon(lambda: peers.adopt(connection, dialled_here=False))  # the peer dialled in meanwhile
        await trio.testing.wait_all_tasks_blocked()
        raise DialRefused("nobody")

    async def serve(_connection) -> None:
        await trio.sleep_forever()

    peers = Peers("id1", dial, serve, refusals.events)
    async with trio.open_nursery() as nursery:
        peers.set_peers_to_dial({"id2": "127.0.0.1:1"})
        nursery.start_soon(peers.run)
        await trio.sleep(0.2)
        nursery.cancel_scope.cancel()
    assert not refusals.refused_at


async def test_dials_follow_the_wanted_peers_and_their_addresses(autojump_clock):
    dials: list[tuple[str, str]] = []

    async def dial(node_id: str, address: str):
        dials.append((node_id, address))
        await trio.lowlevel.checkpoint()
        raise DialFailed("silence")

    async def serve(_connection) -> None:
        raise AssertionError("nothing was connected")

    peers = Peers("id1", dial, serve, RefusalLog().events)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(peers.run)
        peers.set_peers_to_dial({"id1": "127.0.0.1:1", "id2": "127.0.0.1:2", "id3": "127.0.0.1:3"})
        await trio.sleep(0.1)
        peers.set_peers_to_dial({"id2": "127.0.0.1:22"})
        await trio.sleep(1.0)
        dials.clear()
        await trio.sleep(2.0)
        assert set(dials) == {("id2", "127.0.0.1:22")}
        peers.set_peers_to_dial({"id3": "127.0.0.1:3"})
        await trio.sleep(1.0)
        dials.clear()
        await trio.sleep(2.0)
        assert set(dials) == {("id3", "127.0.0.1:3")}
        nursery.cancel_scope.cancel()
