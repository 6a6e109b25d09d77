"""Once the quorum is back, the top row of "What happened" names the leader and how long writes had stopped."""

import re
import time

import attrs
import pytest
import trio

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import EventSeen, HostSeen
from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.view import View
from swarmtui.objects.events import EventKind
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = """
[cluster]
managers = 5
workers = 1
[raft]
hurry = false
[services.web]
command = ["sleep", "infinity"]
deploy = { replicas = 6, restart_policy = { condition = "any", delay = "3s" } }
"""


async def start(world: World) -> None:
    world.write("cluster.toml", FILE)
    await world.must("up -d")
    await world.lead("n1")


def check_return(snapshot: ClusterSnapshot, console: VirtualConsole, *, stopped_s: float, within_s: float) -> None:
    """Check the pane at the size that it has on a screen of 80x24."""
    view = View(snapshot, console.model.log, (), console.model.output, snapshot.now)
    pane = "\n".join("".join(text for text, _ in row) for row in WhatHappenedPane().draw(view, 80, 4))
    leader = snapshot.leadership
    assert re.search(rf"{leader.name} (still )?leads term {leader.term}", pane), pane
    told = re.search(r"writes stopped for ([\d.]+) (m?s)", pane)
    assert told, pane
    told_s = float(told[1]) / (1000 if told[2] == "ms" else 1)
    assert stopped_s <= told_s <= stopped_s + within_s, pane


@pytest.mark.release
@pytest.mark.parametrize("repair", ["heal n1 n2 n3", "start n1 n2"])
@simulated
async def test_the_tasks_that_move_afterwards_are_part_of_that_row(world: World, repair: str):
    await start(world)
    async with watching(world) as console:
        await world.must("kill --yes n1 n2 n3 n6")
        await trio.sleep(8)
        await world.must(repair)
        await trio.sleep(20)
        snapshot = console.snapshot
        check_return(snapshot, console, stopped_s=8, within_s=3)
        assert re.search(r"web.\d (moved )?from n6 to n\d|and \d more", snapshot.banner.parts[-1])
        assert [row.cause for row in snapshot.earlier_banners if row.since > time.time() - 29] == ["n1 n2 n3 n6 killed"]


@simulated
async def test_a_manager_that_starts_a_moment_after_the_election_joins_that_row(world: World):
    await start(world)
    async with watching(world) as console:
        await world.must("kill --yes n1 n2 n3")
        await trio.sleep(8)
        await world.must("start n1 n2")
        await console.until("the leader", lambda snapshot: snapshot.quorum.held)
        await trio.sleep(0.5)
        await world.must("start n3")
        await trio.sleep(2)
        assert console.snapshot.banner.cause == "n1 n2 n3 started"
        check_return(console.snapshot, console, stopped_s=8, within_s=3)


@simulated
async def test_the_outage_counts_from_the_last_write_of_a_leader_that_won_between_the_faults(world: World):
    await start(world)
    async with watching(world) as console:
        await world.must("kill --yes n1")
        await console.until("the next leader", lambda snapshot: snapshot.leadership.name not in ("", "n1"))
        await world.must("kv put a 1")
        await world.must("kill --yes n2 n3")
        await trio.sleep(8)
        await world.must("heal")
        await trio.sleep(5)
        check_return(console.snapshot, console, stopped_s=8, within_s=1.5)


@simulated
async def test_a_leader_that_has_outlasted_the_outage_is_named(world: World):
    await start(world)
    async with watching(world) as console:
        await world.must("pace stop")
        await world.must("pause --yes n2 n3 n4")
        await trio.sleep(2)
        await world.must("resume n2 n3 n4")
        await trio.sleep(2)
        assert console.snapshot.leadership.name == "n1"
        times = {event.text: event.time for event in world.events}
        paused_s = times["healed pause n2"] - times["pause n2"]
        check_return(console.snapshot, console, stopped_s=paused_s - 0.1, within_s=0.2)


@simulated
async def test_the_host_may_report_the_repair_after_the_election(world: World):
    await start(world)
    async with watching(world) as console:
        await world.must("partition --yes n1 n2 / n3 n4 / n5 n6")
        await trio.sleep(8)
        healed_at = time.time()
        await world.must("heal")
        await console.until("the leader", lambda snapshot: snapshot.quorum.held)
        reported_at = time.time() + 0.1
        await trio.sleep(3)
        observed = []
        for moment, seen in console.observed:
            if healed_at <= moment < reported_at and isinstance(seen, HostSeen):
                moment = reported_at
            elif moment >= healed_at and isinstance(seen, EventSeen) and seen.event.kind == EventKind.FAULT:
                moment = reported_at
                seen = EventSeen(attrs.evolve(seen.event, time=reported_at))
            observed.append((moment, seen))
        model = Model(console.model.manifest)
        for moment, seen in sorted(observed, key=lambda pair: pair[0]):
            model.apply_observation(seen, moment)
        check_return(model.snapshot(time.time()), console, stopped_s=8, within_s=3)
