"""Link faults between nodes: cuts are silent, delay keeps the order, and loss drops Raft frames."""

import time

import pytest
import trio
import trio.testing

from swarmtui.objects.dispatch import Beat
from swarmtui.objects.faults.slow_motion import Stretch
from swarmtui.raft.messages import ReadReply
from swarmtui.raft.reasons import Why
from swarmtui.stretched_clock import NodeClock
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.channels import Channel
from swarmtui.wire.connection import FRAMES_LOST
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.messages import Request
from swarmtui.wire.node_calls import GetStatus, LinkFault
from swarmtui.wire.outgoing import RETRANSMIT_S
from tests.support.waiting import PATIENCE_S
from tests.wire.connections import N1, N2, identity, memory_pair, receive, receive_all, set_faults, tls_pair

MANAGER_1, MANAGER_2 = identity(PeerRole.MANAGER, N1), identity(PeerRole.MANAGER, N2)


def raft_message(source: str, target: str, text: str) -> ReadReply:
    """Return a Raft message that carries a text. Only Raft messages may be lost."""
    return ReadReply(
        cluster="c", source=source, target=target, term=1, ticket=1, index=1, why=Why("peer-says", said=text)
    )


def texts(messages) -> list[str]:
    return [message.why.operands["said"] for _, message in messages]


def beats(messages) -> list[str]:
    return [message.session for _, message in messages]


async def test_a_cut_drops_frames_in_its_direction_only():
    faults = LinkFaults()
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    set_faults(left, faults)
    async with left, right:
        faults.set([LinkFault(N2, cut_out=True)])
        assert left.send_soon(Channel.RAFT, raft_message(N1, N2, "lost"))
        right.send_soon(Channel.RAFT, raft_message(N2, N1, "back"))
        assert texts(await receive(left)) == ["back"]
        heard_at = left.heard_at
        faults.set([LinkFault(N2, cut_in=True)])
        right.send_soon(Channel.RAFT, raft_message(N2, N1, "unheard"))
        left.send_soon(Channel.RAFT, raft_message(N1, N2, "heard"))
        assert texts(await receive(right)) == ["heard"]
        with trio.move_on_after(0.05) as waiting:
            await receive(left)
        assert waiting.cancelled_caught
        assert left.heard_at == heard_at
        faults.set([])
        right.send_soon(Channel.RAFT, raft_message(N2, N1, "again"))
        assert texts(await receive(left)) == ["again"]
        assert left.heard_at > heard_at


async def test_queued_frames_are_lost_when_the_link_is_cut():
    faults = LinkFaults()
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    set_faults(left, faults)
    left.send_soon(Channel.RAFT, raft_message(N1, N2, "before"))
    faults.set([LinkFault(N2, cut_out=True)])
    async with left, right:
        await trio.testing.wait_all_tasks_blocked()
        faults.set([])
        left.send_soon(Channel.RAFT, raft_message(N1, N2, "after"))
        assert texts(await receive(right)) == ["after"]


async def test_the_death_of_a_peer_is_not_noticed_through_a_cut(certified):
    n1, n2 = certified.credentials(PeerRole.MANAGER, N1), certified.credentials(PeerRole.MANAGER, N2)
    faults = LinkFaults()
    async with tls_pair(n1, n2) as (left, right):
        set_faults(left, faults)
        faults.set([LinkFault(N2, cut_in=True)])
        right._stream.close()
        with trio.move_on_after(0.1) as waiting:
            await receive(left)
        assert waiting.cancelled_caught
        for _ in range(3):
            assert left.send_soon(Channel.AGENT, Beat("into the dark"))
            await trio.testing.wait_all_tasks_blocked(0.02)
        assert left.ended is None
        faults.set([])
        with trio.fail_after(PATIENCE_S):
            assert await receive_all(left) == []
        assert left.ended is not None


async def test_a_goodbye_does_not_cross_a_cut():
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    set_faults(left, LinkFaults([LinkFault(N2, cut_out=True, cut_in=True)]))
    set_faults(right, LinkFaults([LinkFault(N1, cut_out=True, cut_in=True)]))
    async with right:
        async with left:
            await left.aclose("secret")
        with trio.move_on_after(0.05) as waiting:
            await receive(right)
        assert waiting.cancelled_caught
        assert right.ended is None


async def test_a_fault_expires_on_time_even_if_the_wall_clock_jumps():
    wall, clock = [100.0], [7.0]
    fault = LinkFault(N2, cut_out=True, until=110.0)
    faults = LinkFaults([fault], wall=lambda: wall[0], monotonic=lambda: clock[0])
    wall[0], clock[0] = 3700.0, 16.9
    assert not faults.can_connect(N2)
    assert faults.can_receive(N2)
    assert len(faults.current()) == 1
    wall[0], clock[0] = -3500.0, 17.0
    assert faults.can_connect(N2)
    assert faults.current() == ()


async def test_waiting_for_a_link_ends_when_its_fault_expires_or_is_healed():
    faults = LinkFaults([LinkFault(N2, cut_in=True, until=time.time() + 0.05)])
    with trio.fail_after(PATIENCE_S):
        await faults.wait_until_receiving(N2)
    faults.set([LinkFault(N2, cut_in=True)])
    async with trio.open_nursery() as nursery:
        nursery.start_soon(faults.wait_until_connectable, N2)
        await trio.testing.wait_all_tasks_blocked()
        faults.set([])


async def test_delayed_frames_keep_their_order(autojump_clock):
    draws = iter([1.0, 0.0, 0.5, 0.9])
    faults = LinkFaults([LinkFault(N2, delay_ms=200, jitter_ms=100)], draw=lambda: next(draws))
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    set_faults(left, faults)
    async with left, right:
        started = trio.current_time()
        for number in range(3):
            left.send_soon(Channel.AGENT, Beat(str(number)))
        faults.set([])
        left.send_soon(Channel.AGENT, Beat("3"))
        received: list[str] = []
        while len(received) < 4:
            received += beats(await receive(right))
        assert received == ["0", "1", "2", "3"]
        assert trio.current_time() - started == pytest.approx(0.3)


async def test_loss_drops_outgoing_raft_frames():
    draws = iter([0.1, 0.9, 0.05, 0.5, 0.0])
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    set_faults(left, LinkFaults([LinkFault(N2, loss=0.2)], draw=lambda: next(draws)))
    async with left, right:
        for number in range(4):
            assert left.send_soon(Channel.RAFT, raft_message(N1, N2, str(number)))
        received: list[str] = []
        while len(received) < 2:
            received += texts(await receive(right))
        assert received == ["1", "3"]


@pytest.mark.parametrize("role", [PeerRole.ADMIN, PeerRole.OBSERVER, PeerRole.HOST])
async def test_the_admin_the_observer_and_the_host_are_never_cut_off(role):
    everywhere = LinkFaults([LinkFault(str(role), cut_in=True, cut_out=True), LinkFault(N1, cut_in=True, cut_out=True)])
    left, right = memory_pair(identity(role), MANAGER_1, faults=everywhere)
    async with left, right:
        left.send_soon(Channel.CLIENT, Request(1, GetStatus()))
        with trio.fail_after(PATIENCE_S):
            assert await receive(right) == [(Channel.CLIENT, Request(1, GetStatus()))]


def test_out_of_range_fault_values_are_refused():
    for bad in (LinkFault(N1, loss=1.5), LinkFault(N1, delay_ms=-1), LinkFault(N1, jitter_ms=float("nan"))):
        with pytest.raises(ValueError, match=r"loss|delay"):
            LinkFaults([bad])


async def test_a_connection_closes_after_a_cut_dropped_a_frame_of_a_reliable_channel():
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    faults = set_faults(left, LinkFaults([LinkFault(N2, cut_out=True)]))
    async with left, right:
        assert left.send_soon(Channel.AGENT, Beat("swallowed"))
        await trio.testing.wait_all_tasks_blocked()
        assert left.ended is None
        faults.set([])
        left.send_soon(Channel.RAFT, raft_message(N1, N2, "the link carries again"))
        assert texts(await receive(right)) == ["the link carries again"]
        assert await receive(right) == []
        assert right.ended == FRAMES_LOST


@pytest.mark.parametrize("cut_at", ["sender", "receiver"])
async def test_no_frame_of_a_reliable_channel_arrives_after_one_that_was_dropped(cut_at, nursery):
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    if cut_at == "sender":
        faults = set_faults(left, LinkFaults([LinkFault(N2, cut_out=True)]))
    else:
        faults = set_faults(right, LinkFaults([LinkFault(N1, cut_in=True)]))
    received = []
    async with left, right:
        nursery.start_soon(right.receive_loop, received.extend)
        left.send_soon(Channel.AGENT, Beat("dropped"))
        await trio.testing.wait_all_tasks_blocked()
        faults.set([])
        left.send_soon(Channel.AGENT, Beat("after the gap"))
        await trio.testing.wait_all_tasks_blocked()
        assert (received, right.ended) == ([], FRAMES_LOST)


async def test_loss_only_delays_frames_of_a_reliable_channel(autojump_clock):
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    set_faults(left, LinkFaults([LinkFault(N2, loss=1.0)]))
    async with left, right:
        left.send_soon(Channel.AGENT, Beat("late"))
        assert beats(await receive(right)) == ["late"]
        assert trio.current_time() >= RETRANSMIT_S


async def test_a_connection_that_lost_frames_closes_even_if_the_other_end_is_healed_later():
    """The two ends are healed one after the other, so the second drops the first one's goodbye. The connection must
    still close on both sides.
    """
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    ours = set_faults(left, LinkFaults([LinkFault(N2, cut_out=True)]))
    theirs = set_faults(right, LinkFaults([LinkFault(N1, cut_in=True)]))
    async with left, right, trio.open_nursery() as nursery:
        left.send_soon(Channel.AGENT, Beat("swallowed"))
        await trio.testing.wait_all_tasks_blocked()
        nursery.start_soon(receive, left)
        nursery.start_soon(receive, right)
        ours.set([])
        left.send_soon(Channel.RAFT, raft_message(N1, N2, "unheard"))
        await trio.testing.wait_all_tasks_blocked()
        assert left.ended == FRAMES_LOST
        assert right.ended is None, "a cut is silence, and never an end"
        theirs.set([])
        with trio.fail_after(PATIENCE_S):
            assert await receive(right) == []
        assert right.ended is not None


@pytest.mark.parametrize(("later_pace", "arrives_after_s"), [(20, 0.8), (100, 0.8), (1, 0.4 + 0.4 / 20)])
async def test_a_faster_pace_shortens_the_transit_of_a_message_and_a_slower_one_does_not_lengthen_it(
    autojump_clock, monkeypatch, later_pace, arrives_after_s
):
    clock = NodeClock()
    for module in ("connection", "outgoing"):
        monkeypatch.setattr(f"swarmtui.wire.{module}.NODE_CLOCK", clock)
    clock.stretch(Stretch(20, 20), election_timeout_s=0.5)
    left, right = memory_pair(MANAGER_1, MANAGER_2)
    async with left, right:
        started = trio.current_time()
        left.send_soon(Channel.RAFT, raft_message(N1, N2, "0"))
        assert left.last_delay_s == pytest.approx(0.8)
        await trio.sleep(0.4)
        clock.stretch(Stretch(later_pace, later_pace), election_timeout_s=0.5)
        await receive(right)
        assert trio.current_time() - started == pytest.approx(arrives_after_s)
