"""The story of an update blames only a task that the leader counted as its failure, on the virtual cluster."""

import pytest
import trio

from swarmtui.console.stories.catalogue import entry_replay
from swarmtui.console.stories.story import Phase, Story
from swarmtui.explain.event_fields import is_spec_change
from tests.console.support.story_console import CRASHES, StoryConsole, story_console
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

SLOW_UPDATE = "service update -d --env-add V=2 --update-delay 8s"
MONITORED_S = 4  # enough to replace a killed task, and for the new one to pass its monitor period


async def begin_update(console: StoryConsole, line: str) -> int:
    """Return the index of the update's entry, once it has replaced its first task."""
    assert await console.run(line)
    return max(event.index for event in console.reports.events if is_spec_change(event))


def crashes(story: Story) -> list[str]:
    return [step.text.partition(" on ")[0] for step in story.steps if step.phase is Phase.CRASH]


@pytest.mark.parametrize(
    ("before", "task"),
    [("kv put colour red", "web.1"), ("kill --yes web.4", "web.4"), ("service scale -d web=5", "web.5")],
    ids=["updated", "restarted", "added"],
)
@simulated
async def test_a_task_that_is_killed_after_its_monitor_period_is_no_failure(world: World, before, task):
    async with story_console(world) as console:
        index = await begin_update(console, f"{SLOW_UPDATE} web")
        await console.run(before, MONITORED_S)
        await console.run(f"kill --yes {task}")
        await console.run("service rollback -d web", 15)
        story = entry_replay(index, console.reports).story
        assert story.title == "A rollback: the update of web is undone"
        assert not crashes(story)


@simulated
async def test_the_task_that_paused_the_update_is_told_and_not_an_earlier_one_that_had_passed(world: World):
    async with story_console(world) as console:
        index = await begin_update(console, f"{SLOW_UPDATE} --update-delay 20s web")
        await console.run("kill --yes web.3", MONITORED_S)
        await console.run("kill --yes web.3", MONITORED_S)
        await console.run("service scale -d web=5", 0.3)
        await console.run("kill --yes web.5", 3)
        story = entry_replay(index, console.reports).story
        assert story.title.endswith("the update of web paused")
        assert crashes(story) == ["the new web.5 failed"]


@simulated
async def test_a_restarted_global_task_is_named_after_its_node(world: World):
    async with story_console(world) as console:
        await console.run("service create -d --mode global --name agent -- sleep infinity", 3)
        index = await begin_update(console, f"{SLOW_UPDATE} agent")
        await console.run("kill --yes agent.n4", 1.5)
        await console.run("kill --yes agent.n4", 3)
        assert crashes(entry_replay(index, console.reports).story) == ["the new agent.n4 failed"]


@pytest.mark.release
@pytest.mark.parametrize("is_rollback", [False, True], ids=["update", "rollback"])
@simulated
async def test_the_tasks_of_a_later_service_with_the_same_name_are_left_out(world: World, is_rollback):
    async with story_console(world) as console:
        index = await begin_update(console, f"{SLOW_UPDATE} --rollback-delay 8s web")
        if is_rollback:
            await trio.sleep(40)
            index = await begin_update(console, "service rollback -d web")
        assert await console.run("service rm web", 2)
        before = [step.text for step in entry_replay(index, console.reports).story.steps]
        await console.run(f"service create -d --name web --replicas 4 -- {CRASHES}", 30)
        assert [step.text for step in entry_replay(index, console.reports).story.steps] == before


@pytest.mark.parametrize(
    ("line", "ending"),
    [("service rollback -d web", "took over before this one had finished"), ("service scale -d web=1", "old version")],
    ids=["undone", "scaled"],
)
@simulated
async def test_a_rollback_that_is_undone_at_once_is_not_told_as_completed(world: World, line, ending):
    async with story_console(world, managers=1) as console:
        await console.run("service update -d --update-order start-first --rollback-order start-first web", 0.1)
        await console.run("service update -d --env-add V=2 --update-parallelism 0 web", 7)
        assert await console.run("service rollback -d web", 0.1)
        index = max(event.index for event in console.reports.events if is_spec_change(event))
        await console.run(line, 10)
        assert entry_replay(index, console.reports).story.steps[-1].text.endswith(ending)
