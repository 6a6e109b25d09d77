"""Choosing one of several contexts and moving to another, against fake engines that share one swarm."""

import pytest
import trio
import trio.testing

from swarmtui.docker_swarm import logs, manager_search
from swarmtui.docker_swarm.client import DockerSwarm, connect
from swarmtui.docker_swarm.errors import ChangeUnconfirmed, NoSuchContext, SwarmRefused, SwarmUnreachable, WrongSwarm
from swarmtui.docker_swarm.logs import SwarmLogLine
from swarmtui.docker_swarm.poller import PollState, PollTiming
from tests.commands.docker_swarm.shell import writes
from tests.docker_swarm.observing import Reports, docker_children, observing
from tests.docker_swarm.virtual_connections import connect_virtually
from tests.support.waiting import until

pytestmark = pytest.mark.slow

# The manual promises a move "within five seconds, if connecting takes under a second".
PROMISED_MOVE_S = 5
CONNECT_S = 0.99
REOPEN_LOGS_S = 2  # after the move, for a connection that verifies the manager and one for the stream
SETTLING_POLLS = 3  # after these, every connection is open


def demote(engine):
    refusal = 503, {"message": "This node is not a swarm manager."}
    engine.swarm_info |= {"ControlAvailable": False, "Cluster": None}
    engine.intercept = lambda request: None if request.path in ("/_ping", "/info") else refusal


FAULTS = {
    "dead": lambda engine: engine.disconnect(),
    "silent": lambda engine: engine.hang(),
    "leaderless": lambda engine: engine.lose_leader(),
    "waiting for a leader": lambda engine: engine.lose_leader(hang=True),
    "demoted": demote,
}


@pytest.mark.parametrize("fault", FAULTS)
async def test_the_first_manager_that_has_a_leader_is_chosen(fake_nodes, fault):
    FAULTS[fault](fake_nodes[0])
    async with connect("n4,n1,n3,n2") as swarm:
        assert swarm.context == "n3"
        assert len(docker_children()) == 1


@pytest.mark.parametrize("fault", FAULTS)
async def test_polling_and_logs_move_to_another_manager_with_their_history(fake_swarm, fake_nodes, fault):
    fake_swarm.add_service("web")
    (task,) = fake_swarm.tasks_of("web")
    fake_swarm.log(task, "before")
    async with observing("n1,n4,n2") as seen:
        lines = seen.follow("web")
        await lines.next()
        FAULTS[fault](fake_nodes[0])
        fake_swarm.log(task, "during")
        moved = await seen.next(lambda update: (update.context, update.state) == ("n2", PollState.LIVE))
        assert not moved.changed
        fake_swarm.log(task, "after")
        await lines.next(lambda line: line.text == "after")
    assert [line.text for line in lines if isinstance(line, SwarmLogLine)] == ["before", "during", "after"]
    assert not fake_nodes[2].requests, "n3 was not named"
    assert not docker_children()


@pytest.fixture
def slow_connections(fake_nodes, nursery, monkeypatch):
    """Connect to the `fake_nodes` without processes, in CONNECT_S of trio's time."""
    connect_virtually(fake_nodes, nursery, monkeypatch, CONNECT_S)


@pytest.mark.parametrize("fault", FAULTS)
async def test_a_command_is_answered_by_another_manager_within_five_seconds(
    fake_nodes, slow_connections, virtual_time, fault
):
    async with connect("n1,n4,n2") as swarm:
        FAULTS[fault](fake_nodes[0])
        with trio.fail_after(PROMISED_MOVE_S):
            assert len(await swarm.nodes()) == 4
        assert swarm.context == "n2"


@pytest.mark.parametrize("fault", FAULTS)
async def test_polling_moves_within_five_seconds(fake_nodes, slow_connections, virtual_time, fault):
    """The console and `record` poll. The fault comes at the worst time, which is just after a poll."""
    async with observing("n1,n4,n2", PollTiming()) as seen:
        for _ in range(SETTLING_POLLS):
            await seen.state(PollState.LIVE)
        FAULTS[fault](fake_nodes[0])
        with trio.fail_after(PROMISED_MOVE_S):
            await seen.next(lambda update: (update.context, update.state) == ("n2", PollState.LIVE))


@pytest.mark.parametrize("fault", ["dead", "silent"])
async def test_polling_moves_within_five_seconds_during_an_election(fake_nodes, slow_connections, virtual_time, fault):
    async with observing("n1,n4,n2", PollTiming()) as seen:
        for _ in range(SETTLING_POLLS):
            await seen.state(PollState.LIVE)
        FAULTS[fault](fake_nodes[0])
        fake_nodes[1].lose_leader(hang=True)
        with trio.fail_after(PROMISED_MOVE_S):
            await seen.next(lambda update: update.context == "n2")


@pytest.mark.parametrize("fault", FAULTS)
async def test_logs_move_within_five_seconds(fake_swarm, fake_nodes, slow_connections, virtual_time, fault):
    """The fault comes at the worst time, which is just after the follower has checked the nodes."""
    fake_swarm.add_service("web")
    (task,) = fake_swarm.tasks_of("web")
    fake_swarm.log(task, "before")
    n1 = fake_nodes[0]
    lines = Reports()
    async with connect("n1,n4,n2") as swarm, trio.open_nursery() as nursery:
        nursery.start_soon(logs.follow_logs, swarm, "service", "web", lines.add)
        await lines.next()
        n1.requests.clear()
        await until(lambda: sum(request.path == "/nodes" for request in n1.requests) >= SETTLING_POLLS)
        FAULTS[fault](n1)
        fake_swarm.log(task, "after")
        with trio.fail_after(PROMISED_MOVE_S):
            await swarm.wait_for_move()
        assert swarm.context == "n2"
        with trio.fail_after(REOPEN_LOGS_S):
            await lines.next(lambda line: line.text == "after")
        nursery.cancel_scope.cancel()


async def test_a_manager_without_a_leader_is_used_until_another_has_one(fake_nodes):
    n1, n2, n3, _ = fake_nodes
    async with observing("n1,n4,n2,n3") as seen:
        n2.lose_leader(hang=True)
        n3.hang()
        n1.disconnect()
        assert (await seen.next(lambda update: update.context != "n1")).state is PollState.NO_LEADER
        assert seen.swarm.context == "n2"
        n3.recover()
        assert (await seen.state(PollState.LIVE)).context == "n3"


async def test_a_slow_or_refused_read_causes_no_move(fake_nodes, monkeypatch):
    monkeypatch.setattr(manager_search, "HEAD_START_S", 60)
    n1, n2, *_ = fake_nodes

    def answer_after_two_probes(request):
        n1.changed.notify_all()
        if request.path == "/nodes":
            n1.changed.wait_for(lambda: sum(earlier.path == "/info" for earlier in n1.requests) >= 3)
        return (500, {"message": "broken"}) if request.path == "/tasks" else None

    async with connect("n1,n2") as swarm:
        n1.intercept = answer_after_two_probes
        n2.requests.clear()
        assert len(await swarm.nodes()) == 4
        for path in ("/tasks", "/services/missing"):
            with pytest.raises(SwarmRefused):
                await swarm.get(path)
    assert not n2.requests


async def test_a_change_moves_before_it_is_sent_but_never_afterwards(fake_nodes):
    n1, n2, n3, _ = fake_nodes
    async with connect("n1,n2,n3", write=True) as swarm:
        n1.disconnect()
        n3.disconnect()

        def die_during_the_write(request):
            if request.method == "DELETE":
                n3.recover()
                n2.disconnect()

        n2.intercept = die_during_the_write
        with pytest.raises(ChangeUnconfirmed):
            await swarm.delete("/services/web")
        async with swarm.docker_command() as relay:
            await trio.run_process([*relay.argv, "secret", "ls"], env=relay.environment)
    assert "/secrets" in [request.path for request in n3.requests]
    assert [len(writes(engine)) for engine in (n1, n2, n3)] == [0, 1, 0]


async def test_contexts_of_different_swarms_and_mistyped_ones_are_refused(fake_nodes):
    fake_nodes[1].cluster_id = "other"
    fake_nodes[3].swarm_info["RemoteManagers"] = [{"NodeID": "stranger", "Addr": "192.0.2.9:2377"}]
    for other in ("n2", "n4"):
        with pytest.raises(WrongSwarm, match=f"n1 and {other} lead to different swarms"):
            await DockerSwarm(f"n1,{other}").open()
    for name in ("n1,typo", "n1,"):
        with pytest.raises(NoSuchContext):
            await DockerSwarm(name).open()
    assert not docker_children()


async def test_a_context_that_returns_in_another_swarm_is_not_used(fake_nodes):
    n1, n2, *_ = fake_nodes
    n2.disconnect()
    async with connect("n1,n2") as swarm:
        n2.cluster_id = "other"
        n2.recover()
        n1.disconnect()
        with pytest.raises(SwarmUnreachable, match="n1"):
            await swarm.nodes()
    assert {request.path for request in n2.requests} == {"/_ping", "/info"}


async def test_without_a_manager_each_context_has_its_reason(fake_nodes):
    fake_nodes[0].disconnect()
    with pytest.raises(SwarmUnreachable, match=r"\ncannot reach n1.*\nn4 is a worker"):
        await DockerSwarm("n1,n4").open()


async def test_a_cancelled_search_leaves_no_process_and_does_not_block_the_next(fake_nodes):
    n1, n2, *_ = fake_nodes
    async with connect("n1,n2") as swarm:
        n1.disconnect()
        n2.hang()
        n2.requests.clear()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(swarm.nodes)
            while not n2.requests:
                await trio.sleep(0.01)
            nursery.cancel_scope.cancel()
        assert not docker_children()
        n2.recover()
        assert len(await swarm.nodes()) == 4


async def test_a_search_waits_for_a_manager_that_takes_8_s_to_connect(fake_nodes, mock_clock):
    mock_clock.rate = 1
    n1, n2, *_ = fake_nodes
    async with connect("n1,n2") as swarm, trio.open_nursery() as nursery:
        n1.disconnect()
        n2.hang()
        n2.requests.clear()
        nursery.start_soon(swarm.nodes)
        while not n2.requests:
            await trio.sleep(0.01)
        mock_clock.jump(8)
        await trio.testing.wait_all_tasks_blocked()
        n2.recover()
    assert swarm.context == "n2"


async def test_a_silent_context_does_not_hide_the_recovery_of_another(fake_nodes, monkeypatch):
    monkeypatch.setattr(manager_search, "PROBE_INTERVAL_S", 0.01)
    monkeypatch.setattr(manager_search, "SEARCH_LIMIT_S", 1000)
    n1, n2, *_ = fake_nodes
    async with connect("n1,n2") as swarm:
        n1.hang()
        refusals = iter([(503, {"message": "starting"})])
        n2.intercept = lambda _: next(refusals, None)
        assert len(await swarm.nodes()) == 4
