"""On the virtual cluster, "What happened" tells of moves, scaling, updates, members and catching up."""

import re

import pytest
import trio

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = """
[cluster]
managers = {managers}
workers = 1
[raft]
hurry = false
keep_entries = 5
[services.web]
command = ["sleep", "infinity"]
deploy = {{ replicas = 4, update_config = {{ monitor = "1s" }} }}
"""


async def start(world: World, managers: int = 3) -> None:
    world.write("cluster.toml", FILE.format(managers=managers))
    await world.must("up -d")
    await world.lead("n1")


def what_happened(snapshot: ClusterSnapshot) -> str:
    rows = [*snapshot.earlier_banners, snapshot.banner]
    return "\n".join("; ".join(row.parts) for row in rows if row is not None and row.settled)


async def told(console: VirtualConsole, pattern: str) -> re.Match:
    try:
        snapshot = await console.until(pattern, lambda snapshot: re.search(pattern, what_happened(snapshot)))
    except AssertionError as error:
        error.add_note(f"{what_happened(console.snapshot)}\n{console.snapshot.banner}")
        raise
    return re.search(pattern, what_happened(snapshot))


def places(console: VirtualConsole) -> dict[str, str]:
    return {task.name: task.node for task in console.snapshot.tasks if task.is_running}


@simulated
async def test_each_move_is_reported_once_with_its_cause(world: World):
    await start(world)
    async with watching(world) as console:
        for commands, pattern in (
            (["drain n2"], r"n2 drained.* (web.\d) moved from n2 to (n\d)"),
            (["activate n2", "service rebalance web"], r"tasks rebalanced; (web.\d) moved from n\d to (n2)"),
            (["kill n4"], r"n4 killed.* (web.\d) moved from n4 to (n\d)"),
            (["kill n3", "start n4"], r"tasks of a failed node replaced; (web.\d) moved from n3 to (n\d)"),
        ):
            for command in commands:
                await world.must(command)
            name, node = (await told(console, pattern)).groups()
            assert places(console)[name] == node
        await trio.sleep(2)
        assert what_happened(console.snapshot).count("moved") == 4
        assert "marked down" not in what_happened(console.snapshot)


@simulated
async def test_scaling_and_updates_are_reported_with_their_outcome(world: World):
    await start(world, managers=1)
    async with watching(world) as console:
        await world.must("service scale web=5")
        started = await told(console, r"web scaled from 4 to 5 → started web.5 on (n\d)")
        assert places(console)["web.5"] == started[1]
        await world.must("service scale web=0")
        await told(console, r"web scaled from 5 to 0 → stopped web.1 on n\d, .* and 2 more")
        await world.must("service scale web=2")
        await world.must("service update --env-add V=2 web")
        await told(console, r"web update \(environment V\) → completed in")
        await world.must("restart -y web")
        await world.run("service update --args 0 web")
        await told(console, r"web update \(command\) → update paused; web.\d")
        await world.must("service rollback web")
        # This program runs for a moment. An update that is rolled back within one batch of records gets no row.
        await world.run("service update --update-failure-action rollback --args 'sleep 0.3' web")
        await told(console, r"web update \(command, .*failure_action\) → rolled back")
        assert what_happened(console.snapshot).count("web update (") == 3


@simulated
async def test_a_change_of_members_is_reported_with_the_new_quorum(world: World):
    await start(world)
    async with watching(world) as console:
        for command, pattern in (
            ("node promote n4", "n4 promoted to a manager → the quorum is now 3 of 4; n4 caught up by log"),
            ("swarm join --role manager", "n5 joined as a manager → the quorum is now 3 of 5"),
            ("swarm join", "n6 joined as a worker"),
            ("swarm leave n6", "n6 left the swarm"),
            ("swarm leave --force n5", "n5 demoted to a worker → the quorum is now 3 of 4"),
            ("node demote n4", "n4 demoted to a worker → the quorum is now 2 of 3"),
        ):
            await world.must(command)
            await told(console, pattern)
        assert "marked down" not in what_happened(console.snapshot)


@simulated
async def test_a_node_that_goes_down_without_an_injected_fault_gets_a_row(world: World):
    await start(world, managers=1)
    async with watching(world) as console:
        await world.must("cut -y n1 n2")
        await told(console, "n2 marked down; .")
        await world.must("heal")
        await told(console, "n2 is ready again")


@simulated
async def test_a_catch_up_names_the_log_or_snapshot_and_the_overwritten_entries(world: World):
    await start(world)
    async with watching(world) as console:
        for way, command in (("log", "status"), ("snapshot", "raft snapshot")):
            await world.must("kill n3")
            await world.must("fill 10")
            await trio.sleep(1)  # until the leader keeps no entries for n3
            await world.must(command)
            await world.must("start n3")
            await told(console, f"n3 started.*n3 caught up by {way}")
        snapshot = await told(console, r"n1 took a snapshot up to entry (\d+); it keeps its log from entry (\d+)")
        assert int(snapshot[2]) == int(snapshot[1]) - 4
        await world.must("partition n1")
        await world.must("offer n1 colour red")
        await console.until("a new leader", lambda snapshot: snapshot.leadership.name not in ("", "n1"))
        await world.must("heal")
        await told(console, "network healed.*overwritten on n1: .*put colour = red")


@simulated
async def test_creating_and_removing_a_service_get_rows(world: World):
    await start(world)
    async with watching(world) as console:
        await world.must("service create --name api -- sleep infinity")
        await told(console, "service api created")
        await world.must("service rm api")
        await told(console, "service api removed")
        assert "web" not in what_happened(console.snapshot)


@simulated
async def test_a_split_vote_is_named_while_it_lasts(world: World):
    await start(world)
    async with watching(world) as console:
        for command in ("pace stop", "kill n1", "timeout n2 n3"):
            await world.must(command)
        snapshot = await console.until("a split", lambda snapshot: "split" in snapshot.banner.parts[0])
        assert snapshot.banner.parts[0] == f"n1 killed → split vote in term {snapshot.leadership.term}: n2 n3"


@simulated
async def test_a_close_election_is_no_split_vote_after_its_winner_dies(world: World):
    await start(world)
    async with watching(world) as console:
        for command in ("pace stop", "kill n1", "start n1", "timeout n2 n3"):
            await world.must(command)
        await world.until(lambda: world.leader, 5, "a winner")
        winner = world.leader
        await console.until("the win", lambda snapshot: snapshot.leadership.name == winner)
        await world.must(f"kill {winner}")
        snapshot = await console.until("the kill", lambda snapshot: f"{winner} killed →" in snapshot.banner.parts[0])
        assert "split" not in snapshot.banner.parts[0]
