"""Slow motion in a real cluster. The split-vote lesson also covers it."""

import pytest
import trio

from swarmtui.client.locks import LockLost
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.cluster, pytest.mark.release]


def test_changing_the_pace_loses_no_leader_node_or_lock(cluster):
    cluster.up(workers=1)

    async def vary(client):
        term = (await client.status()).term
        async with client.kv.lock("held"):
            for pace in (100, 1, 20, 2, 50, 1, 100, 5, 1):
                await client.host.pace(pace)
                for number in range(8):
                    await client.kv.put("key", str(number))
                assert (await client.report("n4", 5)).pace == pace
        assert (await client.status()).term == term
        assert not [event async for event in client.events(follow=False) if " down" in event.text.lower()]

    cluster.ask(vary)


def test_clients_outwait_a_slow_election_and_a_lock_has_one_holder(cluster):
    cluster.up()
    leader, story = cluster.leader(), []

    async def fail_over(client):
        async def hold(task_status):
            try:
                async with client.kv.lock("one") as fence:
                    task_status.started(fence)
                    await trio.sleep_forever()
            except LockLost:
                story.append("lost")

        await client.kv.put("before", "1")
        async with trio.open_nursery() as nursery:
            first = await nursery.start(hold)
            await client.host.pace(30)  # so slow that the election outlasts a write's normal 10 s timeout
            await client.host.power(leader, "kill")
            nursery.start_soon(client.kv.get, "before")
            nursery.start_soon(trio.to_thread.run_sync, cluster.run, "kv", "get", "before")
            await client.kv.put("during", "1")
            story.append("written")
        await client.host.pace(1)
        async with client.kv.lock("one") as second:
            assert first.left_s() < 0
            assert second.version > first.version

    cluster.ask(fail_over)
    assert story == ["lost", "written"]


def test_a_restarted_node_gets_the_current_pace_and_a_held_pace_ends_with_its_client(cluster):
    cluster.up()

    async def hold(client):
        await client.host.pace(20, hold=True)
        await client.host.power("n3", "restart")
        while (report := await client.report("n3")) is None:
            await trio.sleep(0.02)
        assert report.pace == 20

    cluster.ask(hold)
    wait_for(lambda: {one.pace for one in cluster.ask(lambda client: client.reports())} == {1}, "full speed")
    assert cluster.run("pace").stdout == "pace 1\n"
    assert "no election timer" in cluster.run("timeout", "leader", expect=1).stderr


def test_a_leader_that_is_stopped_still_hands_over(cluster):
    cluster.up()
    before = cluster.leader()
    cluster.run("pace", "100")  # no timer expires during the test
    cluster.run("stop", before)
    assert cluster.leader() != before


def test_stopped_timers_stand_still_without_a_limit_while_writes_commit(cluster):
    cluster.up()
    leader, follower = cluster.leader(), cluster.followers()[0]
    cluster.run("pace", "stop")
    assert [fault.until for fault in cluster.ask(lambda client: client.host.report()).faults] == [None]
    cluster.run("kv", "put", "colour", "blue")
    wait_for(
        lambda: len({one.commit for one in cluster.ask(lambda c: c.reports(timeout_s=5))}) == 1, "the commit on all"
    )
    cluster.run("kill", leader)
    before = cluster.ask(lambda client: client.report(follower, 5))
    cluster.run("start", leader)
    assert cluster.ask(lambda client: client.report(follower, 5)).timer_left_s == before.timer_left_s
    cluster.run("pace", "1")
    assert cluster.run("kv", "get", "colour").stdout.strip() == "blue"
