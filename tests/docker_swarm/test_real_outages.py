"""Real Docker swarms that lose a worker, the leader and the quorum, or are locked."""

import pytest
import trio

from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import NoSwarmLeader, NotAManager
from swarmtui.docker_swarm.logs import SwarmLogLine, open_logs
from swarmtui.docker_swarm.poller import PollState, PollTiming
from swarmtui.objects.counting import down_nodes, recorded_replica_counts
from tests.docker_swarm.observing import observing
from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


def running(update):
    snapshot = update.snapshot
    return recorded_replica_counts(snapshot.services[0], snapshot.tasks, down_nodes(snapshot.nodes))[0]


async def test_polling_and_logs_survive_a_dead_worker_a_killed_leader_and_a_lost_quorum(monkeypatch):
    with real_swarm(managers=3, workers=1) as real:
        monkeypatch.setenv("DOCKER_CONFIG", str(real.config))
        leader, _, third, worker = real.nodes
        with pytest.raises(NotAManager, match="n4 is a worker node"):
            await DockerSwarm("n4").open()
        wait_until(lambda: real.docker("node", "ls").count("Ready") == 4, "all nodes")
        id = real.create_service("web", "--replicas", "4", command="while :; do echo $((i=i+1)); sleep 1; done")
        async with observing("n2", PollTiming()) as seen:
            lines = seen.follow(id)
            start = (await seen.next(lambda update: running(update) == 4)).snapshot
            assert (start.quorum.leader.name, start.quorum.reachable) == ("n1", 3)
            real.docker("context", "use", "n4")

            await trio.to_thread.run_sync(worker.kill)
            await seen.event("node n4 is down")
            await lines.next(lambda line: "node n4 is down" in line.text)
            await seen.next(lambda update: running(update) == 4)
            async with open_logs(seen.swarm, "service", id, tail=1) as once:
                assert [line async for line in once][-1].node_ids == (start.nodes[3].id,)

            await trio.to_thread.run_sync(leader.kill)
            killed_at = trio.current_time()
            await seen.state(PollState.NO_LEADER)
            print(f"stale after {trio.current_time() - killed_at:.1f} s")
            assert (await seen.event("is the leader")).snapshot.quorum.leader.name in ("n2", "n3")
            await seen.next(lambda update: update.snapshot.quorum.reachable == 2)

            await trio.to_thread.run_sync(third.kill)
            stale = await seen.next(lambda update: "has no leader" in update.reason)
            with pytest.raises(NoSwarmLeader):
                await DockerSwarm("n2").open()
            assert (seen[-1].state, seen[-1].snapshot) == (PollState.NO_LEADER, stale.snapshot)
            assert len(stale.snapshot.nodes) == 4

            await trio.to_thread.run_sync(third.start)
            back = (await seen.state(PollState.LIVE)).snapshot
            (survivor,) = (task.id for task in start.tasks if task.node_id == seen.swarm.node_id)
            await lines.next(
                lambda line: isinstance(line, SwarmLogLine) and line.task_id == survivor and line.time > back.time
            )
    assert max(running(update) for update in seen if update.snapshot) == 4
    numbers = [int(line.text) for line in lines if isinstance(line, SwarmLogLine) and line.task_id == survivor]
    assert numbers == list(range(1, len(numbers) + 1))


async def test_a_missing_or_locked_swarm_is_reported(monkeypatch):
    with real_swarm(managers=0, workers=1) as real:
        monkeypatch.setenv("DOCKER_CONFIG", str(real.config))
        (node,) = real.nodes
        with pytest.raises(NotAManager, match="n1 is not part of a swarm"):
            await DockerSwarm("n1").open()
        node.docker("swarm", "init", "--autolock", "--advertise-addr", node.ip)
        async with observing("n1", PollTiming()) as seen:
            node.kill()
            await seen.state(PollState.UNREACHABLE)
            node.start()
            await seen.next(lambda update: "the swarm at n1 is locked" in update.reason)
