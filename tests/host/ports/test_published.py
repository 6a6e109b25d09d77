"""Connections to a published port reach a running task, whatever happens to the other tasks."""

import errno
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import attrs
import pytest
import trio

from swarmtui.host.feed import Feed
from swarmtui.host.ports import forwarding
from swarmtui.host.ports import published as ports_module
from swarmtui.host.supervisor import NodeCallFailed
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.records import AnyRecord, Cluster, Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, PortConfig, ServiceSpec, TaskSpec
from swarmtui.objects.states import NodeRole, TaskState
from swarmtui.platforms.listeners import linux_listeners
from swarmtui.platforms.ports import bind_error
from swarmtui.wire.host_calls import PublishedPort
from swarmtui.wire.node_calls import RecordsChanged
from tests.host.published import PublishedService, named, published_service, silent
from tests.support.ports import free_port, needs_ipv6
from tests.support.tiers import linux_only
from tests.support.waiting import PATIENCE_S, until

# ------------------------------------------------------------------------------------------------------ choosing a task


@needs_ipv6
async def test_a_task_that_listens_on_ipv6_only_is_reached() -> None:
    async with published_service() as web:
        web.task_address = "::1"
        await web.task(1, named(b"one"))
        await web.listening()
        assert await web.get() == b"one"


@linux_only("a listener on an interface that does not exist")
async def test_a_port_is_held_but_refuses_its_callers_until_the_service_has_listened_once() -> None:
    async with published_service(is_new=True) as web:
        web.add_task(1, free_port())
        await web.listening()
        assert bind_error("127.0.0.1", web.port) == errno.EADDRINUSE
        assert linux_listeners(web.port)
        assert await web.outcome() == "refused"
        await web.task(2, named(b"2"))
        await until(lambda: not web.ports.refusing_ports(), "the port opens")
        assert await web.get() == b"2"
        web.crash(2)
        await (await trio.open_tcp_stream("127.0.0.1", web.port)).aclose()


async def test_round_robin_over_running_tasks() -> None:
    async with published_service() as web:
        for slot in (1, 2, 3):
            await web.task(slot, named(b"%d" % slot))
        await web.listening()
        answers = [await web.get() for _ in range(6)]
        assert sorted(answers) == [b"1", b"1", b"2", b"2", b"3", b"3"]
        assert web.ports.report() == (PublishedPort(web.port, "web", 3, listening=True),)


async def test_a_task_on_a_dead_or_paused_node_gets_no_connections() -> None:
    async with published_service() as web:
        await web.task(1, silent)
        await web.task(2, named(b"2"))
        await web.listening()
        web.dead.add("N1")
        web.ports.on_change()
        assert [await web.get() for _ in range(5)] == [b"2"] * 5


async def test_a_task_that_refuses_is_skipped_without_losing_a_request() -> None:
    async with published_service() as web:
        for slot in (1, 2, 3):
            await web.task(slot, named(b"%d" % slot))
        await web.listening()
        web.crash(1)
        web.crash(3)
        await trio.testing.wait_all_tasks_blocked()
        assert [await web.get() for _ in range(6)] == [b"2"] * 6


async def test_stopping_and_starting_tasks_get_no_connections() -> None:
    async with published_service() as web:
        for slot in (1, 2, 3):
            await web.task(slot, named(b"%d" % slot))
        await web.listening()
        tasks = web.view.tasks
        tasks["t1"] = attrs.evolve(tasks["t1"], desired_state=TaskState.SHUTDOWN)
        starting = attrs.evolve(tasks["t3"].status, state=TaskState.STARTING)
        tasks["t3"] = attrs.evolve(tasks["t3"], status=starting)
        assert [await web.get() for _ in range(4)] == [b"2"] * 4


@asynccontextmanager
async def open_request(web: PublishedService) -> AsyncIterator[trio.SocketStream]:
    """Open a connection to task 1, which responds once the client half-closes."""

    async def serve(stream: trio.SocketStream) -> None:
        await stream.send_all(b"ready")
        await named(b"1")(stream)

    await web.task(1, serve)
    await web.listening()
    async with await trio.open_tcp_stream("127.0.0.1", web.port) as stream:
        assert await stream.receive_some() == b"ready"
        yield stream


async def test_a_drained_task_gets_no_new_connection_and_finishes_those_it_has() -> None:
    drained = trio.Event()

    async def drain() -> None:
        await web.ports.drain("N1", "t1")
        drained.set()

    async with published_service() as web, open_request(web) as stream:
        await web.task(2, named(b"2"))
        web.nursery.start_soon(drain)
        assert [await web.get() for _ in range(3)] == [b"2"] * 3
        assert not drained.is_set()
        await stream.send_eof()
        assert await stream.receive_some() == b"1"
        await until(drained.is_set, "the drain ends")


async def test_draining_a_task_without_connections_does_not_wait() -> None:
    async with published_service() as web, open_request(web):
        await web.task(2, named(b"2"))
        with trio.testing.assert_no_checkpoints():
            await web.ports.drain("N2", "t2")


async def test_a_node_cannot_drain_the_task_of_another() -> None:
    async with published_service() as web:
        await web.task(1, named(b"1"))
        await web.listening()
        await web.ports.drain("N2", "t1")
        assert await web.get() == b"1"


async def test_a_request_is_answered_after_its_port_is_no_longer_published() -> None:
    async with published_service() as web, open_request(web) as stream:
        del web.view.services["web"]
        web.ports.on_change()
        await until(lambda: not web.ports.report(), "the port is closed")
        await stream.send_eof()
        assert await stream.receive_some() == b"1"


@linux_only("a full queue that ignores new callers")
async def test_a_caller_waits_for_a_full_queue_unless_another_replica_accepts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 0)
    monkeypatch.setattr(forwarding, "CONNECT_TIMEOUT_S", 0.01)
    async with published_service() as web:
        (busy,) = await trio.open_tcp_listeners(free_port(), host="127.0.0.1", backlog=0)
        address = busy.socket.getsockname()
        web.add_task(1, address[1])
        await web.task(2, named(b"2"))
        await web.listening()
        async with await trio.open_tcp_stream(*address):  # fills the queue
            assert [await web.get(), await web.get()] == [b"2", b"2"]
        web.crash(2)
        async with await trio.open_tcp_stream("127.0.0.1", web.port) as caller:
            await caller.send_eof()
            with trio.move_on_after(0.1) as waiting:
                await caller.receive_some()
            assert waiting.cancelled_caught
            web.nursery.start_soon(trio.serve_listeners, named(b"1"), [busy])
            assert await caller.receive_some() == b"1"


async def test_a_connection_waits_for_the_task_that_replaces_the_only_one() -> None:
    async with published_service() as web:
        web.publish("web", web.port, replicas=1)
        await web.listening()
        answers: list[bytes] = []

        async def ask() -> None:
            answers.append(await web.get())

        web.nursery.start_soon(ask)
        await trio.testing.wait_all_tasks_blocked(0.02)
        assert answers == []
        await web.task(1, named(b"new"))
        await until(lambda: answers == [b"new"], "it is answered by the new task")


async def test_a_task_that_does_not_listen_is_reported_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """This is how a user learns that a program ignores `$PORT`."""
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 0.1)
    async with published_service() as web:
        port = free_port()
        web.add_task(1, port, ports=(PortConfig(web.port),))
        await web.listening()
        assert [await web.get(), await web.get()] == [b"", b""]
        why = f"connections are closed because nothing listens on port {port} of web.1, its $PORT"
        assert [text for text in web.event_texts if "nothing listens" in text] == [f"web: port {web.port}: {why}"]
        assert [one.trouble for one in web.ports.report()] == [why]
        del web.view.tasks["t1"]
        await web.task(2, named(b"again"))
        assert await web.get() == b"again"
        assert [one.trouble for one in web.ports.report()] == [""]


async def test_a_service_that_is_scaled_to_zero_frees_its_port() -> None:
    async with published_service() as web:
        await web.listening()
        web.publish("web", web.port, replicas=0)
        await until(lambda: not bind_error("127.0.0.1", web.port), "the port is free")


# ---------------------------------------------------------------------------------------------------------- connections


async def test_open_connections_to_a_node_are_closed_when_it_dies() -> None:
    async with published_service() as web:
        await web.task(1, silent)
        await web.listening()
        stream = await trio.open_tcp_stream("127.0.0.1", web.port)
        await stream.send_all(b"hello")
        await trio.testing.wait_all_tasks_blocked(0.02)
        web.dead.add("N1")
        web.ports.on_change()
        with trio.fail_after(PATIENCE_S):
            try:
                assert await stream.receive_some() == b""
            except trio.BrokenResourceError:
                pass
        await stream.aclose()


async def test_a_half_closed_connection_still_carries_the_response() -> None:
    body = b"x" * 1_000_000

    async def echo_length(stream: trio.SocketStream) -> None:
        received = [len(data) async for data in stream]
        await stream.send_all(b"%d " % sum(received) + body)

    async with published_service() as web:
        await web.task(1, echo_length)
        await web.listening()
        assert await web.get(body) == b"1000000 " + body


async def test_a_reset_connection_frees_its_slot(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports_module, "CONNECTIONS_MAX", 2)
    async with published_service() as web:
        await web.task(1, named(b"1"))
        await web.listening()
        for _ in range(6):
            stream = await trio.open_tcp_stream("127.0.0.1", web.port)
            stream.setsockopt(trio.socket.SOL_SOCKET, trio.socket.SO_LINGER, b"\x01\0\0\0\0\0\0\0")
            await stream.aclose()
        assert await web.get() == b"1"


async def test_connections_are_limited_and_wait_their_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports_module, "CONNECTIONS_MAX", 4)
    async with published_service() as web:
        await web.task(1, named(b"1"))
        await web.listening()
        held = [await trio.open_tcp_stream("127.0.0.1", web.port) for _ in range(2)]
        await trio.testing.wait_all_tasks_blocked(0.02)
        answers: list[bytes] = []

        async def ask() -> None:
            answers.append(await web.get())

        web.nursery.start_soon(ask)
        await trio.testing.wait_all_tasks_blocked(0.02)
        assert answers == []
        await held[0].aclose()
        await until(lambda: answers == [b"1"], "its turn has come")
        await held[1].aclose()


async def test_a_full_port_is_reported_and_does_not_starve_the_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(ports_module, "CONNECTIONS_MAX", 20)
    monkeypatch.setattr(ports_module, "WAIT_REPORT_AFTER_S", 0.01)
    async with published_service() as web:
        await web.task(1, named(b"1"))
        await web.listening()
        busy = free_port()
        web.publish("chat", busy)
        web.view.tasks["c1"] = attrs.evolve(web.view.tasks["t1"], id="c1", service_id="chat")
        await web.listening(busy)
        idle = [await trio.open_tcp_stream("127.0.0.1", busy) for _ in range(30)]
        await until(lambda: web.published(busy).trouble, "it is reported")
        why = "connection limit reached (10 open); new connections wait until one closes"
        assert web.published(busy) == PublishedPort(busy, "chat", 1, listening=True, trouble=why)
        assert web.event_texts[-1] == f"chat: port {busy}: {why}"
        assert [await web.get() for _ in range(5)] == [b"1"] * 5
        assert web.published(web.port).trouble == ""
        for stream in idle:
            await stream.aclose()
        await until(lambda: not web.published(busy).trouble, "nobody waits any more")
        assert sum(text.startswith(f"chat: port {busy}: connection limit reached (10") for text in web.event_texts) == 1


# ------------------------------------------------------------------------------------------------------------ listening


async def test_a_taken_port_is_reported_and_tried_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports_module, "LISTEN_RETRY_S", 0.01)
    async with published_service() as web:
        port = free_port()
        (other,) = await trio.open_tcp_listeners(port, host="127.0.0.1")
        web.publish("api", port)
        await until(lambda: "Address already in use" in web.published(port).trouble, "it is reported")
        await other.aclose()
        await web.listening(port)
        said = [text for text in web.event_texts if text.startswith("api")]
        assert len(said) == 2
        assert said[1] == f"api: port {port} is published"


async def test_an_unpublished_port_is_released() -> None:
    async with published_service() as web:
        await web.listening()
        web.view.services.clear()
        web.ports.on_change()
        await until(lambda: web.ports.report() == (), "nothing is published")
        async with (await trio.open_tcp_listeners(web.port, host="127.0.0.1"))[0]:
            pass


async def test_the_first_service_keeps_a_port_and_udp_is_not_forwarded() -> None:
    async with published_service() as web:
        web.publish("other", web.port)
        web.publish("dns", 5353, protocol="udp")
        await web.listening()
        first = PublishedPort(web.port, "web", 0, listening=True)
        dns = PublishedPort(5353, "dns", trouble="udp is not forwarded")
        assert web.ports.report() == (dns, first)


# ----------------------------------------------------------------------------------------------------------------- feed


@attrs.define
class Managers:
    """Fake managers that send the changes which a test supplies. None ends a watch."""

    channels: dict[str, trio.MemorySendChannel[RecordsChanged | None]] = attrs.field(factory=dict)

    async def watch(
        self, node: NodeEntry, tables: tuple[str, ...], on_change: Callable[[RecordsChanged], None]
    ) -> None:
        send, receive = trio.open_memory_channel[RecordsChanged | None](10)
        self.channels[node.name] = send
        async for change in receive:
            if change is None:
                raise NodeCallFailed("gone")
            on_change(change)

    async def tell(self, name: str, index: int, *records: AnyRecord, reset: bool = False) -> None:
        await self.channels[name].send(RecordsChanged(index, reset, records))
        await trio.testing.wait_all_tasks_blocked()


def service(name: str) -> Service:
    return Service(id=name, spec=ServiceSpec(name))


async def test_the_feed_uses_the_most_advanced_view_even_after_its_manager_is_gone(
    nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("swarmtui.host.feed.RETRY_S", 0.01)
    entries = tuple(
        NodeEntry(id=name, name=name, role=NodeRole.MANAGER, address="127.0.0.1:1") for name in ("n1", "n2")
    )
    managers, changes = Managers(), []
    feed = Feed(entries, managers, lambda: changes.append(feed.newest_view.index))
    nursery.start_soon(feed.run)
    await until(lambda: len(managers.channels) == 2, "both are followed")
    await managers.tell("n1", 5, service("a"), reset=True)
    await managers.tell("n2", 3, service("old"), reset=True)
    assert set(feed.newest_view.services) == {"a"}
    await managers.tell("n2", 7, service("b"))
    assert set(feed.newest_view.services) == {"old", "b"}
    assert changes == [5, 7]
    old = dict(managers.channels)
    await managers.channels["n2"].send(None)
    await until(lambda: managers.channels["n2"] is not old["n2"], "it is followed again")
    assert set(feed.newest_view.services) == {"old", "b"}
    await managers.tell("n2", 2, reset=True)
    assert (feed.newest_view.index, set(feed.newest_view.services)) == (5, {"a"})
    await managers.channels["n1"].send(RecordsChanged(8, False, (), (("service", "a"),)))
    await until(lambda: feed.newest_view.services == {}, "it was removed")
    nursery.cancel_scope.cancel()


def test_the_longest_grace_period_counts_only_live_tasks() -> None:
    feed = Feed((NodeEntry(id="n1", name="n1", role=NodeRole.MANAGER, address="a"),), Managers(), lambda: None)
    assert feed.longest_grace_s() == 10.0

    def task(id: str, node_id: str, grace_s: int, state: TaskState) -> Task:
        spec = TaskSpec(ContainerSpec(stop_grace_period_ns=grace_s * 10**9))
        return Task(id=id, service_id="s", service_name="s", node_id=node_id, spec=spec, status=TaskStatus(state))

    tasks = (task("1", "n1", 3, TaskState.RUNNING), task("2", "n2", 30, TaskState.RUNNING))
    cluster = Cluster(id="c", name="c")
    feed.newest_view.apply(RecordsChanged(1, True, (*tasks, task("3", "n1", 99, TaskState.FAILED), cluster)))
    assert (feed.longest_grace_s(), feed.longest_grace_s("n1")) == (30.0, 3.0)
    assert feed.newest_view.cluster == cluster
