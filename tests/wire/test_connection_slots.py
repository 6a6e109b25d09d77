"""A program that leaks connections loses only its own, and learns why."""

from contextlib import AsyncExitStack

import pytest
import trio

from swarmtui.wire import connection_slots
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.connection import Connection
from swarmtui.wire.dial import TooManyConnections, dial
from swarmtui.wire.listener import ListenerLimits
from tests.support.waiting import PATIENCE_S, until
from tests.wire.connections import N1, N2, W1
from tests.wire.servers import Server, assert_accepts_a_node


@pytest.fixture
async def small_server(certified, nursery, monkeypatch) -> Server:
    """A manager with four connection slots, on which connections count as idle immediately."""
    monkeypatch.setattr(connection_slots, "IDLE_S", 0.0)
    limits = ListenerLimits(connections_max=4)
    return await Server(certified.credentials(PeerRole.MANAGER, N2), nursery, limits=limits).start()


async def leak(server: Server, credentials, count: int, stack: AsyncExitStack) -> list[Connection]:
    return [
        await stack.enter_async_context(await dial(server.address, credentials, N2, timeout_s=5)) for _ in range(count)
    ]


def mark_all_busy(server: Server) -> None:
    for connection in server.connections:
        connection.calls_in_progress = {1: "a call"}


async def served(server: Server, count: int) -> None:
    """Wait until the server has this many connections, which happens slightly after the dials return."""
    await until(lambda: len(server.connections) >= count)


async def test_a_client_that_leaks_connections_loses_only_its_own(small_server, certified):
    async with AsyncExitStack() as stack:
        leaked = await leak(small_server, certified.credentials(PeerRole.TASK, W1), 4, stack)
        (admin,) = await leak(small_server, certified.credentials(PeerRole.ADMIN), 1, stack)
        with trio.fail_after(PATIENCE_S):
            await leaked[0].receive_loop(lambda messages: None)
        assert leaked[0].ended == "too many connections: 4 open, 4 of them from tasks on w1"
        (observer,) = await leak(small_server, certified.credentials(PeerRole.OBSERVER), 1, stack)
        await leak(small_server, certified.credentials(PeerRole.TASK, W1), 3, stack)
        assert [one.ended for one in (admin, observer)] == [None, None]
        await assert_accepts_a_node(small_server, certified)
        assert {str(refusal.peer) for refusal in small_server.refused} == {"a task on w1"}
        assert {refusal.rule for refusal in small_server.refused} == {"too-many"}


async def test_a_task_whose_connections_are_all_busy_is_refused_another(small_server, certified):
    task = certified.credentials(PeerRole.TASK, W1)
    async with AsyncExitStack() as stack:
        busy = await leak(small_server, task, 4, stack)
        await served(small_server, 4)
        mark_all_busy(small_server)
        with pytest.raises(TooManyConnections, match="too many connections: 4 open, 4 of them from tasks on w1"):
            await dial(small_server.address, task, N2)
        assert [one.ended for one in busy] == [None] * 4
        await leak(
            small_server, certified.credentials(PeerRole.TASK, N1), 1, stack
        )  # another node's tasks still get in


async def test_an_admin_is_admitted_even_if_all_its_connections_are_busy(small_server, certified, monkeypatch):
    """`status`, `heal` and `down` evict a recent connection, so that long-lived ones survive."""
    monkeypatch.setattr(connection_slots, "EVICTABLE_NEWEST_MAX", 2)
    admin = certified.credentials(PeerRole.ADMIN)
    async with AsyncExitStack() as stack:
        watches = await leak(small_server, admin, 4, stack)
        await served(small_server, 4)
        mark_all_busy(small_server)
        await leak(small_server, admin, 1, stack)
        with trio.fail_after(PATIENCE_S):
            await watches[2].receive_loop(lambda messages: None)
        assert "too many connections" in watches[2].ended
        assert [watches[at].ended for at in (0, 1, 3)] == [None] * 3


async def test_a_slot_is_freed_when_its_connection_ends(small_server, certified):
    task = certified.credentials(PeerRole.TASK, W1)
    for _ in range(3):
        async with AsyncExitStack() as stack:
            await leak(small_server, task, 4, stack)
        await until(lambda: not any(connection.ended is None for connection in small_server.connections))
    assert small_server.refused == []
