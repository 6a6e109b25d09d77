"""Stories stay true if a fault or a repair follows the one before it within a moment."""

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.stories.catalogue import election_story, entry_story
from swarmtui.console.stories.story import Phase
from tests.console.support.story_actors import impossible_actions
from tests.console.support.story_console import phases, story_console
from tests.console.support.story_roles import check_roles
from tests.console.support.story_truth import Wiretap, check_story
from tests.system.virtual.world import World, simulate, simulated

pytestmark = pytest.mark.slow

MOMENT_S = 0.05
POLL_S = 0.001
STORE_S = 0.005  # by then the followers have stored a new leader's first entry


async def replace_leader(world: World, fault: str) -> None:
    await world.must(f"{fault} --yes n1")
    await new_leader(world)


async def new_leader(world: World) -> None:
    """Return before the managers have reported the new leader's first entry."""
    with trio.fail_after(10):
        while world.leader in ("", "n1"):
            await trio.sleep(POLL_S)


@simulated
async def test_a_takeover_has_no_step_down_of_an_earlier_leader_after_its_fault(world: World):
    async with story_console(world) as console:
        await replace_leader(world, "pause")
        await trio.sleep(1)
        await console.run("heal", MOMENT_S)
        await console.run(f"pause --yes {world.leader}", 3)
        story = election_story(console.reports)
        assert "fault new term" not in phases(story)
        check_roles(story, console.timeline, console.reports.events)


@simulated
async def test_a_closed_port_is_not_noticed_after_its_node_is_back(world: World):
    async with story_console(world, 5, hurry=True) as console:
        await console.run("pause --yes n4 n5", 3)
        await console.run("kill --yes n1", MOMENT_S)
        await console.run("undo", 3)
        story = election_story(console.reports)
        assert Phase.QUORUM in [step.phase for step in story.steps]
        assert not any("noticed" in step.text for step in story.steps)
        check_roles(story, console.timeline, console.reports.events)


@simulated
async def test_a_manager_that_catches_up_as_it_is_resumed_is_not_drawn_as_paused(world: World):
    async with story_console(world) as console:
        index = console.reports.log.last_index + 1
        await replace_leader(world, "pause")
        await trio.sleep(0.3)
        await console.run("heal", MOMENT_S)
        story = entry_story(index, console.reports)
        assert story.steps[-1].text == "later, n1 caught up"
        assert "n1" in story.steps[-1].scene.returned  # the history can have its mark before the host's report
        assert not list(impossible_actions(story, console.timeline))


def test_a_manager_that_is_halted_before_it_reports_a_rival_entry_is_not_shown_without_one(monkeypatch):
    tap = Wiretap(monkeypatch)

    async def scenario(world: World) -> None:
        async with story_console(world, 5) as console:
            index = console.reports.log.last_index + 1
            term = console.reports.snapshot.leadership.term
            await world.must("partition --yes n1")
            async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
                await cluster.host.report()
                nursery.start_soon(world.must, "offer n1 colour red")
                await new_leader(world)
                follower = "n5" if world.leader != "n5" else "n4"
                await trio.sleep(STORE_S)
                await cluster.host.power(follower, "kill")  # the command would first look for the leader
            await trio.sleep(3)
            await console.run("heal", 3)
            story = entry_story(index, console.reports, term)
            conflict = next(step for step in story.steps if step.phase is Phase.CONFLICT)
            assert conflict.scene.entry.states[follower] is EntryState.UNKNOWN
            check_story(story, world, tap)

    simulate(scenario, 1)
