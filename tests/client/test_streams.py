"""Watches and event streams survive node failures without repeating or losing items."""

import time

import trio

from swarmtui.objects.records import KeyValue
from tests.client.fake_swarm import connected, until
from tests.support.waiting import PATIENCE_S


async def texts(events, count: int) -> list[str]:
    found = []
    with trio.fail_after(PATIENCE_S):
        async for event in events:
            found.append(f"{event.node}: {event.text}")
            if len(found) == count:
                break
    return found


async def test_past_events_of_all_nodes_are_merged_by_time(world, cluster, virtual_network):
    await world.start_host()
    now = time.time()
    world.nodes["n2"].add_event("raft", "second", now - 2)
    world.nodes["n1"].add_event("raft", "first", now - 3)
    world.host_events.add_event("host", "third", now - 1)
    found = [event async for event in cluster.events(follow=False)]
    assert [event.text for event in found] == ["first", "second", "third"]
    assert [event.node for event in found] == ["n1", "n2", "host"]
    since = [event.text async for event in cluster.events(since=now - 2.5, follow=False)]
    assert since == ["second", "third"]


async def test_events_resume_after_a_disconnection_without_duplicates(world, cluster, virtual_network):
    n1, n2 = world.nodes["n1"], world.nodes["n2"]
    n2.add_event("raft", "held", time.time())
    events = cluster.events(since=time.time() - 60)
    assert await texts(events, 1) == ["n2: held"]
    events = cluster.events(since=time.time() - 60)
    received: list[str] = []
    enough = trio.Event()

    async def read() -> None:
        async for event in events:
            received.append(event.text)
            if event.text == "last":
                enough.set()
                return

    async with trio.open_nursery() as nursery:
        nursery.start_soon(read)
        with trio.fail_after(10):
            await until(lambda: "held" in received and n1.calls["Observe"])
            n2.add_event("raft", "live")
            await until(lambda: "live" in received)
            await n2.die()
            n1.add_event("election", "n2 is gone")
            n2.add_event("raft", "said while nobody listened")
            await n2.start()
            await until(lambda: "said while nobody listened" in received)
            n2.add_event("raft", "last")
            await enough.wait()
    assert received == ["held", "live", "n2 is gone", "said while nobody listened", "last"]


async def test_events_of_a_restarted_node_are_followed_from_its_first(world, cluster, virtual_network):
    n3 = world.nodes["n3"]
    for number in range(5):
        n3.add_event("raft", f"before {number}")
    received: list[str] = []

    async def read() -> None:
        async for event in cluster.events(since=time.time() - 60):
            received.append(event.text)  # noqa: PERF401 - the list is read while it grows

    async with trio.open_nursery() as nursery:
        nursery.start_soon(read)
        with trio.fail_after(10):
            await until(lambda: len(received) >= 5)
            await n3.die()
            n3.events.clear()
            n3.started_at += 1.0
            n3.add_event("raft", "after")
            await n3.start()
            await until(lambda: len(received) >= 6)
        nursery.cancel_scope.cancel()
    assert received == [*(f"before {number}" for number in range(5)), "after"]


async def test_a_watch_yields_new_changes_and_survives_its_managers_death(world, virtual_network):
    await world.start()
    async with connected(world) as cluster:
        for key in ("a/first", "a/old", "a/same", "a/still"):
            await cluster.kv.put(key, "1")
        changes: list[tuple[str, bytes | None]] = []

        async def watch() -> None:
            async for change in cluster.kv.watch("a/"):
                changes.append((change.key, change.record.value if change.record else None))  # noqa: PERF401 - as above

        async with trio.open_nursery() as nursery:
            nursery.start_soon(watch)
            with trio.fail_after(10):
                await until(lambda: sum(node.calls["WatchRecords"] for node in world.nodes.values()))
            await cluster.kv.put("b/other", "x")
            await cluster.kv.put("a/new", "2")
            await until(lambda: len(changes) >= 1)
            watched = next(node for node in world.nodes.values() if node.calls["WatchRecords"])
            await watched.die()
            world.nodes["n1"].role, world.nodes["n2"].role = "follower", "leader"
            await cluster.kv.delete("a/old")
            await cluster.kv.put("a/new", "3")
            await until(lambda: len(changes) >= 3)
            nursery.cancel_scope.cancel()
        assert changes[0] == ("a/new", b"2")
        assert sorted(changes[1:], key=str) == [("a/new", b"3"), ("a/old", None)]
        assert isinstance(await cluster.kv.get("a/new"), KeyValue)


async def test_a_record_watch_starts_with_a_reset_and_can_be_left(world, cluster):
    async for change in cluster.watch_records("node"):
        assert (change.reset, change.more) == (True, False)
        break
    assert len(change.records) == 6


async def test_events_without_follow_end_at_once_if_there_are_none(world, cluster, virtual_network):
    with trio.fail_after(10):
        assert [event async for event in cluster.events(follow=False)] == []


async def test_events_that_are_followed_never_end(world, cluster, virtual_network):
    with trio.move_on_after(0.6) as waited:
        assert [event async for event in cluster.events()] == []
    assert waited.cancelled_caught


async def test_events_until_a_past_time_end_without_following(world, cluster, virtual_network):
    now = time.time()
    for age, text in ((30, "early"), (20, "in time"), (10, "late")):
        world.nodes["n2"].add_event("raft", text, now - age)
    with trio.fail_after(10):
        changes = [event.text async for event in cluster.events(since=now - 25, until=now - 15)]
    assert changes == ["in time"]


async def test_events_until_a_future_time_are_followed_until_then(world, cluster, nursery, virtual_network):
    """An event from before `until` is included even if it arrives slightly later."""
    n1 = world.nodes["n1"]
    end = time.time() + 1.0
    n1.add_event("raft", "held", end - 5)
    received: list[str] = []

    async def add_event() -> None:
        with trio.fail_after(10):
            await until(lambda: "held" in received and n1.calls["Observe"])
            n1.add_event("raft", "live", end - 0.1)
            await until(lambda: "live" in received)
            n1.add_event("raft", "too late", end + 0.001)
            await until(lambda: time.time() >= end)
            n1.add_event("raft", "just before", end - 0.001)

    nursery.start_soon(add_event)
    with trio.fail_after(10):
        async for event in cluster.events(since=end - 60, until=end):
            received.append(event.text)  # noqa: PERF401 - the list is read while it grows
    assert received == ["held", "live", "just before"]
    assert time.time() >= end


async def test_events_are_not_lost_if_until_passes_while_waiting_for_a_paused_node(world, cluster, virtual_network):
    world.nodes["n2"].fall_silent()
    end = time.time() + 0.4
    world.nodes["n1"].add_event("raft", "held", end - 2)
    received: list[str] = []

    async def read() -> None:
        async for event in cluster.events(since=end - 60, until=end):
            received.append(event.text)  # noqa: PERF401 - as above

    with trio.fail_after(10):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(read)
            await until(lambda: world.nodes["n1"].calls["Observe"])
            world.nodes["n1"].add_event("raft", "meanwhile", end - 0.001)
    assert received == ["held", "meanwhile"]


async def test_a_slow_but_responsive_node_delivers_all_its_past_events(world, cluster, monkeypatch, virtual_network):
    telling = type(world.nodes["n2"])._observe

    async def slowly(node, call):
        async for answer in telling(node, call):
            await trio.sleep(0.35)
            yield answer

    monkeypatch.setattr(type(world.nodes["n2"]), "_observe", slowly)
    world.nodes["n2"].add_event("raft", "first")
    world.nodes["n2"].add_event("raft", "second")
    assert [event.text async for event in cluster.events(follow=False)] == ["first", "second"]


async def test_events_are_delivered_after_the_clock_is_set_back(world, cluster, virtual_network):
    n2 = world.nodes["n2"]
    n2.add_event("raft", "before")
    virtual_network.jump(0.001)
    events = cluster.events()
    received: list[str] = []

    async def read() -> None:
        async for event in events:
            received.append(event.text)
            if len(received) == 2:
                return

    with trio.fail_after(10):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(read)
            await until(lambda: n2.calls["Observe"] >= 2)
            n2.add_event("raft", "an hour ago", time.time() - 3600)
            n2.add_event("raft", "and a little later", time.time() - 3599)
    assert received == ["an hour ago", "and a little later"]
