"""After an injected kill, new connections fail at once. Crashes, updates and restarts still hold them."""

from collections.abc import AsyncIterator

import pytest
import trio

from swarmtui.host.ports import forwarding
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskState
from tests.host.published import PublishedService, named, published_service
from tests.support.ports import free_port
from tests.support.waiting import until


@pytest.fixture
async def web(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[PublishedService]:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 3600)  # a connection that is held makes the test time out
    async with published_service() as web:
        await web.task(1, named(b"1"))
        await web.listening()
        yield web


async def until_closed(web: PublishedService) -> None:
    await until(lambda: not web.published(web.port).listening, "the port is closed")
    assert (web.published(web.port).is_killed, web.published(web.port).trouble) == (True, "")


async def assert_held_until_a_task_runs(web: PublishedService, nursery: trio.Nursery) -> None:
    outcomes = []

    async def call() -> None:
        outcomes.append(await web.outcome())

    nursery.start_soon(call)
    await until(lambda: web.network.proxy._connections or outcomes, "the connection is accepted")
    await web.task(9, named(b"9"))
    await until(lambda: outcomes, "an answer")
    assert outcomes == ["9"]


async def test_the_port_refuses_connections_until_the_replacement_runs(web: PublishedService) -> None:
    web.kill(1)
    await until_closed(web)
    assert await web.outcome() == "refused"
    await web.task(2, named(b"2"))
    await web.listening()
    assert await web.outcome() == "2"
    assert web.event_texts.count(f"web: port {web.port} is published") == 1


async def test_killing_the_tasks_node_closes_the_port_too(web: PublishedService) -> None:
    web.killed.add("N1")
    web.ports.on_change()
    await until_closed(web)
    assert await web.outcome() == "refused"


async def test_a_replacement_that_does_not_listen_yet_holds_no_connection(web: PublishedService) -> None:
    web.kill(1)
    status = TaskStatus(TaskState.RUNNING, port=free_port())
    web.view.tasks["t2"] = Task(id="t2", service_id="web", service_name="web", slot=1, node_id="N1", status=status)
    web.ports.on_change()
    assert await web.outcome() == "reset"


async def test_another_replica_keeps_serving(web: PublishedService) -> None:
    await web.task(2, named(b"2"))
    web.kill(1)
    assert [await web.outcome() for _ in range(3)] == ["2"] * 3


async def test_a_crash_after_the_recovery_holds_connections(web: PublishedService, nursery: trio.Nursery) -> None:
    web.kill(1)
    await until_closed(web)
    await web.task(2, named(b"2"))
    await web.listening()
    assert await web.outcome() == "2"
    web.crash(2)
    await trio.testing.wait_all_tasks_blocked()
    await assert_held_until_a_task_runs(web, nursery)


async def test_a_restart_holds_connections_even_after_a_kill(web: PublishedService, nursery: trio.Nursery) -> None:
    web.kill(1)
    await until_closed(web)
    await web.task(2, named(b"2"))
    await web.listening()
    await web.ports.drain("N2", "t2")
    web.kill(2)  # as when its grace period ends
    await assert_held_until_a_task_runs(web, nursery)


async def test_a_service_that_is_scaled_to_zero_and_back_listens_again(web: PublishedService) -> None:
    web.kill(1)
    await until_closed(web)
    web.publish("web", web.port, replicas=0)
    await until(lambda: not web.ports.report(), "the port is given up")
    web.publish("web", web.port)
    await web.listening()
