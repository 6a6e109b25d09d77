"""In a write's replay, each chip changes at the step in which its manager applies the entry."""

import re

import attrs
import pytest
import trio

from swarmtui.console.model.exchange import Arrow
from swarmtui.console.panes.teaching.story_pane import story_rows
from swarmtui.console.stories.catalogue import entry_story
from swarmtui.console.stories.story import Phase, Story, StoryFrame
from tests.console.support.story_console import StoryConsole, story_console, texts
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


async def run_typed(console: StoryConsole, line: str) -> None:
    await console.console.link.follow_key_in_trio("colour")
    await console.run(line)


def screen_of(console: StoryConsole, frame: StoryFrame, size: tuple[int, int] = (80, 20)) -> str:
    snapshot = console.timeline.state_at(frame.moment)[0].snapshot(frame.moment)
    return "\n".join(texts(story_rows(frame, snapshot, *size)))


def chips_in(screen: str) -> str:
    return " ".join(re.findall(r"▐ *(\S+?) *▌", screen))


def changes(console: StoryConsole, story: Story) -> list[tuple[Phase, str]]:
    """Return the chips of the first step, and of each step that changes them."""
    found = []
    for position, step in enumerate(story.steps):
        chips = chips_in(screen_of(console, StoryFrame(story, position)))
        if not found or chips != found[-1][1]:
            found.append((step.phase, chips))
    return found


@simulated
async def test_the_leaders_chip_changes_first_and_the_followers_when_the_news_arrives(world: World):
    async with story_console(world) as console:
        for line, old, new in (
            ("kv put colour blue", "unset", "blue"),
            ("kv put colour red", "blue", "red"),
            ("kv delete colour", "red", "unset"),
        ):
            await run_typed(console, line)
            story = console.own_story
            assert changes(console, story) == [
                (Phase.APPEND, f"{old} {old} {old}"),
                (Phase.APPLY, f"{new} {old} {old}"),
                (Phase.APPLY, f"{new} {new} {new}"),
            ]
            in_flight = StoryFrame(story, len(story.steps) - 1, progress=0.5)
            for size in ((80, 20), (140, 36)):
                screen = screen_of(console, in_flight, size)
                assert chips_in(screen) == f"{new} {old} {old}"
                assert len(re.findall("^ *colour ", screen, re.MULTILINE)) == 1


@simulated
async def test_a_manager_that_was_away_changes_when_it_catches_up(world: World):
    async with story_console(world) as console:
        await run_typed(console, "kv put colour blue")
        await console.run("pause n3", then_wait_s=3)
        await run_typed(console, "kv put colour red")
        index = world.store.keys("colour")[0].version
        await console.run("resume n3", then_wait_s=3)
        shown = [chips for _, chips in changes(console, entry_story(index, console.reports))]
        assert shown == ["blue blue blue?", "red blue blue?", "red red blue?", "red red red"]


@simulated
async def test_a_refused_or_overwritten_write_is_on_no_chip(world: World):
    async with story_console(world) as console:
        await run_typed(console, "kv put colour blue")
        await run_typed(console, "kv cas colour 1 red")
        assert changes(console, console.own_story) == [(Phase.APPEND, "blue blue blue")]
        await console.run("partition n1", then_wait_s=0)
        await run_typed(console, "offer n1 colour red")
        await trio.sleep(5)
        await console.run("heal", then_wait_s=3)
        assert {chips for _, chips in changes(console, console.own_story)} == {"blue blue blue"}


@simulated
async def test_a_value_that_was_never_read_has_no_chip(world: World):
    async with story_console(world) as console:
        await console.run("kv put colour blue")
        first = world.store.keys("colour")[0].version
        await console.run("kv put colour red")
        assert changes(console, console.own_story) == [(Phase.APPEND, "")]
        await console.console.link.follow_key_in_trio("colour")
        assert [chips for _, chips in changes(console, console.own_story)] == ["", "red", "red red red"]
        assert changes(console, entry_story(first, console.reports)) == [(Phase.APPEND, "")]
        without_history = attrs.evolve(StoryFrame(console.own_story, 0), has_history=False)
        assert not chips_in(screen_of(console, without_history))


@pytest.mark.parametrize(
    ("between", "before"),
    [
        ("kv put colours 3", "blue blue blue"),
        ("kv put colour green", ""),
        ("kv write a 1 b 2 c 3 colour green", ""),  # its line in the log names only three keys
    ],
)
@simulated
async def test_a_value_is_known_across_unread_entries_only_if_they_leave_the_key_alone(world: World, between, before):
    async with story_console(world) as console:
        await run_typed(console, "kv put colour blue")
        await console.console.link.follow_key_in_trio("size")
        await console.run(between)
        await console.run("kv put colour red")
        await console.console.link.follow_key_in_trio("colour")
        assert changes(console, console.own_story)[0] == (Phase.APPEND, before)


@simulated
async def test_five_cards_at_80_columns_keep_the_entrys_value_and_state(world: World):
    async with story_console(world, managers=5) as console:
        await run_typed(console, "kv put colour green")
        screen = screen_of(console, StoryFrame(console.own_story, 0), (78, 19))
        assert chips_in(screen) == "unset unset unset unset unset"
        assert "put green" in screen
        assert "in its log" in screen


@simulated
async def test_a_replay_shows_its_own_key_and_no_other(world: World):
    async with story_console(world) as console:
        await run_typed(console, "kv put colour blue")
        await console.console.link.follow_key_in_trio("size")
        assert changes(console, console.own_story)[-1][1] == "blue blue blue"
        await console.run("kv put colours 3")
        assert console.own_story.key is None


@pytest.mark.parametrize("away", ["kill n3", "pause n3"])
@simulated
async def test_a_catch_up_has_its_arrows_its_log_and_its_chips(world: World, away):
    async with story_console(world) as console:
        await run_typed(console, "kv put colour blue")
        await console.run(away)
        await run_typed(console, "kv put colour red")
        await console.run("heal", then_wait_s=3)
        story = console.own_story
        before, after = (screen_of(console, StoryFrame(story, position)) for position in (0, 1))
        sent, stored, _ = story.steps[1].exchanges
        assert (sent.text, sent.arrows, stored.arrows) == ("AppendEntries", (Arrow("n1", "n3"),), (Arrow("n3", "n1"),))
        assert (before.count("put colour = red"), before.count("no entry")) == (2, 1)
        assert (after.count("put colour = red"), after.count("no entry")) == (3, 0)
        assert (chips_in(before).rstrip("?"), chips_in(after)) == ("red red blue", "red red red")


@simulated
async def test_the_repair_of_the_classic_scene_ends_with_green_on_every_chip(world: World):
    async with story_console(world) as console:
        await run_typed(console, "kv put colour blue")
        await console.run("partition n1", then_wait_s=0)
        await run_typed(console, "offer n1 colour red")
        await trio.sleep(5)
        await run_typed(console, "kv put colour green")
        await console.run("heal", then_wait_s=3)
        shown = [chips for _, chips in changes(console, console.own_story)]
        assert sorted(shown[-2].split()) == ["blue", "green", "green"]
        assert shown[-1] == "green green green"


@simulated
async def test_a_value_that_looks_like_a_condition_is_replayed_as_it_was_written(world: World):
    async with story_console(world) as console:
        await run_typed(console, "kv put colour 'x if version 2'")
        story = console.own_story
        assert story.title == "A write: put colour = x if version 2"
        screens = "".join(screen_of(console, StoryFrame(story, position)) for position in range(len(story.steps)))
        assert not re.search("its version is|if v2|condition", screens)
