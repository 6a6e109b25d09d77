"""The story of a lost quorum shows which tasks keep running, and which died, on the virtual cluster."""

import re

import pytest
import trio

from swarmtui.console.stories.story import Story
from tests.console.support.story_console import StoryConsole, story_console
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
        assert story.steps[-1].text.startswith("nothing is scheduled: there is no ")
        assert len(drawn("●", console, story, -1)) == len(world.running("web")) == 4


@pytest.mark.parametrize(("fault", "survives"), [("kill", False), ("pause", True)])
@simulated
async def test_a_task_that_died_with_its_node_never_runs_again(world: World, fault, survives):
    async with story_console(world) as console:
        (task,) = (task for task in console.reports.snapshot.tasks if task.node == "n1")
        await console.run(f"{fault} --yes n1 n2", 5)
        stories = [console.own_story]
        await console.run("heal", 8)
        stories += [] if survives else [console.own_story]
        glyphs = set()
        for story in stories:
            for position in range(len(story.steps)):
                glyphs |= {box.glyph for box in console.boxes(story, position, "n1") if box.id == task.id}
        assert ("✗" not in glyphs) if survives else (glyphs == {"✗"})
