"""Failed updates and rollbacks have their turning points, on the virtual cluster."""

import re

import attrs
import pytest
import trio

from swarmtui.console.panes.teaching.story_pane import _caption_text
from swarmtui.console.stories.story import Kind, Phase, Story
from swarmtui.console.stories.turning_points import TURNING_POINTS
from tests.console.support.story_console import CRASHES, phases, story_console
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FAILING_UPDATE = f"service update -d --args {CRASHES}"


def position_of(phase: Phase, story: Story) -> int:
    return [step.phase for step in story.steps].index(phase)


def running_tasks(cards: str) -> list[str]:
    return sorted(re.findall(r"[●◎] \w+ web\.\d", cards))


def test_every_kind_of_story_has_its_turning_points():
    assert set(TURNING_POINTS) == set(Kind)


@pytest.mark.parametrize(
    ("order", "restoration"),
    [
        ("stop-first", "the rollback started the old version of web.1 again"),
        ("start-first", "the rollback keeps the old web.1, which never stopped"),
    ],
)
@simulated
async def test_a_failed_update_shows_the_crash_and_then_the_restored_task(world: World, order, restoration):
    async with story_console(world) as console:
        program = CRASHES if order == "stop-first" else "false"
        options = f"--update-failure-action rollback --update-order {order}"
        await console.run(f"service update -d --args {program} {options} web", 15)
        story = console.own_story
        assert story.title == "A rollback: the update of web failed, and is undone"
        assert phases(story).endswith("crash rollback restore rollback")
        crash, _, restored, outcome = story.steps[-4:]
        assert re.fullmatch(r"the new web\.1 failed on n\d: exit 1(: no database)?", crash.text)
        assert "✗ new web.1" in console.cards(story, -4)
        assert restored.text == restoration
        assert outcome.text == "web was rolled back: every task runs the old version"
        assert outcome.why.startswith("The new web.1 had failed: exit 1")
        change = f"(command: sleep infinity → {program})"
        assert story.steps[0].text.endswith(f": web updated {change}")
        assert crash.why.startswith(f"It ran the update {change}.")
        assert outcome.why.endswith(f"The update {change} is undone.")
        assert console.reports.snapshot.service("web").version not in repr(story)
        assert running_tasks(console.cards(story, -1)) == [f"◎ old web.{slot}" for slot in (1, 2, 3, 4)]


@simulated
async def test_a_caption_cuts_the_explanation_before_the_error(world: World):
    error = "KeyError: the variable DATABASE_URL is not set, and no default is configured"
    async with story_console(world) as console:
        await console.run(f"{FAILING_UPDATE} --update-failure-action rollback web", 15)
        story = console.own_story
        last = attrs.evolve(story.steps[-1], why=story.steps[-1].why.replace("no database", error))
        caption = " ".join(text.strip() for row in _caption_text(last, 80) for text, _ in row)
        assert error in caption
        assert caption.endswith("…")


@simulated
async def test_a_paused_update_shows_the_crash_and_its_rollback_restores_the_old_version(world: World):
    async with story_console(world) as console:
        await console.run(f"{FAILING_UPDATE} web", 4)
        paused = console.own_story
        assert paused.title == "A failed update: the update of web paused"
        assert phases(paused).endswith("run crash pause")
        assert "web.1: exit 1: no database" in paused.steps[-1].why

        await console.run("service rollback -d web", 10)
        story = console.own_story
        assert story.title == "A rollback: web returns to its old version"
        assert story.steps[0].text.endswith(f": roll back web (command: {CRASHES} → sleep infinity)")
        assert story.steps[0].why.startswith("The new web.1 had failed: exit 1: no database.")
        assert story.steps[-2].text.startswith("old web.1 runs on ")
        for position in (-2, -1):
            assert running_tasks(console.cards(story, position)) == [f"◎ old web.{slot}" for slot in (1, 2, 3, 4)]


@simulated
async def test_a_changed_variable_is_named_without_its_values_even_once_its_tasks_are_gone(world: World):
    async with story_console(world) as console:
        await world.must("service update --env-add TOKEN=hush1 web")
        await console.run("service update --env-add TOKEN=hush2 web")
        await world.must("service rm web")
        await trio.sleep(3)
        story = console.own_story
        assert story.title == "A change: web updated (variable TOKEN changed)"
        assert story.steps[-1].why.startswith("The update (variable TOKEN changed) has reached every task.")
        assert "hush" not in repr(story) + repr(console.reports.events)


@simulated
async def test_a_rollback_of_a_paused_start_first_update_is_called_one(world: World):
    async with story_console(world) as console:
        await console.run("service update -d --args false --update-order start-first web", 4)
        await console.run("service rollback -d web", 10)
        story = console.own_story
        assert (story.kind, phases(story)) == (Kind.ROLLBACK, "commit restore rollback")
        assert running_tasks(console.cards(story, -1)) == [f"◎ old web.{slot}" for slot in (1, 2, 3, 4)]


@simulated
async def test_the_scheduler_does_not_say_none_beside_a_task_that_is_stopping(world: World):
    async with story_console(world) as console:
        for task in world.running("web"):
            task.ignores_signals = True
        await console.run("service update -d --env-add V=2 web", 13)
        story = console.own_story
        assert story.steps[2].why.endswith("n1 had none, not counting what it is stopping.")
        assert "▽ old web.1" in console.cards(story, 2)


@simulated
async def test_a_scale_down_ends_with_all_the_tasks_that_were_stopped(world: World):
    async with story_console(world) as console:
        await world.must("service scale web=7")
        await console.run("service scale web=3")
        story = console.own_story
        assert story.steps[-1].text.endswith("stopped web.4, web.5, web.6 and web.7")
        cards = console.cards(story, -1)
        assert (cards.count("○ web."), cards.count("+1")) == (4, 3)
