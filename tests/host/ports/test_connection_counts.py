"""The host counts what became of each connection to a published port, as its client saw it."""

import socket
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import attrs
import pytest
import trio
import trio.testing

from swarmtui.host.ports import connection_counter, forwarding
from swarmtui.host.ports.connection_counter import CLOSED_REPORTED_S, WAIT_MIN_S, ConnectionCounter
from swarmtui.objects.run_state import RunState
from swarmtui.wire.host_calls import ConnectionCounts, PortCount
from tests.host.published import PublishedService, named, published_service, silent
from tests.support.waiting import until

# ------------------------------------------------------------------------------------------------------- real sockets


@asynccontextmanager
async def serving(*handlers) -> AsyncIterator[PublishedService]:
    async with published_service() as web:
        for slot, handler in enumerate(handlers, 1):
            await web.task(slot, handler)
        await web.listening()
        yield web


async def take_count(web: PublishedService, *, still_open: int = 0) -> PortCount:
    """Return what was counted since the last call, without waiting for the end of the second."""
    await until(lambda: web.ports._published[web.port].connections == still_open, "the connections end")
    (count,) = web.ports.counter._take_counts()
    return count


async def open_to_task(web: PublishedService) -> trio.SocketStream:
    stream = await trio.open_tcp_stream("127.0.0.1", web.port)
    await until(lambda: web.ports._forwarder._forwarded and not web.ports.counter._waiting, "a task accepts it")
    return stream


def close_with_reset(stream: trio.SocketStream) -> None:
    stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    stream.socket.close()


async def test_connections_are_counted_for_the_task_that_answered() -> None:
    async with serving(named(b"t1"), named(b"t2"), named(b"t3")) as web:
        web.crash(3)
        answers = [(await web.get()).decode() for _ in range(9)]
        count = await take_count(web)
        assert count.accepted == {"t1": answers.count("t1"), "t2": answers.count("t2")}
        assert sum(count.accepted.values()) == 9
        assert (count.port, count.service, count.failed, count.broken) == (web.port, "web", 0, 0)


async def test_a_connection_waits_and_is_then_counted_once() -> None:
    async with serving() as web:
        stream = await trio.open_tcp_stream("127.0.0.1", web.port)
        await until(lambda: web.ports.counter._waiting, "it arrives")
        await trio.sleep(WAIT_MIN_S)
        assert await take_count(web, still_open=1) == PortCount(web.port, "web", waiting=1)
        await web.task(1, named(b"one"))
        await stream.send_eof()
        assert await stream.receive_some() == b"one"
        await stream.aclose()
        count = await take_count(web)
        assert (count.accepted, count.waited, count.waiting, count.failed) == ({"t1": 1}, 1, 0, 0)
        assert count.longest_wait_s >= WAIT_MIN_S


async def test_a_connection_that_finds_no_task_has_failed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 0.01)
    async with serving() as web:
        assert await web.outcome() == "closed"
        assert await take_count(web) == PortCount(web.port, "web", failed=1)


async def test_a_reset_by_the_task_breaks_a_connection() -> None:
    async def resets(stream: trio.SocketStream) -> None:
        await stream.receive_some()
        close_with_reset(stream)

    async with serving(resets) as web:
        assert await web.outcome() == "reset"
        count = await take_count(web)
        assert (count.accepted, count.broken) == ({"t1": 1}, 1)


async def test_a_reset_by_the_client_does_not_count_as_a_broken_connection() -> None:
    async with serving(silent) as web:
        close_with_reset(await open_to_task(web))
        count = await take_count(web)
        assert (count.accepted, count.broken, count.failed) == ({"t1": 1}, 0, 0)


@pytest.mark.parametrize("has_answered", [False, True])
async def test_a_dead_node_breaks_the_connections_that_still_expect_data(has_answered: bool) -> None:
    async def serve(stream: trio.SocketStream) -> None:
        if has_answered:
            await stream.send_eof()
        await trio.sleep_forever()

    async with serving(serve) as web, await open_to_task(web) as stream:
        if has_answered:
            assert await stream.receive_some() == b""
        await take_count(web, still_open=1)
        web.dead.add("N1")
        web.ports.on_change()
        await until(lambda: not web.ports._published[web.port].connections, "it is closed")
        expected = () if has_answered else (PortCount(web.port, "web", broken=1),)
        assert web.ports.counter._take_counts() == expected


async def test_a_port_is_reported_as_closed_while_it_refuses_connections() -> None:
    async with serving(named(b"one")) as web:
        await web.get()
        await take_count(web)
        web.kill(1)
        await until(lambda: not web.published(web.port).listening, "it closes")
        assert await web.outcome() == "refused"
        count = await take_count(web)
        assert count.closed_s > 0
        assert count.is_closed
        assert (count.accepted, count.failed) == ({}, 0)
        await web.task(2, named(b"two"))
        await web.listening()
        assert not (await take_count(web)).is_closed
        assert web.ports.counter._take_counts() == ()


async def test_a_stopped_service_has_a_closed_port_and_a_removed_one_has_none() -> None:
    async with serving(named(b"one")) as web:
        await web.get()
        await until(lambda: not web.ports._published[web.port].connections, "it ends")
        web.view.services["web"] = attrs.evolve(web.view.services["web"], run_state=RunState.STOPPED)
        web.ports.on_change()
        await until(lambda: not web.ports.report(), "the port is freed")
        assert web.ports.counter._take_counts()[0].closed_s > 0
        del web.view.services["web"]
        web.ports.on_change()
        await trio.testing.wait_all_tasks_blocked()
        assert web.ports.counter._take_counts() == ()


async def test_a_connection_to_a_paused_task_waits_until_that_is_resumed() -> None:
    async with serving(silent) as web:
        task = web.view.tasks["t1"]
        web.view.tasks["t1"] = attrs.evolve(task, status=attrs.evolve(task.status, paused_at=1.0))
        async with await trio.open_tcp_stream("127.0.0.1", web.port):
            await until(lambda: any(visit.task_id for visit in web.ports.counter._waiting), "the kernel accepts it")
            await trio.sleep(WAIT_MIN_S)
            assert await take_count(web, still_open=1) == PortCount(web.port, "web", waiting=1)
            web.view.tasks["t1"] = task
            count = await take_count(web, still_open=1)
            assert (count.accepted, count.waited, count.waiting) == ({"t1": 1}, 1, 0)


# ------------------------------------------------------------------------------------------------------------ reports


@pytest.fixture
def wall_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection_counter, "wall_time", lambda: 1000 + trio.current_time())


@asynccontextmanager
async def reporting() -> AsyncIterator[tuple[ConnectionCounter, list[ConnectionCounts]]]:
    counter = ConnectionCounter(lambda _: False)
    reports: list[ConnectionCounts] = []

    async def follow() -> None:
        async for report in counter.follow():
            reports.append(report)  # noqa: PERF401 - the stream never ends

    async with trio.open_nursery() as nursery:
        nursery.start_soon(counter.run, lambda: None)
        nursery.start_soon(follow)
        yield counter, reports
        nursery.cancel_scope.cancel()


def serve_one(counter: ConnectionCounter) -> None:
    visit = counter.begin(8080, "web")
    counter.reach(visit, "t1")
    counter.end(visit, is_broken=False)


async def has_timer() -> bool:
    await trio.testing.wait_all_tasks_blocked()
    return trio.lowlevel.current_statistics().seconds_to_next_deadline != float("inf")


async def test_each_second_with_traffic_gets_one_report_and_then_the_counter_sleeps(autojump_clock, wall_clock) -> None:
    async with reporting() as (counter, reports):
        assert not await has_timer()
        for _ in range(12):
            serve_one(counter)
            await trio.sleep(0.25)
        await trio.sleep(2)
        assert [(int(report.time), report.ports[0].accepted["t1"]) for report in reports] == [
            (1000, 4),
            (1001, 4),
            (1002, 4),
        ]
        assert not await has_timer()
        assert await anext(counter.follow()) == reports[0]


async def test_a_closed_port_is_reported_only_for_a_while_after_its_last_connection(autojump_clock, wall_clock) -> None:
    async with reporting() as (counter, reports):
        counter.set_closed(8080, is_closed=True)
        assert not await has_timer()
        serve_one(counter)
        counter.set_closed(8080, is_closed=True)
        await trio.sleep(2 * CLOSED_REPORTED_S)
        assert sum(report.ports[0].closed_s for report in reports) == pytest.approx(CLOSED_REPORTED_S, abs=1)
        assert not await has_timer()
