"""Stories stay true if a fault halts the leader after a write, but before it has reported that write."""

import time

import attrs
import pytest

from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.stories.catalogue import election_story, entry_story
from swarmtui.console.stories.entry_marks import NOT_REMEMBERED, entry_marks
from swarmtui.console.stories.story import Kind, Phase, TaskStage
from tests.console.support.story_actors import impossible_actions
from tests.console.support.story_console import StoryConsole, story_console
from tests.console.support.story_truth import Wiretap, check_story
from tests.console.support.story_turns import check_cards
from tests.system.virtual.world import World, simulate

pytestmark = pytest.mark.slow

SCALE = "service scale --detach web=8"


async def write_unreported(line: str, console: StoryConsole, world: World) -> int:
    """Run a command, and return the index of its entry."""
    index = console.reports.log.last_index + 2
    await world.must("kv put a 1")  # the managers report this at once, and then nothing for a moment
    await world.must(line)
    assert console.reports.log.last_index < index
    return index


@pytest.mark.parametrize("fault", ["pause --yes n1", "pause --yes n1 n2 n3", "kill --yes n1"])
def test_the_write_is_shown_before_the_fault(fault, monkeypatch):
    tap = Wiretap(monkeypatch)

    async def scenario(world: World) -> None:
        async with story_console(world) as console:
            index = await write_unreported("kv put b 2", console, world)
            written_at = time.time()
            await console.run(fault, 4)
            await console.run("heal")
            story = entry_story(index, console.reports)
            assert story.steps[0].moment - written_at == pytest.approx(0, abs=0.05)
            check_story(story, world, tap)
            assert not list(impossible_actions(story, console.timeline))

    simulate(scenario, 1)


def test_a_write_that_its_leader_never_reported_is_not_dated_by_a_pause_in_a_later_term(monkeypatch):
    tap = Wiretap(monkeypatch)

    async def scenario(world: World) -> None:
        async with story_console(world) as console:
            await world.must("partition --yes n1")
            await console.run("offer n1 colour red", 4)
            entry = console.own_story.steps[0].scene.entry
            await console.run("heal", 3)
            await console.run("pause --yes n1")
            reports = console.reports
            before, *marks = reports.marks_since(entry.term, entry.index)
            # As if n1 had stepped down before its next mark, which was the first with the entry.
            as_follower = [attrs.evolve(seen, mark=attrs.evolve(seen.mark, raft_role="follower")) for seen in marks]
            reports = attrs.evolve(reports, marks_since=lambda term, index: [before, *as_follower])
            dated = entry_marks(entry.index, entry.term, {"n1"}, reports)
            assert dated.appended_at == NOT_REMEMBERED
            check_story(entry_story(entry.index, reports, entry.term), world, tap)

    simulate(scenario, 1)


def test_followers_that_discard_an_entry_at_different_times_have_their_own_steps(monkeypatch):
    tap = Wiretap(monkeypatch)

    async def scenario(world: World) -> None:
        async with story_console(world, 5) as console:
            await world.must("partition --yes n1 n2")
            await console.run("offer n1 colour red", 4)
            entry = console.own_story.steps[0].scene.entry
            await console.run("heal n1", 3)
            await console.run("heal", 3)
            story = entry_story(entry.index, console.reports, entry.term)
            check_story(story, world, tap)
            replaced = [step.text.partition(" replaced ")[0] for step in story.steps if " replaced " in step.text]
            assert replaced == ["n1", "n2"]
            assert not list(impossible_actions(story, console.timeline))

    simulate(scenario, 1)


def test_a_write_just_after_a_pause_is_shown_after_it():
    async def scenario(world: World) -> None:
        async with story_console(world) as console:
            await console.run("pause --yes n1", 0.2)
            resumed_at = time.time()
            await world.must("resume n1")
            await console.run("kv put a 1")
            assert console.own_story.steps[0].moment >= resumed_at

    simulate(scenario, 1)


def test_no_follower_is_shown_without_an_entry_that_may_be_older_than_the_pause():
    async def scenario(world: World) -> None:
        async with story_console(world) as console:
            index = await write_unreported("kv put b 2", console, world)
            await console.run("pause --yes n1 n2 n3", 4)
            await console.run("heal")
            reports = console.reports
            # These are the marks if the pause comes before the followers' answers.
            marks = [
                attrs.evolve(seen, mark=attrs.evolve(seen.mark, commit=index - 1))
                for seen in reports.marks_since(reports.log.nodes["n1"].lines[index][0], index)
            ]
            story = entry_story(index, attrs.evolve(reports, marks_since=lambda *_: marks))
            states = story.steps[0].scene.entry.states
            assert states["n2"] is states["n3"] is EntryState.UNKNOWN

    simulate(scenario, 1)


def test_a_commit_has_its_arrows_before_the_resumed_leader_has_said_whom_it_counted(monkeypatch):
    tap = Wiretap(monkeypatch)

    async def scenario(world: World) -> None:
        async with story_console(world) as console:
            index = await write_unreported(SCALE, console, world)
            await console.run("pause --yes n1", 4)
            await console.run("heal", 0.01)
            assert index not in console.reports.log.nodes["n1"].commits
            story = entry_story(index, console.reports)
            commit = story.steps[0]
            assert (story.kind, commit.phase) == (Kind.CHANGE, Phase.COMMIT)
            assert {arrow.target for exchange in commit.exchanges for arrow in exchange.arrows} == {"n2", "n3"}
            check_story(story, world, tap)

    simulate(scenario, 1)


def test_the_chosen_node_shows_the_task_that_the_dead_leader_had_just_given_it():
    async def scenario(world: World) -> None:
        async with story_console(world, hurry=True) as console:
            await write_unreported(SCALE, console, world)
            await console.run("kill --yes n1", 4)
            story = election_story(console.reports)
            (choice,) = (step for step in story.steps if step.why.endswith(" had 2."))
            node = choice.scene.task(story.task.new_id).node
            # Whether the history has that task by then is a matter of milliseconds, so the step must have it.
            assert [task.stage for task in choice.scene.tasks if task.node == node].count(TaskStage.RUNNING) == 1
            check_cards(story, console.timeline)

    simulate(scenario, 1)


def test_a_manager_whose_rival_entry_a_snapshot_has_replaced_is_not_shown_without_one(monkeypatch):
    tap = Wiretap(monkeypatch)

    async def scenario(world: World) -> None:
        async with story_console(world) as console:
            await world.must("partition --yes n1")
            await console.run("offer n1 colour red", 4)
            index = console.own_story.steps[0].scene.entry.index
            await console.run("fill 40")
            await console.run("raft snapshot")
            await console.run("heal", 3)
            assert console.reports.log.nodes["n1"].first > index
            story = entry_story(index, console.reports)
            assert story.steps[0].scene.entry.states["n1"] is EntryState.UNKNOWN
            check_story(story, world, tap)

    simulate(scenario, 1)
