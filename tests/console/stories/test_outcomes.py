"""The log, a replay and an explanation tell whether a write's condition held, on the virtual cluster."""

import time

import attrs
import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.console.actions.dispatch import CommandResult
from swarmtui.console.history.opening import opening_observations
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.observations import LogSeen
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.stories.catalogue import entry_replay
from swarmtui.console.stories.own_changes import OwnChange
from swarmtui.console.view import View
from swarmtui.interpreter.captured_run import run_captured
from swarmtui.objects.no_effect import NoEffect, NoEffectCause
from swarmtui.objects.operations import Put, Transaction
from swarmtui.wire.node_calls import LogLine, Propose
from tests.console.support.story_console import StoryConsole, story_console, texts
from tests.system.virtual.world import World, simulated


def own_line(console: StoryConsole) -> str:
    model = console.console.model
    own = console.own_changes.made_by(time.time())
    figure = log_figure(View(console.reports.snapshot, model.log, (), model.output, 0, own_change=own), 76, 4)
    return texts([figure.newest])[0].partition(" ")[2]


async def put_red(world: World) -> int:
    await world.must("kv put colour red")
    await trio.sleep(1)
    return world.store.keys("colour")[0].version


@pytest.mark.slow
@simulated
async def test_a_refused_swap_has_its_condition_from_the_start_and_its_outcome_once_it_is_applied(world: World):
    async with story_console(world) as console:
        version = await put_red(world)
        assert not await console.run("kv cas colour 1 blue")
        await world.must("kv put colour green")
        assert own_line(console) == "no change: put colour = blue if version 1"
        assert f"its condition did not hold, as colour was red, at version {version}" in console.replayed("I")
        explained = await world.run(f"explain {version + 1}")
        assert f"did not hold, as colour was red, at version {version}." in " ".join(explained.out.split())


@pytest.mark.slow
@simulated
async def test_a_duplicate_is_told_from_a_failed_condition(world: World):
    async with story_console(world) as console, connect_to(world.cluster_directory) as cluster:
        swap = Transaction((Put("a", b"1", expected=0),), session=5, serial=1, lowest=1, since=world.store.index)
        for _ in range(2):
            await cluster.ask("n1", Propose.of(swap))
        index = world.store.index
        await trio.sleep(1)
        assert "it was a duplicate, which its client" in console.screen(
            entry_replay(index, console.reports).passage.end
        )

        recorded = LogCache()
        for _, seen in opening_observations(console.console.model, {}, time.time()):
            if isinstance(seen, LogSeen):
                recorded.add_entries(seen.node, seen.lines)
        assert recorded.best_line(index) == console.console.model.log.best_line(index)


@pytest.mark.slow
@simulated
async def test_the_console_shows_the_version_of_a_key_and_the_shell_does_not(world: World):
    async with story_console(world), connect_to(world.cluster_directory) as cluster:

        async def shown(line: str) -> list[str]:
            words = tuple(line.split())
            return CommandResult(Invocation(words), await run_captured(cluster, words), 0.0).lines

        version = await put_red(world)
        assert await shown("kv get colour") == [f"colour is red (version {version})"]
        assert await shown("kv get --stale colour") == [f"red (version {version})"]
        assert "(version" not in "".join(await shown("kv get colour --format json"))
        assert (await world.run("kv get colour")).out.strip() == "red"
        version = await cluster.kv.put("poem", b"one\ntwo")
        assert await shown("kv get poem") == ["one", "two", f"(version {version})"]


def test_of_two_swaps_in_one_entry_only_the_refused_one_is_no_change():
    refusal = NoEffect(NoEffectCause.CONDITION, "a", 9, "1")
    text = "put a = 1 if version 5; (no change) put a = 2 if version 5"
    line = LogLine(9, 1, "transactions", text, 0, True, writes=2, with_effect=True, no_effects=(refusal,))
    winner = OwnChange("write", "put a = 1 if version 5", 0.0, index=9, key="a")
    loser = attrs.evolve(winner, text="put a = 2 if version 5", has_failed=True)
    assert winner.describe(line) == "put a = 1 if version 5"
    assert loser.describe(line) == "no change: put a = 2 if version 5"
    assert loser.describe(attrs.evolve(line, no_effects=())) == text
