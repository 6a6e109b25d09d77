"""Each row of the guide's table of replays has its answer on the Raft screen, on the virtual cluster."""

import re

import pytest
import trio

from swarmtui.console.lesson_view import passage_finder
from swarmtui.console.stories.catalogue import NoReplay, banner_replay, entry_replay
from swarmtui.lessons.lesson import Messages, MessageTopic
from swarmtui.steps.passages import is_campaign_start
from tests.console.support.story_console import CRASHES, phases, story_console
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


@simulated
async def test_a_write_is_committed_at_the_reply_that_makes_a_majority_and_a_refused_swap_is_too(world: World):
    async with story_console(world, 5) as console:
        await console.run("kv put colour red")
        index = world.store.index
        screen = console.replayed("I")
        for text in (f"AppendEntries {index} red", "with 3 of 5 copies", f"n1 applies entry {index}: put colour = red"):
            assert text in screen
        assert not await console.run("kv cas colour 1 blue")
        screen = console.replayed("I")
        assert f"commits entry {index + 1}" in screen
        assert f"changes nothing: its condition did not hold, as colour was red, at version {index}" in screen


@simulated
async def test_a_write_without_a_majority_is_lost_and_then_overwritten(world: World):
    async with story_console(world) as console:
        await console.console.link.follow_key_in_trio("colour")
        await console.run("kv put colour red")
        await world.must("partition n1")
        await console.run("offer n1 colour green", 4)
        assert re.search(r"✗.*AppendEntries \d+ green dropped", console.replayed("I"))
        await world.must("kv put colour blue")
        await console.run("heal", 3)
        screen = console.replayed("I")
        assert re.search(r"discards its entry \d+ \(green\)", screen)
        assert "prevLogIndex=" in screen
        assert re.findall(r"▐(\w+)▌", screen) == ["red", "blue", "blue"]
        assert console.timeline.next_event(0, 1, "discard") is not None
        repair = console.screen(topic=passage_finder(Messages(MessageTopic.REPAIR)))
        assert "(green)" in repair
        assert re.findall(r"▐(\w+)▌", repair) == ["blue"] * 3


@simulated
async def test_a_change_of_the_members_says_what_the_majority_is(world: World):
    async with story_console(world) as console:
        await console.run("node promote n4")
        assert "the voters n1 n2 n3 n4 at once, so a majority is 3" in console.replayed("I")
        await console.run("node demote n2 n3")
        assert "the voters n1 n4 at once, so a majority is 2" in console.replayed("I")


@simulated
async def test_a_takeover_goes_on_to_the_restored_task_and_the_old_leader_catches_up(world: World):
    async with story_console(world, 5) as console:
        await console.run("kill n1", 2.3)
        assert "is not replaced yet: a new leader gives n1" in console.press("i").story.steps[-1].text
        await trio.sleep(10)
        assert f"{world.leader} has 3 of 5 votes" in console.replayed("i") == console.replayed("I")
        replay = console.press("i")
        assert phases(replay.story) == "fault detect schedule schedule run run"
        assert banner_replay(console.reports.snapshot.banner, console.reports).story == replay.story
        await console.run("heal", 3)
        assert re.search(r"n1 [^▸]*(appends entr|replaces its state)", console.replayed("I"))


@simulated
async def test_a_lost_majority_shows_the_requests_that_get_nowhere_and_then_the_election(world: World):
    async with story_console(world) as console:
        await console.run("kill --yes n1 n2", 10)
        screen = console.replayed("I")
        assert "majority lost: 1 of 3 up, needs 2" in screen
        assert "1 yes, needs 2" in screen
        assert re.search(r"PreVote ×2: for term 3, dropped, \d+ times", screen)
        assert "is still running" in console.press("I").story.steps[-1].why.replace(" are ", " is ")
        await console.run("heal", 10)
        assert "becomes leader" in console.replayed("I")
        (detection,) = (step for step in console.press("I").story.steps if step.phase == "detect")
        assert detection.text.endswith("started again, and reported that its tasks had ended")


@simulated
async def test_an_election_that_nobody_has_won_is_not_replaced_by_an_older_one(world: World):
    async with story_console(world) as console:
        for line in ("pace stop", "kill n1", "timeout n2 n3"):
            await console.run(line, 2)
        screen = console.replayed("i")
        assert "split vote: nobody can get 2 votes in term 3" in screen
        assert "voted for" in screen


@simulated
async def test_a_drain_is_named_and_a_snapshot_has_its_steps(world: World):
    async with story_console(world) as console:
        await console.run("drain n2", 0.1)
        assert "is drained of tasks" in console.screen(height=60)
        assert re.search("n2 follower [^│]* drained", console.screen())
        for line in ("kill n3", "fill 20", "raft snapshot", "start n3"):
            await console.run(line, 2)
        screen = console.screen(topic=passage_finder(Messages(MessageTopic.SNAPSHOT)))
        assert "InstallSnapshot: up to" in screen
        assert "installs the snapshot" in screen


@simulated
async def test_a_single_manager_commits_without_a_message(world: World):
    async with story_console(world, 1) as console:
        await console.run("kv put colour red")
        assert "with 1 of 1 copies" in console.replayed("I")


@simulated
async def test_an_entry_without_steps_is_explained(world: World):
    async with story_console(world) as console:
        with pytest.raises(NoReplay) as refusal:
            entry_replay(1, console.reports)
        assert refusal.value.subject == 1


@simulated
async def test_a_task_that_waits_for_its_restart_is_named_with_its_error(world: World):
    async with story_console(world) as console:
        assert "failed" not in console.screen()
        await console.run(f"service create --detach --name flaky --restart-delay 30s -- {CRASHES}", 3)
        assert "flaky failed: exit 1" in console.screen()


@pytest.mark.parametrize(("command", "keys"), [("raft transfer n2", "Ii"), ("timeout n2", "I")])
@simulated
async def test_an_election_that_the_user_asks_for_does_not_begin_at_an_earlier_fault(world: World, command, keys):
    async with story_console(world) as console:
        await console.run("cut --yes n1 n3", 5)
        await console.run(command, 3)
        for key in keys:
            first = console.reports.steps.steps[console.press(key).passage.start]
            assert first.node == "n2"
            assert is_campaign_start(first)


@simulated
async def test_the_handover_of_a_leader_that_stops_begins_at_the_stop(world: World):
    async with story_console(world) as console:
        await console.run("stop --yes n1", 5)
        assert console.reports.steps.steps[console.press("i").passage.start].text == "is told to stop"
