"""The story of a lost quorum shows which tasks keep running, and which died, on the virtual cluster."""

import re

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.console.stories.catalogue import fault_story
from swarmtui.console.stories.story import Phase, Story
from tests.console.support.story_console import StoryConsole, phases, story_console
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


def drawn(glyph: str, console: StoryConsole, story: Story, position: int) -> set[str]:
    return set(re.findall(rf"{glyph} ?(\w+\.\d)", console.cards(story, position)))


def running(console: StoryConsole, *nodes: str) -> set[str]:
    return {task.name for task in console.reports.snapshot.tasks if task.is_running and task.node in nodes}


@simulated
async def test_the_cards_have_all_tasks_and_the_last_step_counts_those_of_every_dead_node(world: World):
    async with story_console(world) as console:
        await world.must("service create --name db -- sleep infinity")
        await trio.sleep(1)
        lost = running(console, "n1", "n2")
        survivors = running(console, "n3", "n4")
        await console.run("kill --yes n2", 0.2)
        await console.run("kill --yes n1", 5)
        assert len(survivors) == len(world.running("web")) + len(world.running("db"))
        story = console.own_story
        for position in range(len(story.steps)):
            assert drawn("●", console, story, position) == survivors
            assert drawn("✗", console, story, position) == lost
        last = story.steps[-1]
        assert last.text.startswith(f"{len(lost)} tasks (")
        assert set(re.findall(r"\w+\.\d", last.text)) == lost
        assert set(re.findall(r"\w+\.\d", last.why)) == survivors
        assert "Tasks keep running without a leader or a majority, so " in last.why


@simulated
async def test_a_task_that_crashes_without_a_quorum_waits_too(world: World):
    async with story_console(world) as console:
        await console.run("kill --yes n1 n2", 3)
        next(task for task in world.running("web") if task.node == "n3").process.kill()
        await trio.sleep(1)
        assert console.own_story.steps[-1].text.startswith("3 tasks (")


@simulated
async def test_tasks_that_are_only_cut_off_do_not_wait(world: World):
    async with story_console(world) as console:
        await console.run("partition --yes n1 / n2 / n3 n4", 5)
        story = console.own_story
        assert story.steps[-1].phase is Phase.NO_QUORUM
        assert len(drawn("●", console, story, -1)) == len(world.running("web")) == 4


@pytest.mark.parametrize(("fault", "survives"), [("kill", False), ("pause", True)])
@simulated
async def test_a_task_that_died_with_its_node_never_runs_again(world: World, fault, survives):
    async with story_console(world) as console:
        (task,) = (task for task in console.reports.snapshot.tasks if task.node == "n1")
        await console.run(f"{fault} --yes n1 n2", 5)
        await console.run("heal", 8)
        story = console.own_story
        fault_position = [step.phase for step in story.steps].index(Phase.FAULT)
        glyphs = set()
        for position in range(fault_position, len(story.steps)):
            glyphs |= {box.glyph for box in console.boxes(story, position, "n1") if box.id == task.id}
        if survives:
            assert "✗" not in glyphs
        else:
            assert glyphs == {"✗"}


@simulated
async def test_an_election_between_the_kills_of_one_command_does_not_hide_the_lost_quorum(world: World):
    async with story_console(world, hurry=True) as console, connect_to(world.cluster_directory) as cluster:
        await cluster.host.power("n1", "kill")
        await trio.sleep(0.05)
        winner = world.leader
        (voter,) = {"n2", "n3"} - {winner}
        await cluster.host.power(voter, "kill")
        await trio.sleep(3)
        kill = next(event for event in console.reports.events if event.text == "kill n1")
        story = fault_story(kill, console.reports)
        assert phases(story) == "fault step down no quorum waiting"
        assert drawn("●", console, story, -1) == running(console, winner, "n4")

        await console.run("heal", 5)
        for story in (console.own_story, fault_story(kill, console.reports)):
            assert phases(story).startswith("fault step down no quorum quorum")
