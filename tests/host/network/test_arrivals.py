"""A fault begins and ends after the connections that were opened before, even if the host has not accepted them yet."""

import socket
from collections.abc import AsyncIterator
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
import trio

from swarmtui.host.faults import FaultTable
from swarmtui.host.node_control import NodeControl
from swarmtui.objects.faults.traffic import OUTSIDE, TrafficRule
from swarmtui.wire.host_calls import Heal, SetTraffic
from tests.host.published import PublishedService, published_service
from tests.objects.traffic_samples import sides
from tests.support.waiting import FOREVER_S, PATIENCE_S

BURST = 15


async def echo(stream: trio.SocketStream) -> None:
    async for data in stream:
        await stream.send_all(data)


@pytest.fixture
async def web() -> AsyncIterator[PublishedService]:
    async with published_service() as web:
        await web.task(1, echo)
        await web.listening()
        yield web


@pytest.fixture
def control(web: PublishedService) -> NodeControl:
    manifest = SimpleNamespace(nodes=(), raft=SimpleNamespace(election_timeout_s=1.0))
    return NodeControl(
        manifest, FaultTable(()), make_supervisor=None, calls=None, tasks=web.network, events=web.events, save=id
    )


def open_burst(stack: ExitStack, port: int) -> list[socket.socket]:
    """Finish before the host, which runs in this thread, can accept any."""
    return [stack.enter_context(socket.create_connection(("127.0.0.1", port))) for _ in range(BURST)]


async def count_working(connections: list[socket.socket]) -> int:
    count = 0
    for connection in map(trio.socket.from_stdlib_socket, connections):
        try:
            await connection.send(b"x")
            count += len(await connection.recv(1))
        except ConnectionError:
            continue
    return count


@pytest.mark.parametrize(("fault", "working"), [("resets", 0), ("refuses", BURST)])
async def test_connections_from_just_before_a_fault_count_as_open(web, control, fault: str, working: int) -> None:
    with ExitStack() as stack:
        connections = open_burst(stack, web.port)
        await control.set_traffic(SetTraffic(TrafficRule(sides(OUTSIDE, "web"), **{fault: True})))
        assert await count_working(connections) == working


async def test_connections_from_just_before_healing_are_refused(web, control) -> None:
    await control.set_traffic(SetTraffic(TrafficRule(sides(OUTSIDE, "web"), refuses=True)))
    with ExitStack() as stack:
        connections = open_burst(stack, web.port)
        await control.heal(Heal())
        assert await count_working(connections) == 0


async def test_healing_returns_once_the_held_connections_have_reached_their_task(web, control) -> None:
    await control.set_traffic(SetTraffic(TrafficRule(sides(OUTSIDE, "web"))))
    with ExitStack() as stack:
        open_burst(stack, web.port)
        await control.heal(Heal())
        assert sum(one.relay.has_backend for one in web.network.proxy._connections) == BURST


async def test_a_fault_does_not_wait_for_connections_that_a_full_port_cannot_accept(web, control, monkeypatch) -> None:
    monkeypatch.setattr("swarmtui.host.network.arrivals.ROUTING_TIMEOUT_S", FOREVER_S)
    web.ports._free_slots = 4
    with ExitStack() as stack:
        open_burst(stack, web.port)
        with trio.fail_after(PATIENCE_S):
            await control.set_traffic(SetTraffic(TrafficRule(sides(OUTSIDE, "web"))))
