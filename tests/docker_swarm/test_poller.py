"""The poller's states, differences and requests, against the fake engine."""

import attrs
import pytest
import trio

from swarmtui.docker_swarm.poller import PollState
from tests.docker_swarm.observing import QUICK, observing

RARELY_ALL_TASKS = attrs.evolve(QUICK, all_tasks_min_s=1000)


async def test_only_differences_are_fetched_and_reported(fake_swarm):
    fake_swarm.populate(3, 2)
    async with observing("prod", RARELY_ALL_TASKS) as seen:
        assert (len(seen[0].changed), seen[0].events) == (1 + 3 + 3 + 6, ())
        fake_swarm.requests.clear()
        assert not (await seen.next()).changed
        assert "/tasks" not in [one.path for one in fake_swarm.requests]
        task = fake_swarm.tasks_of("stack0_app1")[1]
        fake_swarm.set_task(task, "failed", "task: non-zero exit (1)")
        update = await seen.event("stack0_app1.2 failed on n2: task: non-zero exit (1)")
        assert [record.id for record in update.changed] == [task["ID"]]
        assert update.events[0].data == {"state": "failed", "exit_code": 1, "derived": True}
        assert all(task["ServiceID"] in one.query["filters"] for one in fake_swarm.requests if one.path == "/tasks")
        fake_swarm.remove_service("stack0_app0")
        update = await seen.event("service stack0_app0 removed")
        assert [table for table, _ in update.removed] == ["service", "task", "task"]


@pytest.mark.parametrize("is_focused", [True, False])
async def test_a_task_change_that_no_count_shows_is_still_noticed(fake_swarm, is_focused):
    service = fake_swarm.add_service("web")
    (task,) = fake_swarm.tasks_of("web")
    fake_swarm.set_task(task, "pending")
    timing = RARELY_ALL_TASKS if is_focused else attrs.evolve(QUICK, all_tasks_min_s=0.05, all_tasks_factor=1)
    async with observing("prod", timing) as seen:
        seen.poller.watch_services([service["ID"], "removed"] if is_focused else [])
        fake_swarm.set_task(task, "pending", "no suitable node")
        await seen.event("no suitable node")


async def test_an_event_brings_the_poll_forward(fake_swarm):
    async with observing("prod", attrs.evolve(QUICK, interval_s=1000)) as seen:
        while not any(one.path == "/events" for one in fake_swarm.requests):
            await trio.sleep(0.01)
        fake_swarm.kill_node("n1")
        texts = [event.text for event in (await seen.next()).events]
    assert texts == ["manager n1 is unreachable", "n2 is the leader", "node n1 is down: heartbeat failure"]


@pytest.mark.parametrize(
    ("fault", "arguments", "state"),
    [
        ("hang", [], PollState.UNREACHABLE),
        ("disconnect", [], PollState.UNREACHABLE),
        ("lose_leader", [], PollState.NO_LEADER),
        ("lose_leader", [True], PollState.NO_LEADER),
    ],
)
async def test_the_last_snapshot_stays_during_an_outage(fake_swarm, fault, arguments, state):
    async with observing("prod", attrs.evolve(QUICK, overdue_s=0.1, probe_s=0.1)) as seen:
        await seen.state(PollState.LIVE)
        getattr(fake_swarm, fault)(*arguments)
        update = await seen.state(state)
        assert (len(update.snapshot.nodes), update.removed) == (3, ())
        fake_swarm.add_service("web")
        fake_swarm.recover()
        assert (await seen.event("service web created")).state is PollState.LIVE


async def test_the_poller_can_start_without_a_leader(fake_swarm):
    fake_swarm.lose_leader()
    async with observing("prod") as seen:
        assert (seen[0].state, seen[0].snapshot) == (PollState.NO_LEADER, None)
        fake_swarm.recover()
        assert (await seen.state(PollState.LIVE)).snapshot.cluster.id == fake_swarm.cluster_id


async def test_another_swarm_is_not_shown_after_reconnecting(fake_swarm):
    async with observing("prod") as seen:
        fake_swarm.disconnect()
        fake_swarm.cluster_id = "other"
        fake_swarm.add_service("foreign")
        fake_swarm.recover()
        assert not (await seen.next(lambda update: "different swarm" in update.reason)).snapshot.services
