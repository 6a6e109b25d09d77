"""On the virtual cluster, the state at every step is that manager's own, and what was not reported is a gap."""

import random
import time

import msgspec
import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.console.model.observations import StepsSeen
from swarmtui.node.reporting import step_recorder
from swarmtui.steps.narration import narrate
from swarmtui.steps.passages import find_election
from swarmtui.steps.step import Cause
from tests.console.support.random_commands import halting_commands, overwriting_commands, random_commands
from tests.console.support.step_truth import Wiretap
from tests.console.support.story_console import StoryConsole, story_console
from tests.console.support.virtual_console import watching
from tests.system.virtual.world import World, simulate, simulated

COMMANDS_PER_RUN = 7


def check_seed(seed: int, commands) -> int:
    dice = random.Random(seed)
    managers = dice.choice((3, 5))

    async def scenario(world: World) -> int:
        async with story_console(world, managers, hurry=dice.random() < 0.3) as console:
            for _ in range(COMMANDS_PER_RUN):
                for line in commands(world, managers, dice):
                    await world.run(line)
                await trio.sleep(dice.choice((0.05, 1, 3)))
            history = console.reports.steps
            for step in history.steps:
                assert narrate(step, history.state_before(step), history.entries).endswith(".")
            for position in dice.sample(range(len(history)), 10):
                console.screen(position, *dice.choice(((80, 22), (120, 38))))
            return tap.check(history)

    with pytest.MonkeyPatch.context() as monkeypatch:
        tap = Wiretap(monkeypatch)
        return simulate(scenario, seed)


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "commands"), [(2, random_commands), (1, overwriting_commands), (3, halting_commands)])
def test_every_step_is_true(seed, commands):
    assert check_seed(seed, commands) > 100


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(40))
@pytest.mark.parametrize("commands", [random_commands, overwriting_commands, halting_commands])
def test_the_steps_of_many_runs_are_true(commands, seed):
    assert check_seed(seed, commands)


@pytest.mark.slow
def test_heavy_load_is_a_gap_that_hides_no_election(monkeypatch):
    monkeypatch.setattr(step_recorder, "STEPS_KEPT", 300)
    monkeypatch.setattr(step_recorder, "ELECTION_STEPS", 40)
    monkeypatch.setattr(step_recorder, "STEPS_PER_S_MAX", 20)
    tap = Wiretap(monkeypatch)

    async def scenario(world: World) -> None:
        async with story_console(world) as console, connect_to(world.cluster_directory) as cluster:
            before = len(console.reports.steps)
            for number in range(300):
                await cluster.kv.put("count", str(number).encode())
                await trio.sleep(0.005)
            assert len(console.reports.steps) - before < 300 * 4  # a write has over twenty
            await console.run("raft transfer n2")
            history = console.reports.steps
            tap.check(history)
            assert "steps not reported" in console.screen(console.press("i").passage.start - 1)
            assert "leads term 3, with 2 of 3 votes" in console.screen(console.press("i").passage.end)
            gap = next(position for position, step in enumerate(history.steps) if step.cause == Cause.GAP)
            assert history.is_in_gap(history.steps[gap].node, gap - 1) or history.steps[gap - 1].cause != Cause.GAP
            assert {state.last for state in history.states_at(history.last_position).values()} == {world.store.index}

    simulate(scenario)


@pytest.mark.slow
@simulated
async def test_a_new_console_has_the_election_after_ten_idle_minutes(world: World):
    world.write(
        "cluster.toml", '[cluster]\nmanagers = 3\nworkers = 0\n[raft]\nheartbeat = "200ms"\nelection_timeout = "2s"'
    )
    await world.must("up -d")
    await world.lead("n1")
    await world.must("kill n1")
    await trio.sleep(600)
    async with watching(world) as watcher:
        await trio.sleep(1)
        console = StoryConsole(watcher)
        history = console.reports.steps
        assert history.steps[-1].time < time.time() - 500
        passage = console.press("i").passage
        assert passage.end == find_election(history, history.last_position).end
        assert (history.steps[passage.start].node, history.steps[passage.start].text) == ("n1", "is killed")
        assert "with 2 of 3 votes" in console.screen(passage.end)


@pytest.mark.slow
@simulated
async def test_no_step_has_a_secret_a_config_or_a_variable(world: World):
    async with story_console(world) as console:
        world.write("hidden.txt", "plover-plugh")
        for line in (
            "secret create token hidden.txt",
            "config create settings hidden.txt",
            "service create -d --name api --env PASSWORD=plover-plugh --secret token -- sleep infinity",
            "service update -d --env-add OTHER=plover-plugh api",
        ):
            assert await console.run(line)
        batches = [seen.batch for _, seen in console.console.observed if isinstance(seen, StepsSeen)]
        reported = msgspec.json.encode(batches).decode()
        assert "create secret token" in reported
        assert "plover" not in reported
