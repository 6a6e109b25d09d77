"""What the demo and the commands for experiments tell their user."""

import re

import pytest

from swarmtui.client.cluster import connect_to
from swarmtui.client.discovery import CLUSTER_VARIABLE
from swarmtui.console.actions.risk import predict
from swarmtui.console.keys.commands import Invocation
from swarmtui.interpreter.captured_run import run_captured
from tests.console.support.virtual_console import watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = "[cluster]\nmanagers = 1\n[raft]\n"


@simulated
async def test_a_cluster_still_comes_up_after_its_file_has_got_the_settings_of_the_demo(world: World):
    world.write("cluster.toml", FILE)
    await world.must("up -d")
    world.write("cluster.toml", FILE + "hurry = false\nkeep_entries = 10")
    for before in ("status", "down"):
        await world.must(before)
        result = await world.run("up -d")
        assert result.code == 0
        assert "raft.hurry, raft.keep_entries differ from the cluster's" in result.error
    world.write("cluster.toml", FILE + "election_timeout = '2s'")
    assert "raft differs" in await world.must_fail("up -d")


@simulated
async def test_raft_snapshot_says_when_it_compacts_no_entries(world: World):
    world.write("cluster.toml", FILE + "keep_entries = 20")
    await world.must("up -d")
    assert "keeps its last 20 entries" in (await world.run("raft snapshot")).error
    await world.must("fill 20")
    assert not (await world.run("raft snapshot")).error


@simulated
async def test_an_offer_says_that_the_leader_has_stepped_down(world: World):
    await world.must("up -d --managers 3")
    await world.lead("n1")
    await world.must("partition n1")
    assert "not the leader" not in await world.must("offer n1 colour red")
    await world.until(lambda: not world.nodes["n1"].leader_term, 5, "n1 to step down")
    assert "n1 is not the leader" in await world.must("offer n1 colour red")


@simulated
async def test_a_finished_promotion_leaves_no_progress_message_in_the_console(world: World):
    await world.must("up -d --managers 1 --workers 1")
    await world.must("link n1 n2 delay=200ms")
    async with connect_to(world.cluster_directory) as cluster:
        answer = await run_captured(cluster, ("node", "promote", "n2"))
    assert (answer.exit_code, answer.error) == (0, "")


@simulated
async def test_explain_knows_of_a_task_that_ended_without_a_quorum(world: World):
    await world.must("up -d --managers 2 --workers 1")
    await world.must("service create --name web --constraint node.role==worker -- sleep infinity")
    await world.must("kill --yes n1")
    await world.until(lambda: not world.leader, 10, "the leader to step down")
    await world.must("kill --yes web.1")
    text = " ".join((await world.must("explain web.1")).split())
    assert "web.1 ended on n3" in text
    assert "Its replacement is due, but there is no leader" in text


@simulated
async def test_a_late_answer_is_not_called_a_lost_quorum(world: World):
    await world.must("up -d --managers 3 --timing classroom")
    for delay in ("1s", "2s"):  # in two steps, so that the leader never goes an election timeout without an answer
        for pair in ("n1 n2", "n1 n3", "n2 n3"):
            await world.must(f"link --yes {pair} delay={delay}")
        await world.must("kv put writes work")
    assert "stale: the majority's answer was late, 3 of 3" in (await world.run("explain")).error


@simulated
async def test_explain_waits_for_a_slow_node_that_status_hears_from(world: World):
    await world.must("up -d --managers 1 --workers 1")
    await world.must("link --yes n1 n2 delay=400ms")
    text = await world.must("explain n1", environment={CLUSTER_VARIABLE: str(world.task_credentials("n2"))})
    assert "leader" in text
    assert "not responding" not in text


@simulated
async def test_the_log_names_what_an_update_changed_but_not_its_value(world: World):
    await world.must("up -d --managers 1")
    await world.must("service create --name web -- sleep infinity")
    for command in ("update --env-add TOKEN=hidden web", "scale web=2", "update --env-add MODE=hidden web"):
        await world.must(f"service {command}")
    await world.must("service update --args 'sleep 1000' web")
    log = await world.must("raft log --tail 200")
    assert re.findall("service web update of ([^,]*)", log) == ["env TOKEN", "env MODE", "command"]
    assert "hidden" not in log


@simulated
async def test_a_change_of_role_asks_only_if_it_stops_a_last_task(world: World):
    await world.must("up -d --managers 3 --workers 2")
    services = {"work": "node.role==worker", "rule": "node.role==manager", "stay": "node.hostname==n4"}
    for name, constraint in services.items():
        await world.must(f"service create --name {name} --constraint {constraint} -- sleep infinity")
    await world.must("service scale work=2")
    manager = world.running("rule")[0].node
    losses = {
        "node promote n4": (),
        "node promote n4 n5": ("work",),
        f"node promote {manager}": (),
        f"node demote {manager}": ("rule",),
        f"node update --role worker {manager}": ("rule",),
    }
    async with watching(world) as console:
        for command, lost in losses.items():
            effect = predict(Invocation(tuple(command.split())), console.model, console.snapshot).effect
            assert (effect.last_replicas, effect.needs_confirmation) == (lost, bool(lost)), command
