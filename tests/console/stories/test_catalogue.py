"""What the stories of a change and a fault say, on the virtual cluster."""

import re
import time

import pytest
import trio

from swarmtui.console.actions.risk import own_command
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.panes.nodes.node_cards import build_card
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.panes.teaching.story_pane import story_rows
from swarmtui.console.stories.catalogue import NoReplay, banner_replay
from swarmtui.console.stories.story import StoryFrame
from swarmtui.console.view import View
from tests.console.support.story_console import phases, story_console, texts
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("order", "slot_phases", "summary"),
    [
        ("stop-first", "schedule stop schedule run run", "the old task stopped first."),
        ("start-first", "schedule schedule run run stop", "the new task started first."),
    ],
)
@simulated
async def test_an_update_follows_one_slot_and_sums_up_the_others(world: World, order, slot_phases, summary):
    async with story_console(world) as console:
        await console.run(f"service update -d --update-order {order} --env-add V=2 web", 0.5)
        assert console.own_story.steps[-1].text == "no end of the update of web has been reported yet"
        await trio.sleep(8)
        story = console.own_story
        assert (
            phases(story)
            .replace("schedule schedule stop", "schedule stop schedule")
            .endswith(f"commit {slot_phases} update update")
        )
        *_, others, outcome = story.steps
        assert others.text == "web.2, web.3 and web.4 followed, one slot at a time"
        assert others.why.endswith(f"web.4, {summary}")
        assert outcome.text == "the update of web completed"
        await world.must("service update -d --env-add V=3 web")
        await trio.sleep(8)
        assert [step.text for step in console.own_story.steps] == [step.text for step in story.steps]


@simulated
async def test_a_small_card_names_its_running_tasks_in_place_of_the_ended_one(world: World):
    async with story_console(world, 4) as console:
        await console.run("service update -d --update-order start-first --env-add V=2 web", 9)
        story = console.own_story
        rows = texts(story_rows(StoryFrame(story, len(story.steps) - 1), console.reports.snapshot, 59, 20))
        tasks = "".join(rows[3:5])
        assert all(f"● new web.{slot}" in tasks for slot in range(1, 6))
        assert (tasks.count("●"), tasks.count("○")) == (5, 0)


@simulated
async def test_a_new_task_that_ended_before_the_old_one_is_not_awaited(world: World):
    async with story_console(world) as console:
        await console.run("service update -d --args no-such-program web", 15)
        (stop,) = (step for step in console.own_story.steps if step.phase == "stop")
        assert stop.why == "The new task never started, so the slot is left without a running task."


@simulated
async def test_an_update_has_a_card_for_each_node_with_an_old_task_as_far_as_there_is_room(world: World):
    async with story_console(world, 3) as console:
        await world.must("swarm join")
        await console.run("service scale web=5")
        await console.run("service update --constraint-add node.role==manager web")
        story = console.own_story
        assert {task.node for task in console.reports.snapshot.tasks if not task.past} == {"n1", "n2", "n3"}
        first = StoryFrame(story, 0)
        snapshot = console.timeline.state_at(first.moment)[0].snapshot(first.moment)
        for width, count in ((118, 5), (64, 5), (56, 4)):
            cards = "\n".join(texts(story_rows(first, snapshot, width, 20))[:6])
            assert len(set(re.findall(r"old web\.\d", cards))) == count, cards


@simulated
async def test_a_restart_is_told_as_an_update(world: World):
    async with story_console(world) as console:
        await console.run("restart web")
        assert console.own_story.steps[-1].why == "In web.2, web.3 and web.4, the old task stopped first."


@simulated
async def test_an_update_that_another_one_overtakes_says_so(world: World):
    async with story_console(world) as console:
        await console.run("service update -d --env-add V=2 web", 0.5)
        await world.must("service update --env-add V=3 web")
        assert console.own_story.steps[-1].text.startswith("a later change of web took over")


@simulated
async def test_a_demoted_manager_still_counts_for_the_entries_before(world: World):
    async with story_console(world) as console:
        await world.must("pause n3")
        await world.must("kv put colour red")
        index = world.store.index
        await world.must("resume n3")
        await console.run("node demote n2")
        assert "n1 and n2" in await world.must(f"explain entry {index}")


@simulated
async def test_a_slow_promotion_ends_with_what_it_waits_for_until_it_is_done(world: World):
    async with story_console(world) as console:
        await world.must("pause n4")
        await console.run("node promote --timeout 0 n4", 3)
        assert "node n4 (to be promoted)" in console.replayed("I")
        await world.must("resume n4")
        await trio.sleep(5)
        assert "n1 n2 n3 n4 at once, so a majority is 3" in console.replayed("I")


@simulated
async def test_a_command_that_cannot_be_replayed_says_why(world: World):
    async with story_console(world) as console:
        await console.run("kv put colour red")
        await console.run("raft snapshot")
        with pytest.raises(NoReplay, match="“raft snapshot” made no change that a replay can follow"):
            console.press("I")
        await console.run("kill --yes n1 n4", 3)
        console.console.model.events.events.clear()
        with pytest.raises(NoReplay, match="“kill --yes n1 n4” is older than the events that the console keeps"):
            console.press("I")
        assert "becomes leader" in console.replayed("i")


@simulated
async def test_the_own_entry_stays_marked_after_other_writes_and_a_failed_command(world: World):
    async with story_console(world) as console:
        await world.must("kv put colour red")
        await console.run("kv delete colour")
        await console.run("service scale nothing=2")
        await world.must("fill 40")
        await trio.sleep(1)
        assert "remove key colour" in console.replayed("I")
        model = console.console.model
        own = console.own_changes.made_by(time.time())
        figure = log_figure(View(console.reports.snapshot, model.log, (), model.output, 0, own_change=own), 76, 4)
        assert texts([figure.newest]) == [f"*{own.index} remove key colour"]
        assert [row.count("*[") for row in texts(figure.lines[1:])] == [1, 1, 1]


@simulated
async def test_a_write_of_several_keys_is_an_own_change(world: World):
    async with story_console(world) as console:
        await console.run("kv put colour red")
        await console.run("kv write a 1 b 2")
        assert "atomic write: put a = 1, put b = 2" in console.replayed("I")
        await console.run("kv write --delete a --delete b")
        assert "atomic write: remove key a, remove key b" in console.replayed("I")


@simulated
async def test_another_clients_write_that_only_begins_alike_is_no_own_change(world: World):
    async with story_console(world) as console:
        for own, other in (("kv put job10 1", "kv put job10 12"), ("kv delete job1", "kv delete job10")):
            console.own_changes.begin(own_command(Invocation(tuple(own.split())), console.console.model, time.time()))
            await world.must(other)
            await trio.sleep(1)
            assert console.own_changes.made_by(time.time()) is None


@simulated
async def test_a_scale_and_a_drain_follow_one_task_until_it_runs(world: World):
    async with story_console(world) as console:
        for line, others in (("drain n4", ""), ("service scale web=7", " run")):
            await console.run(line, 3)
            story = console.own_story
            assert phases(story).replace(" stop", "") == f"commit schedule schedule run run{others}"
            assert ("stop" in phases(story)) == (line == "drain n4")
            commit, created, chosen, _, running, *_ = (step for step in story.steps if step.phase != "stop")
            assert re.search(r"entry \d+\.$", created.why)
            assert "committed entry" in commit.text
            assert re.search(r"fewest web tasks.* n\d had \d", chosen.why)
            assert running.text.endswith(console.reports.snapshot.task(story.task.new_id).node)
            assert banner_replay(console.reports.snapshot.banner, console.reports).story == story
        await console.run("service scale web=2")
        scaled_down = console.own_story
        await world.must("service scale web=3")
        assert phases(console.own_story) == phases(scaled_down) == "commit stop"


@simulated
async def test_a_task_that_fits_nowhere_ends_with_what_it_waits_for(world: World):
    async with story_console(world) as console:
        await console.run("service create -d --name big --constraint node.labels.disk==ssd sleep infinity")
        assert console.own_story.steps[-1].text.startswith("big.1 is still waiting: no suitable node")


@pytest.mark.parametrize("faults", [["kill n2"], ["pause n2"], ["partition n2"], ["kill n2", "partition n2"]])
@simulated
async def test_the_end_of_a_fault_shows_the_manager_catching_up(world: World, faults):
    async with story_console(world) as console:
        for fault in faults:
            await console.run(fault)
        await console.run("kv put colour red")
        await console.run("heal", 3)
        assert re.search("n2 (appends entr|replaces its state)", console.replayed("I"))
        assert any(part.startswith("n2 caught up by ") for part in console.reports.snapshot.banner.parts)


@pytest.mark.parametrize(("first", "second"), [("kill n4", "partition n4"), ("partition n4", "kill n4")])
@simulated
async def test_a_second_fault_does_not_claim_the_moves_of_the_first(world: World, first, second):
    async with story_console(world) as console:
        await console.run(first, 10)
        assert "1 task replaced" in " ".join(console.reports.snapshot.banner.parts)
        await console.run(second, 3)
        assert not re.search("task|moved", " ".join(console.reports.snapshot.banner.parts))


@simulated
async def test_the_card_the_replay_and_explain_count_the_same_votes(world: World):
    async with story_console(world, 5) as console:
        await console.run("kill n1", 3)
        leader = console.reports.snapshot.node(world.leader)
        (late,) = leader.late_votes
        assert sum(build_card(leader, console.reports.snapshot).votes) == 3
        assert "with 3 of 5 votes" in console.replayed("i")
        assert set(console.reports.steps.states_at(console.reports.position)[leader.name].votes) == leader.votes
        explanation = " ".join((await world.must(f"explain term {leader.term}")).split())
        assert f"and {late} too late. Including its own, that is 3 of 5 votes" in explanation
        assert f"{late} {leader.name} its vote was late" in explanation


@simulated
async def test_a_killed_worker_or_task_has_no_election(world: World):
    async with story_console(world) as console:
        await console.run("kill n4", 8)
        assert phases(console.own_story) == "fault detect schedule schedule run run"
        await console.run("kill web.1", 8)
        assert phases(console.own_story) == "fault schedule schedule run run"


@simulated
async def test_a_fault_without_consequences_says_so(world: World):
    async with story_console(world) as console:
        await console.run("drain --yes n4", 8)
        await console.run("pause --yes n4", 1)
        assert console.press("I").story.steps[-1].text == "no task has moved because of it"
